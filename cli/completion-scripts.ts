export const shells = ['bash', 'zsh', 'fish'] as const
export type Shell = (typeof shells)[number]

/** Printed instead of candidates when the shell should complete file names itself. No candidate begins with a colon. */
export const filesMark = ':files'

/**
 * Each script passes the words up to the cursor to `carillon completion SHELL -`. They go through a pipe, since other users of the
 * machine can read the arguments of a process, and the words may contain a token.
 */
export const scripts: Readonly<Record<Shell, string>> = Object.freeze({
  bash: `_carillon() {
  local IFS=$'\\n' found
  found=($(printf '%s\\n' "\${COMP_WORDS[@]:0:COMP_CWORD+1}" | command carillon completion bash - 2>/dev/null))
  COMPREPLY=()
  if [[ \${found[0]} == '${filesMark}' ]]; then
    compopt -o default 2>/dev/null
  else
    COMPREPLY=("\${found[@]}")
  fi
}
complete -F _carillon carillon
`,
  zsh: `#compdef carillon
_carillon() {
  local -a found
  found=("\${(@f)$(printf '%s\\n' "\${(@Q)words[1,CURRENT]}" | command carillon completion zsh - 2>/dev/null)}")
  if [[ \${found[1]} == '${filesMark}' ]]; then
    _files
  elif [[ -n \${found[1]} ]]; then
    _describe carillon found
  fi
}
if [[ \${funcstack[1]} == _carillon ]]; then
  _carillon "$@"
else
  compdef _carillon carillon
fi
`,
  fish: `function __carillon_complete
    set -l words (commandline -opc) ''
    set -l current (commandline -ct)
    test -n "$current"; and set words[-1] $current
    set -l found (printf '%s\\n' $words | command carillon completion fish - 2>/dev/null)
    if test "$found[1]" = '${filesMark}'
        __fish_complete_path $current
    else if set -q found[1]
        printf '%s\\n' $found
    end
end
complete -c carillon -f -a '(__carillon_complete)'
`
})

/**
 * The words of a command line. Bash also splits at `=` and `:`, and passes these as separate words. The value after `--option=`
 * stays a separate word, since bash replaces only that part.
 */
export function wordsOf(shell: Shell, split: readonly string[]): string[] {
  if (shell !== 'bash') return [...split]
  const words: string[] = []
  for (const [at, word] of split.entries()) {
    const before = words.at(-1)
    if (word === '=' && before?.startsWith('--') === true) {
      if (at === split.length - 1) words.push('')
    } else if (before !== undefined && (word === ':' || split[at - 1] === ':')) words[words.length - 1] = before + word
    else words.push(word)
  }
  return words
}

/** One candidate as a line for the shell, with its description if the shell shows it. */
export function candidateLine(shell: Shell, value: string, description: string): string {
  const text = description.replaceAll(/\s+/g, ' ')
  if (shell === 'bash' || text === '') return shell === 'zsh' ? escaped(value) : value
  return shell === 'zsh' ? `${escaped(value)}:${text}` : `${value}\t${text}`
}

function escaped(value: string): string {
  return value.replaceAll(':', '\\:')
}
