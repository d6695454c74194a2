const asked = new Set<string>()

export function hasFlag(flag: string): boolean {
  asked.add(flag)
  return process.argv.includes(flag)
}

/** The word after a flag on the command line; undefined if the flag is not given, or is the last word. */
export function flagValue(flag: string): string | undefined {
  return hasFlag(flag) ? process.argv[process.argv.indexOf(flag) + 1] : undefined
}

/** The flags on the command line that nothing has asked for so far. */
export function unusedFlags(): string[] {
  return process.argv.filter(word => word.startsWith('--') && !asked.has(word))
}
