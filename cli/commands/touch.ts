import type { Command } from 'commander'
import {
  checkTtl,
  addDataOptions,
  addKeyOptions,
  type DataFlags,
  ifMatchOption,
  type KeyFlags,
  keyOfArgument,
  requestOptionsOf,
  ttlArgument,
  ttlOption,
  withCluster
} from '../options.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { shownKey } from '../text/pair-text.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends DataFlags, KeyFlags {
  readonly ifMatch?: string
  readonly ttl?: number | string
}

export const notes = 'The exit status is 1 if the key has no value.'

export function define(command: Command, terminal: Terminal): void {
  const ttl = ttlOption()
  ttl.description = 'alternative to the SECONDS argument'
  addKeyOptions(command)
    .argument('KEY', 'the key')
    .argument('[SECONDS]', 'new time to live in seconds, counted from now, such as 60 or 0.25; 0 means no expiry', ttlArgument)
    .addOption(ttl)
    .addOption(ifMatchOption())
  addDataOptions(command, 'write').action(async (text: string, given: number | string | undefined, flags: Flags) => {
    const key = keyOfArgument(text, flags.keyBase64 === true)
    const seconds = given ?? flags.ttl
    if (typeof seconds !== 'number' || seconds !== (flags.ttl ?? seconds))
      throw new UsageError('give the time to live either as SECONDS or with --ttl, as a number such as 60 or 0.25')
    checkTtl(terminal, flags.bucket, seconds)
    await withCluster(terminal, flags, async cluster => {
      if (!(await cluster.touch(flags.bucket, key, seconds, { ...requestOptionsOf(flags), ifMatch: flags.ifMatch })))
        throw new CommandFailure(`key ${keyLine(key)} was not found in bucket ${flags.bucket}`)
      if (flags.json === true) await terminal.output.write(jsonLine(cluster, { message: 'key touched', ...shownKey(key) }))
    })
  })
}
