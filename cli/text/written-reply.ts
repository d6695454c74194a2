import type { Cluster, Stored } from '../connection/cluster.ts'
import { jsonLine } from './silent-host.ts'
import type { Terminal } from '../terminal.ts'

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
