import type { Command } from 'commander'
import {
  ifMatchOption,
  keyOfArgument,
  requestOptionsOf,
  withCluster,
  type KeyFlags,
  addKeyOptions,
  addDataOptions,
  type DataFlags
} from '../options.ts'
import { type Terminal, UsageError } from '../terminal.ts'
import { printWritten, throwFailures } from '../text/key-replies.ts'
import { shownKey } from '../text/pair-text.ts'

interface Flags extends DataFlags, KeyFlags {
  readonly context?: string
  readonly ifMatch?: string
}

export const notes = 'The exit status is 0 even if a key had no value.'

/** Deleting a missing key succeeds: exit status 0. */
export function define(command: Command, terminal: Terminal): void {
  addKeyOptions(command)
    .argument('KEY...', 'one or more keys')
    .option(
      '--context <TOKEN>',
      'delete only the versions returned by the read that gave this context (default: the versions that a quorum currently holds)'
    )
    .addOption(ifMatchOption())
  addDataOptions(command, 'write', true).action(async (texts: string[], flags: Flags) => {
    const keys = texts.map(text => keyOfArgument(text, flags.keyBase64 === true))
    if (keys.length > 1 && flags.context !== undefined)
      throw new UsageError('--context applies to a single key: delete the other keys with a separate command')
    if (keys.length > 1 && flags.ifMatch !== undefined)
      throw new UsageError('--if-match applies to a single key: delete the other keys with a separate command')
    const options = { ...requestOptionsOf(flags), ifMatch: flags.ifMatch }
    await withCluster(terminal, flags, async cluster => {
      const outcomes = await Promise.allSettled(keys.map(key => cluster.delete(flags.bucket, key, flags.context, options)))
      for (const [index, outcome] of outcomes.entries()) {
        if (outcome.status === 'rejected') continue
        await printWritten(terminal, cluster, flags, { message: 'key deleted', ...shownKey(keys[index]!) }, outcome.value)
      }
      throwFailures(keys, outcomes)
    })
  })
}
