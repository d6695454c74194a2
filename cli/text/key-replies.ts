import type { Cluster, Stored } from '../connection/cluster.ts'
import { type Terminal, CommandFailure } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { jsonLine } from './silent-host.ts'

/** Reports a successful write: the whole reply with `--json`, otherwise only its receipt. */
export async function printWritten(
  terminal: Terminal,
  cluster: Cluster,
  flags: { readonly json?: boolean },
  what: { readonly message: string },
  { context, etag, strength, receipt }: Stored
): Promise<void> {
  const reply = { ...what, context, etag, consistency: strength, ...(receipt === undefined ? {} : { receipt }) }
  if (flags.json === true) await terminal.output.write(jsonLine(cluster, reply))
  else if (receipt !== undefined) await terminal.errors.write(`receipt: ${JSON.stringify(receipt)}\n`)
}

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
