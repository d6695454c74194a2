/** Used as the previous hash of the first entry. */
export const chainBegin = '0'.repeat(64)

/** Formats an entry as a line. It includes the hash of the previous line, so that a change to that line can be detected. */
export function chainedLine(previous: string, entry: object): string {
  return JSON.stringify({ previous, ...entry })
}

/** @returns undefined if the line is not an entry */
export function entryOf(
  line: string
): { readonly previous: string; readonly entry: Readonly<Record<string, unknown>> } | undefined {
  try {
    const value: unknown = JSON.parse(line)
    if (typeof value !== 'object' || value === null) return undefined
    const { previous, ...entry } = value as Readonly<Record<string, unknown>>
    return typeof previous === 'string' ? { previous, entry } : undefined
  } catch {
    return undefined
  }
}
