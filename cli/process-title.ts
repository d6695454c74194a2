/** Flags whose values are hidden from other users. The schema loads too slowly to be read here, so a test compares the two. */
const secretFlags = ['--token', '--cluster-secret', '--storage-keys', '--bus-password', '--traces-headers']
const mask = '********'

/**
 * Masks the secrets in a command line, because every user of the machine can read the list of processes.
 * @returns undefined if there is nothing to mask
 */
export function concealedTitle(words: readonly string[]): string | undefined {
  const shown = words.map((word, index) => {
    const flag = secretFlags.find(each => word.startsWith(`${each}=`))
    if (flag !== undefined) return `${flag}=${mask}`
    const before = words[index - 1]
    return before !== undefined && secretFlags.includes(before) ? mask : word
  })
  return shown.every((word, index) => word === words[index]) ? undefined : ['carillon', ...shown].join(' ')
}
