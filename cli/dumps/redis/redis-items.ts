import { jsonType } from '../../../api/json-value.ts'
import { counted } from '../../../api/wording.ts'
import { keyFault } from '../../../model/key.ts'
import { type ImportItem, secondsLeft } from '../../pairs/import-item.ts'
import type { PairLine } from '../../pairs/pair-line.ts'
import { guessedType, keyText, parsedJson } from '../../text/pair-text.ts'
import { DamagedDump } from '../byte-reader.ts'
import { rdbEntries } from './rdb-entries.ts'
import { jsonOfRedis, NoJsonForm, wholeNumberOf } from './redis-json.ts'
import type { RedisValue } from './redis-value.ts'

/** For each data type, the bucket that receives the matching Redis values. */
export type TypedBuckets = Readonly<Partial<Record<'counter' | 'set' | 'map', string>>>

export interface RedisOptions {
  /** Bucket for everything that has no bucket in `typed`. */
  readonly bucket: string
  readonly typed: TypedBuckets
  /** Number of the database to import; undefined: the first one that has keys. */
  readonly database: number | undefined
  /** Write whole numbers in lists, sets, hashes and streams as JSON numbers. */
  readonly withNumbers: boolean
}

/** Kinds of Redis values that have no matching data type in Carillon. */
const kindsWithoutType = ['list', 'sorted set', 'stream'] as const

/**
 * The keys of a Redis dump as pairs.
 * @param report called at the end with remarks about what was read
 * @throws {DamagedDump} the rest of the dump cannot be read, or keys of other databases were left out
 */
export async function* redisItems(
  chunks: AsyncIterable<Uint8Array>,
  options: RedisOptions,
  nowMs: () => number,
  report: (remark: string) => void
): AsyncGenerator<ImportItem> {
  let { database } = options
  let expired = 0
  const kinds = new Map<string, number>()
  const leftOut = new Map<number, number>()
  for await (const entry of rdbEntries(chunks)) {
    database ??= entry.database
    if (entry.database !== database) {
      leftOut.set(entry.database, (leftOut.get(entry.database) ?? 0) + 1)
      continue
    }
    const ttl = entry.expiresMs === undefined ? undefined : secondsLeft(entry.expiresMs, nowMs())
    if (entry.expiresMs !== undefined && ttl === undefined) {
      expired += 1
      continue
    }
    kinds.set(entry.value.kind, (kinds.get(entry.value.kind) ?? 0) + 1)
    yield itemOf(entry.key, entry.value, ttl, options)
  }
  for (const kind of kindsWithoutType) {
    const count = kinds.get(kind) ?? 0
    if (count > 0) report(`${counted(count, kind)} became JSON arrays, which clients replace as a whole`)
  }
  if (expired > 0) report(`${counted(expired, 'key')} had expired`)
  if (options.database === undefined && leftOut.size > 0) throw new DamagedDump(leftOutText(database ?? 0, leftOut))
  if (options.database !== undefined && kinds.size + expired === 0)
    report(`database ${options.database} has no keys in this dump`)
}

function itemOf(key: Buffer | undefined, value: RedisValue, ttl: number | undefined, options: RedisOptions): ImportItem {
  if (key === undefined) return { key: undefined, why: 'a key is longer than Carillon can store', code: 'unsupported' }
  const refused = (why: string): ImportItem => ({ key: keyText(key), why, code: 'unsupported' })
  const wrong = keyFault(key.length)
  if (wrong !== undefined) return refused(wrong.detail)
  if (value.kind === 'refused') return refused(value.why)
  try {
    return { pair: { key, ttl, ...bucketAndValueOf(value, options) } }
  } catch (error) {
    if (error instanceof NoJsonForm) return refused(`the ${value.kind} cannot be stored as JSON: ${error.message}`)
    throw error
  }
}

/** @throws {NoJsonForm} */
function bucketAndValueOf(
  value: Exclude<RedisValue, { kind: 'refused' }>,
  { bucket, typed, withNumbers }: RedisOptions
): Pick<PairLine, 'bucket' | 'value' | 'contentType'> {
  if (value.kind === 'string') {
    const { bytes } = value
    if (typed.counter !== undefined && wholeNumberOf(bytes) !== undefined)
      return { bucket: typed.counter, value: bytes, contentType: jsonType }
    return { bucket, value: bytes, contentType: guessedType(bytes) }
  }
  if (value.kind === 'json') {
    if (parsedJson(value.bytes) === undefined) throw new NoJsonForm('it is not valid JSON')
    return { bucket, value: value.bytes, contentType: jsonType }
  }
  const typedBucket = value.kind === 'set' ? typed.set : value.kind === 'hash' ? typed.map : undefined
  return { bucket: typedBucket ?? bucket, value: Buffer.from(jsonOfRedis(value, withNumbers)), contentType: jsonType }
}

function leftOutText(database: number, leftOut: ReadonlyMap<number, number>): string {
  const others = [...leftOut].map(([number, count]) => `${number} (${counted(count, 'key')})`).join(', ')
  return `only database ${database} was imported, but the dump also has ${others}; use --database to import each one into a separate bucket`
}
