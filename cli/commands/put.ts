import { open } from 'node:fs/promises'
import { Option, type Command } from 'commander'
import type { Ttl } from '../../api/client/operation-options.ts'
import { collectBytes } from '../../model/collected-bytes.ts'
import { limits } from '../../model/limits.ts'
import {
  checkTtl,
  ifMatchOption,
  keyOfArgument,
  requestOptionsOf,
  ttlOption,
  withCluster,
  type KeyFlags,
  addKeyOptions,
  addDataOptions,
  type DataFlags
} from '../options.ts'
import { CommandFailure, UsageError, type Terminal } from '../terminal.ts'
import { printWritten } from '../text/key-replies.ts'
import { guessedType, shownKey } from '../text/pair-text.ts'

interface Flags extends DataFlags, KeyFlags {
  readonly file?: string
  readonly context?: string
  readonly ifMatch?: string
  readonly contentType?: string
  readonly create?: boolean
  readonly ttl?: Ttl
}

const chunkBytes = 64 * 1024

export function define(command: Command, terminal: Terminal): void {
  command
    .option(
      '--context <TOKEN>',
      'context of the read that this write is based on. The write replaces the versions that the read returned; without a context, it is concurrent with them'
    )
    .option('--create', 'write only if the key has no value')
  defineWrite(command, terminal, false)
}

/** What `put` and `set` share. */
export function defineWrite(command: Command, terminal: Terminal, replaces: boolean): void {
  addKeyOptions(command)
    .argument('KEY', 'the key')
    .argument('[VALUE]', 'the value; - reads it from standard input')
    .option('-f, --file <FILE>', 'read the value from this file')
    .addOption(
      new Option(
        '--content-type <TYPE>',
        'media type of the value (default: application/json for JSON, text/plain for other text, otherwise application/octet-stream)'
      )
    )
    .addOption(ifMatchOption())
    .addOption(ttlOption())
  addDataOptions(command, 'write', true).action(async (text: string, argument: string | undefined, flags: Flags) => {
    const key = keyOfArgument(text, flags.keyBase64 === true)
    if (flags.create === true && flags.context !== undefined)
      throw new UsageError('--create and --context cannot be used together: give only one')
    if (flags.create === true && flags.ifMatch !== undefined)
      throw new UsageError('--create and --if-match cannot be used together: give only one')
    const value = await valueOf(terminal, argument, flags.file)
    const contentType = flags.contentType ?? guessedType(value)
    checkTtl(terminal, flags.bucket, flags.ttl)
    await withCluster(terminal, { ...flags, mayCreate: true }, async cluster => {
      const pair = {
        value,
        contentType,
        context: flags.context,
        create: flags.create === true,
        ttl: flags.ttl,
        ...(replaces && { replaces })
      }
      const written = await cluster.put(flags.bucket, key, pair, { ...requestOptionsOf(flags), ifMatch: flags.ifMatch })
      await printWritten(terminal, cluster, flags, { message: 'key stored', ...shownKey(key) }, written)
    })
  })
}

async function valueOf(terminal: Terminal, argument: string | undefined, file: string | undefined): Promise<Uint8Array> {
  if (file !== undefined) {
    if (argument !== undefined) throw new UsageError('VALUE and --file cannot be used together: give only one')
    const opened = await open(file)
    return bounded(opened.createReadStream({ highWaterMark: chunkBytes }), file)
  }
  if (argument === undefined) throw new UsageError('the value is missing: give VALUE, - for standard input, or --file FILE')
  return argument === '-' ? bounded(terminal.input, 'standard input') : Buffer.from(argument, 'utf8')
}

/** Reads all bytes, and fails as soon as they exceed what any cluster accepts. */
async function bounded(chunks: AsyncIterable<Uint8Array>, what: string): Promise<Uint8Array> {
  const bytes = await collectBytes(chunks, limits.pairBytesCeiling)
  if (bytes === undefined)
    throw new CommandFailure(
      `${what} has more than ${limits.pairBytesCeiling} bytes, which is the largest size that a cluster can be configured to accept: split the value`
    )
  return bytes
}
