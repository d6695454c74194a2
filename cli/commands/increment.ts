import { type Command, InvalidArgumentError, Option } from 'commander'
import type { Ttl } from '../../api/client/operation-options.ts'
import {
  addDataOptions,
  addKeyOptions,
  checkTtl,
  type DataFlags,
  type KeyFlags,
  keyOfArgument,
  requestOptionsOf,
  ttlOption,
  withCluster
} from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { printWritten } from '../text/key-replies.ts'
import { shownKey } from '../text/pair-text.ts'

interface Flags extends DataFlags, KeyFlags {
  readonly by: number
  readonly ttl?: Ttl
}

export const notes = `
Prints the new number. A key without a value counts as 0. If the value is not an integer, nothing changes and the exit
status is 1. If the error says that the outcome is indeterminate, the increment may have been applied, so repeating the command
may increment the value twice.

In a plain bucket, a network partition can lose increments or return a number twice. Use a consistent bucket if the count must
be exact. For a bucket of counters, use carillon update.

--json prints {message, key, value, expires_ms, context, etag, consistency}. expires_ms is in milliseconds since 1970, or null
if the value does not expire.`

export function define(command: Command, terminal: Terminal): void {
  const ttl = ttlOption()
  ttl.description =
    'time to live in seconds; applies only if the key has no value or no expiry yet (default: the bucket’s setting)'
  addKeyOptions(command)
    .argument('KEY', 'the key')
    .addOption(new Option('--by <N>', 'the integer to add, which may be negative').default(1).argParser(amountOf))
    .addOption(ttl)
  addDataOptions(command, 'write', true).action(async (text: string, flags: Flags) => {
    const key = keyOfArgument(text, flags.keyBase64 === true)
    checkTtl(terminal, flags.bucket, flags.ttl)
    await withCluster(terminal, { ...flags, mayCreate: true }, async cluster => {
      const counted = await cluster.increment(flags.bucket, key, flags.by, flags.ttl, requestOptionsOf(flags))
      if (flags.json !== true) await terminal.output.write(`${counted.value}\n`)
      const what = { message: 'key incremented', ...shownKey(key), value: counted.value, expires_ms: counted.expiresMs ?? null }
      await printWritten(terminal, cluster, flags, what, counted)
    })
  })
}

function amountOf(text: string): number {
  const amount = /^[+-]?[0-9]+$/.test(text) ? Number(text) : Number.NaN
  if (!Number.isSafeInteger(amount))
    throw new InvalidArgumentError(`Expected a whole number from ${Number.MIN_SAFE_INTEGER} to ${Number.MAX_SAFE_INTEGER}.`)
  return amount
}
