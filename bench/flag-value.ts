/** The word after a flag on the command line; undefined if the flag is not given, or is the last word. */
export function flagValue(flag: string): string | undefined {
  const at = process.argv.indexOf(flag)
  return at < 0 ? undefined : process.argv[at + 1]
}
