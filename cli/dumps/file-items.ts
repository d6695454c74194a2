import { bufferOf } from '../../api/json-value.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { begins, type HeadedStream, withHead, UnreadableForm } from '../pairs/first-bytes.ts'
import type { ImportFile } from '../pairs/import-file.ts'
import { type ImportItem, lineItems } from '../pairs/import-item.ts'
import { plainText, unzipped } from '../pairs/input-form.ts'
import { UsageError } from '../terminal.ts'
import { etcdItems } from './etcd/etcd-items.ts'
import { etcdHeadBytesMax, recogniseEtcd } from './etcd/etcd-replies.ts'
import { natsItems } from './nats/nats-items.ts'
import { s2Head } from './nats/s2-stream.ts'
import { redisItems, type TypedBuckets } from './redis/redis-items.ts'

export const importFormats = ['ndjson', 'redis', 'etcd', 'nats'] as const
export type ImportFormat = (typeof importFormats)[number]

export interface FormatOptions {
  /** If undefined, the format is detected from the first bytes. */
  readonly from: ImportFormat | undefined
  /** If undefined, `default` is used, or the bucket's original name for a NATS backup. */
  readonly bucket: string | undefined
  readonly typed: TypedBuckets
  readonly database: number | undefined
  readonly withNumbers: boolean
  readonly leaseTtl: number | undefined
}

const bucketDefault = 'default'
const headBytes = 20
/** Maximum number of characters examined to detect the format. */
const headCharactersMax = 256

const onlyForEtcd = '--lease-ttl applies only to etcd exports'
const readTwice =
  'a NATS backup has to be read twice, so it cannot come from a pipe: specify the directory that “nats stream backup” wrote'

/** Formats that are recognised only to tell the user what to do instead. */
const otherDumps: readonly (readonly [head: RegExp, text: string])[] = [
  [/^\*\d+\r\n\$/, 'it is a file of Redis commands: make a dump with “redis-cli --rdb dump.rdb”, and import that'],
  [
    /^file \S+ seq \d+ type /,
    'it lists the append-only files of Redis: make a dump with “redis-cli --rdb dump.rdb”, and import that'
  ],
  // A page of a bbolt file has its magic number after 16 bytes.
  [/^[^]{16}\xed\xda\x0c\xed/, 'it is an etcd snapshot: restore it, and import the output of “etcdctl get "" --prefix -w json”']
]

/**
 * The pairs of a file, in any format.
 * @param say called at the end with remarks on what was read
 * @throws {UnreadableForm} the file has another format, or is damaged
 * @throws {DamagedDump} only a part of it could be read
 */
export async function* fileItems(
  file: ImportFile,
  options: FormatOptions,
  clock: Clock,
  say: (remark: string) => void
): AsyncGenerator<ImportItem> {
  const { bucket = bucketDefault, from } = options
  const nowMs = (): number => clock.wallMs()
  const stream = await unzipped(file.open(), headBytes)
  // An empty file has no format, and so fits all options. But a binary dump has a header even if it has no pairs.
  if (stream.head.length === 0) {
    if (from === 'redis' || from === 'nats')
      throw new UnreadableForm('the file is empty, so the dump is incomplete: make a new dump')
    return
  }
  const format = from ?? binaryFormatOf(stream.head)
  try {
    if (options.leaseTtl !== undefined && (format === 'redis' || format === 'nats')) throw new UsageError(onlyForEtcd)
    if (format === 'redis') yield* redisItems(stream, { ...options, bucket }, nowMs, say)
    else checkRedisOptions(options)
    if (format === undefined || format === 'ndjson' || format === 'etcd')
      yield* await textItems(stream, { ...options, bucket, from: format }, say)
  } finally {
    await stream.close()
  }
  if (format === 'nats') {
    if (!file.about.isRepeatable) throw new UnreadableForm(readTwice)
    yield* natsItems(() => unzippedAgain(file), file.about.backupNotes, options.bucket, nowMs, say)
  }
}

async function* unzippedAgain(file: ImportFile): AsyncGenerator<Uint8Array> {
  yield* await unzipped(file.open(), headBytes)
}

async function textItems(
  stream: HeadedStream,
  { bucket, from, leaseTtl }: FormatOptions & { readonly bucket: string },
  say: (remark: string) => void
): Promise<AsyncGenerator<ImportItem>> {
  const other = otherDumps.find(([pattern]) => pattern.test(textOf(stream.head)))
  if (other !== undefined) throw new UnreadableForm(other[1])
  const text = await withHead(plainText(stream), etcdHeadBytesMax, head => from !== undefined || recogniseEtcd(head).isCertain)
  if (from === 'etcd' || (from === undefined && recogniseEtcd(text.head).isEtcd))
    return etcdItems(text, { bucket, leaseTtl }, say)
  if (leaseTtl !== undefined) throw new UsageError(onlyForEtcd)
  return lineItems(text, bucket)
}

function binaryFormatOf(head: Uint8Array): 'redis' | 'nats' | undefined {
  if (/^(?:REDIS|VALKEY)\d{3}/.test(textOf(head))) return 'redis'
  return begins(head, s2Head) ? 'nats' : undefined
}

function textOf(head: Uint8Array): string {
  return bufferOf(head).toString('latin1', 0, headCharactersMax)
}

function checkRedisOptions({ typed, database, withNumbers }: FormatOptions): void {
  if (Object.keys(typed).length > 0 || database !== undefined || withNumbers)
    throw new UsageError('--to, --database and --numbers apply only to Redis dumps')
}
