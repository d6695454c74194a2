import { keyLine } from './text/key-line.ts'
import { CommandFailure } from './terminal.ts'

/**
 * Fails the command if the request for any of its keys failed.
 * @param others more error lines about keys, which also fail the command
 * @throws the error itself if the command had a single key, otherwise a `CommandFailure` with a line for each failed key
 */
export function throwFailures(
  keys: readonly Uint8Array[],
  outcomes: readonly PromiseSettledResult<unknown>[],
  others: readonly string[] = []
): void {
  const lines: string[] = [...others]
  for (const [index, outcome] of outcomes.entries()) {
    if (outcome.status === 'fulfilled') continue
    if (keys.length === 1) throw outcome.reason
    lines.push(`key ${keyLine(keys[index]!)}: ${(outcome.reason as Error).message}`)
  }
  if (lines.length > 0) throw new CommandFailure(lines.join('\n'))
}
