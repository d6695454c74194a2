import { type Command, Option, InvalidArgumentError } from 'commander'
import { recordIn } from '../../model/jobs/envelope.ts'
import { counted } from '../../api/wording.ts'
import { bucketFault } from '../../model/key.ts'
import { ttlIn } from '../../model/unix-time.ts'
import type { Cluster } from '../connection/cluster.ts'
import { DamagedDump } from '../dumps/byte-reader.ts'
import { fileItems, type ImportFormat, importFormats } from '../dumps/file-items.ts'
import type { TypedBuckets } from '../dumps/redis/redis-items.ts'
import { interruptible } from '../interruption.ts'
import { repairAfterImport } from '../job-repairs.ts'
import {
  bucketName,
  bucketOption,
  requestOptionsOf,
  wholeOption,
  withCluster,
  addDataOptions,
  type DataFlags
} from '../options.ts'
import { UnreadableForm } from '../pairs/first-bytes.ts'
import { type ImportFile, importFileOf } from '../pairs/import-file.ts'
import { ifBucketIsUsed, type ImportItem, intoBucket, withPrefix } from '../pairs/import-item.ts'
import { PairImport, type ImportMode, type Refusal } from '../pairs/import-pairs.ts'
import { RefusalReport } from '../pairs/refusal-report.ts'
import { CommandFailure, UsageError, type Terminal } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'
import { jsonLine } from '../text/silent-host.ts'
import { checkSeconds } from '../../api/client/duration-warnings.ts'

type TypeName = keyof TypedBuckets

const typeNames: readonly string[] = ['counter', 'set', 'map'] satisfies readonly TypeName[]

/** `--to TYPE=BUCKET`, once for each type. */
function typedBucketsOption(): Option {
  return new Option(
    '--to <TYPE=BUCKET>',
    'store integer strings (counter), sets (set) or hashes (map) in a bucket of that type, instead of as JSON in --bucket; may be repeated'
  )
    .default({}, 'none')
    .argParser((text: string, before: TypedBuckets) => {
      const [, type = '', bucket = ''] = /^([a-z]+)=(.*)$/s.exec(text) ?? []
      if (!typeNames.includes(type))
        throw new InvalidArgumentError(`Expected ${typeNames.map(name => `${name}=BUCKET`).join(', ')}.`)
      const wrong = bucketFault(bucket)
      if (wrong !== undefined) throw new InvalidArgumentError(wrong.detail)
      return { ...before, [type]: bucket }
    })
}

/** Sets each bucket's type, unless it is already set. Rejects if a bucket holds data of another type. */
async function setBucketTypes(cluster: Cluster, typed: TypedBuckets, timeoutMs: number): Promise<void> {
  for (const [type, bucket] of Object.entries(typed)) {
    const { type: present } = (await cluster.admin('bucket-get', { bucket }, timeoutMs)) as { readonly type?: string }
    if (present !== type) await cluster.admin('bucket-set', { bucket, properties: { type } }, timeoutMs)
  }
}

interface Flags extends DataFlags {
  readonly bucket: string
  readonly into?: string
  readonly from?: ImportFormat
  readonly prefix?: string
  readonly blind?: boolean
  readonly create?: boolean
  readonly failIfEmpty?: boolean
  readonly inFlight: number
  readonly ttl?: number
  readonly to: TypedBuckets
  readonly database?: number
  readonly numbers?: boolean
  readonly leaseTtl?: number
}

const inFlightDefault = 256
/** Most names of unknown members that get a warning. */
const ignoredNamedMax = 10
const ttlMax = 2 ** 31 - 1
const databaseMax = 2 ** 31 - 1

export const notes = `
Each key-value pair is a JSON object:

  {"key": "session:1", "value": {"user": "alice"}, "ttl": 3600, "bucket": "sessions"}
  {"key_base64": "/wE=", "value_base64": "iVBORw==", "content_type": "image/png"}

value can be any JSON value, and numbers keep all their digits. A ttl of 0 or -1 means no expiry. Unknown members cause a
warning. The file must be UTF-8 or UTF-16, and does not have to fit in memory. A pair may span several lines, and is limited to 4
MiB. If every pair names a bucket other than --bucket, nothing is imported. By default, a NATS backup is imported into the bucket
of the same name. Keys from etcd whose lease is not in the file are refused unless you pass --lease-ttl.

Existing values are replaced, including their siblings, so you can import the same file again. Pairs with the same key are stored
in order. After a temporary error, a write is retried up to five times. With --blind or --create, it is retried only if the pair
was definitely not stored. The import starts with 64 pairs in flight, and raises that number as long as the cluster responds
within 250 ms.

Invalid and refused pairs are reported on standard error, and all others are stored. The exit status is 0 only if every pair was
stored. After Ctrl-C, the writes in flight are completed. --json prints {stored, refused, interrupted}, and an object for each
refused pair.`

/** Counts go to standard output, refusals and progress to standard error. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument(
      'FILE',
      'NDJSON with one {"key": "…", "value": …} per line, a JSON array of such objects, a Redis dump (dump.rdb), the output of “etcdctl get -w json”, or a directory written by “nats stream backup”. Files may be gzipped; - reads standard input'
    )
    .addOption(bucketOption('bucket for pairs that do not name one'))
    .addOption(
      new Option('--into <NAME>', 'bucket for all pairs, even those that name another').argParser(bucketName).conflicts('bucket')
    )
    .addOption(
      new Option('--from <FORMAT>', 'format of the file (default: detected from its first bytes)').choices(importFormats)
    )
    .option('-p, --prefix <TEXT>', 'include only keys with this prefix')
    .option('--blind', 'write without reading first; this is faster, but adds a sibling if the key already has a value')
    .option('--create', 'refuse keys that already have a value')
    .option('--fail-if-empty', 'exit with status 1 if there are no pairs to import, instead of only warning')
    .addOption(wholeOption('--in-flight <N>', 'maximum number of pairs in flight', 1, 1024).default(inFlightDefault))
    .addOption(
      wholeOption(
        '--ttl <SECONDS>',
        'time to live in seconds for pairs without “ttl”; 0 means no expiry (default: the bucket’s setting)',
        0,
        ttlMax
      )
    )
  addDataOptions(command, 'write')
    .optionsGroup('From Redis:')
    .addOption(typedBucketsOption())
    .addOption(
      wholeOption(
        '--database <N>',
        'number of the Redis database to import (default: the first one that has keys)',
        0,
        databaseMax
      )
    )
    .option('--numbers', 'store integers in lists, sets, hashes and streams as JSON numbers instead of strings')
    .optionsGroup('From etcd:')
    .addOption(
      wholeOption(
        '--lease-ttl <SECONDS>',
        'time to live in seconds for keys whose lease is not in the file; 0 means no expiry',
        0,
        ttlMax
      )
    )
  command.action(async (path: string, flags: Flags) => {
    if (flags.blind === true && flags.create === true)
      throw new UsageError('--blind and --create cannot be used together: give only one')
    const file = await importFileOf(terminal, path)
    const isBucketGiven = command.getOptionValueSource('bucket') !== 'default'
    await withCluster(
      terminal,
      { ...flags, mayCreate: true },
      cluster =>
        interruptible(terminal, signal => run(terminal, cluster, file, flags, isBucketGiven ? flags.bucket : undefined, signal)),
      flags.json !== true
    )
  })
}

async function run(
  terminal: Terminal,
  cluster: Cluster,
  file: ImportFile,
  flags: Flags,
  bucket: string | undefined,
  signal: AbortSignal
): Promise<void> {
  const mode: ImportMode = flags.blind === true ? 'blind' : flags.create === true ? 'create' : 'replace'
  const report = new RefusalReport(line => progress.say(line))
  const work = new PairImport(
    cluster,
    { mode, inFlightMax: flags.inFlight, ttl: flags.ttl, request: requestOptionsOf(flags) },
    terminal.clock,
    refusal => (flags.json === true ? progress.say(jsonOf(refusal)) : report.add(refusal))
  )
  const { counts } = work
  const progress = await startProgress(terminal, 'import', file.about.bytes, () => ({
    doneUnits: file.bytesRead,
    text: `${counts.stored} stored, ${counts.refused} refused`
  }))
  try {
    const say = (remark: string): void => progress.say(flags.json === true ? JSON.stringify({ remark }) : remark)
    const withJobs = new Set<string>()
    try {
      await work.run(itemsOf(terminal, cluster, file, flags, bucket, say, withJobs), signal)
    } finally {
      await repairAfterImport(terminal, cluster, withJobs, say)
    }
    if (counts.read === 0 && !signal.aborted) {
      const which = flags.prefix === undefined ? '' : ` whose key begins with ${JSON.stringify(flags.prefix)}`
      const text = `${file.about.name} has no pairs${which}, so nothing was imported`
      // The export of an empty bucket is an empty file, so by default that is no failure.
      if (flags.failIfEmpty === true) throw new CommandFailure(text)
      say(`warning: ${text}`)
    }
  } catch (error) {
    if (error instanceof UnreadableForm) throw new CommandFailure(`${file.about.name} cannot be imported: ${error.message}`)
    if (error instanceof DamagedDump) throw new CommandFailure(`${file.about.name} was not imported completely: ${error.message}`)
    throw error
  } finally {
    report.end()
    await progress.end()
    const { stored, refused } = counts
    const text =
      flags.json === true
        ? jsonLine(cluster, { stored, refused, interrupted: signal.aborted })
        : `${stored} stored, ${refused} refused\n`
    await terminal.output.write(text)
  }
  if (signal.aborted)
    throw new CommandFailure(
      `interrupted after ${counted(counts.read, 'pair')}: writes in flight have completed, and the rest of the input was not read`
    )
  if (counts.refused > 0) throw new CommandFailure(`${counts.refused} of ${counts.stored + counts.refused} pairs were refused`)
}

/** @param bucket `--bucket`, if it was given @param withJobs receives the buckets of records that have the form of values with jobs */
async function* itemsOf(
  terminal: Terminal,
  cluster: Cluster,
  file: ImportFile,
  flags: Flags,
  bucket: string | undefined,
  say: (remark: string) => void,
  withJobs: Set<string>
): AsyncGenerator<ImportItem> {
  const { into, prefix } = flags
  const options = {
    from: flags.from,
    bucket: into ?? bucket,
    typed: flags.to,
    database: flags.database,
    withNumbers: flags.numbers === true,
    leaseTtl: flags.leaseTtl
  }
  const read = (): AsyncIterable<ImportItem> => {
    const all = fileItems(file, options, terminal.clock, say)
    const wanted = prefix === undefined ? all : withPrefix(all, prefix)
    return into === undefined ? wanted : intoBucket(wanted, into)
  }
  const warn = (text: string): void => say(`warning: ${text}`)
  let hasTypes = false
  const ignored = new Set<string>()
  for await (const item of bucket === undefined ? read() : ifBucketIsUsed(read, bucket, file.about.isRepeatable)) {
    // Only now is it known that the file and the options fit together.
    if (!hasTypes) await setBucketTypes(cluster, flags.to, flags.timeout)
    hasTypes = true
    for (const member of ('pair' in item && item.pair.ignored) || []) {
      if (ignored.has(member) || ignored.size >= ignoredNamedMax) continue
      ignored.add(member)
      say(`warning: the member ${JSON.stringify(member.slice(0, 64))} is not imported (first seen on line ${item.line})`)
    }
    if ('pair' in item)
      for (const { ttl = flags.ttl } of [item.pair, ...(item.pair.older ?? [])]) checkSeconds(ttl, ttlIn, item.pair.bucket, warn)
    if ('pair' in item && !withJobs.has(item.pair.bucket) && isJobRecord(item.pair.value)) withJobs.add(item.pair.bucket)
    yield item
  }
}

/** The search spares most values the parser. */
function isJobRecord(value: Uint8Array): boolean {
  return Buffer.from(value.buffer, value.byteOffset, value.length).includes('"envelope"') && recordIn(value) !== undefined
}

function jsonOf({ line, key, why, code, isIndeterminate }: Refusal): string {
  return JSON.stringify({
    ...(line === undefined ? {} : { line }),
    ...(key === undefined ? {} : { key }),
    code,
    why,
    ...(isIndeterminate ? { outcome: 'indeterminate' } : {})
  })
}
