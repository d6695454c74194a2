/** The flags and the environment with which Node starts a thread or a process. */
export interface NodeLaunch {
  readonly execArgv: string[]
  readonly env: Record<string, string | undefined>
}

/** Flags that decide how packages are found, how connections are made, and which warnings are printed. */
const sharedSwitch =
  /^--(?:preserve-symlinks(?:-main)?|tls-(?:min|max)-v1\.\d|no-(?:warnings|deprecation|network-family-autoselection))$/
const sharedWithValue = /^--(?:dns-result-order|max-http-header-size|disable-warning)$/
const preload = /^(?:-r|--(?:require|import|(?:experimental-)?loader))$/
/** Under Yarn's Plug'n'Play, no package is found without these. */
const packageResolver = /\.pnp\.(?:cjs|js|loader\.mjs)"?$/
/** A word of NODE_OPTIONS, with its quotes. */
const optionWord = /(?:[^ "]|"(?:[^"\\]|\\.)*")+/g

/**
 * How the store starts its own threads and processes inside a program. Most of the program's flags are left out: a preloaded
 * agent would run again in each thread, and `--input-type` would make the thread fail.
 * @param program usually `process`
 */
export function ownLaunch(program: NodeLaunch): NodeLaunch {
  // `node --watch` sets the second variable, which makes threads send reports to their parents.
  const { NODE_OPTIONS = '', WATCH_REPORT_DEPENDENCIES: _, ...env } = program.env
  return {
    execArgv: sharedFlags(program.execArgv),
    env: { ...env, NODE_OPTIONS: sharedFlags(NODE_OPTIONS.match(optionWord) ?? []).join(' ') }
  }
}

function sharedFlags(words: readonly string[]): string[] {
  return words.flatMap((word, at) => {
    const name = word.split('=')[0]!.replaceAll('_', '-')
    if (sharedSwitch.test(name)) return [word]
    const flag = words.slice(at, word.includes('=') ? at + 1 : at + 2)
    return sharedWithValue.test(name) || (preload.test(name) && packageResolver.test(flag.at(-1)!)) ? flag : []
  })
}
