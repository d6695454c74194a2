// What people type instead of the name of a command.

/** Other names for a command. Each must mean exactly that command. */
const aliases: ReadonlyMap<string, string> = new Map([
  ['del', 'delete'],
  ['incr', 'increment'],
  ['ls', 'keys'],
  ['list', 'keys'],
  ['logs', 'log'],
  ['version', '--version'],
  ['bucket list', 'buckets'],
  ['bucket ls', 'buckets'],
  ['bucket delete', 'bucket drop'],
  ['host list', 'hosts'],
  ['user ls', 'user list'],
  ['user create', 'user add']
])

const restarting =
  'A service manager starts and stops hosts, as in systemctl restart carillon. Run carillon wait before you restart the next host.'

/** Answers to words that are no command, and that spelling would lead astray. */
const advice: ReadonlyMap<string, string> = new Map([
  ['start', 'carillon host runs one host, and carillon dev runs a local cluster.'],
  ['stop', restarting],
  ['restart', restarting],
  ['upgrade', restarting],
  ['bucket create', 'A bucket exists as soon as it has a key: carillon set KEY VALUE --bucket NAME']
])

/** Commands that overwrite, delete or interrupt something. A guess never names them. */
const harmful: ReadonlySet<string> = new Set(
  'set put increment update touch delete clear import restore reset reset-feeds skip drop leave replace remove commit abort pause rotate prune'.split(
    ' '
  )
)

/** @param words the words after `carillon` */
export function withoutAliases(words: readonly string[]): readonly string[] {
  if (words[0] === 'help') return ['help', ...withoutAliases(words.slice(1))]
  for (const count of [2, 1]) {
    const name = aliases.get(words.slice(0, count).join(' '))
    if (name !== undefined) return [...name.split(' '), ...words.slice(count)]
  }
  return words
}

/**
 * What to tell a user who typed an unknown command.
 * @param prefix the command before it and a space, or ''
 * @param names the commands that are valid there
 */
export function hintFor(prefix: string, word: string, names: readonly string[]): string {
  const [near, ...others] = names.filter(name => isOneSlipApart(word, name))
  const isClear = near !== undefined && others.length === 0 && !harmful.has(near)
  return (
    advice.get(`${prefix}${word}`) ?? (isClear ? `Did you mean ${near}?` : `For a list of commands: carillon ${prefix}--help`)
  )
}

/** Whether one letter was added, left out or mistyped, or two were swapped. */
function isOneSlipApart(word: string, name: string): boolean {
  let at = 0
  while (at < word.length && word[at] === name[at]) at++
  const [typed, meant] = [word.slice(at), name.slice(at)]
  const isSwapped = typed[0] === meant[1] && typed[1] === meant[0] && typed.slice(2) === meant.slice(2)
  // With another letter, a short name is usually another word: ping is not ring.
  const isMistyped = name.length > 4 && typed.slice(1) === meant.slice(1)
  return isSwapped || isMistyped || typed.slice(1) === meant || typed === meant.slice(1)
}
