import { isFault } from '../../model/fault.ts'
import { bucketFault, bucketOf, type Key, keyBase64Of, keyFault, keyLengthOf, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { decodeSiblings } from '../../model/siblings-codec.ts'
import { MalformedBytes } from '../../model/dot-codec.ts'
import { decodeWords } from '../../model/tree-codec.ts'
import { isWhole } from '../../model/value-checks.ts'
import type { Admin } from '../admin.ts'
import type { RestoreRecord } from './restore.ts'
import { badRequest } from '../../api/client/errors.ts'

type Members = Readonly<Record<string, unknown>>

const hintSourcesMax = 4_096

/** Requests of `carillon backup` and `carillon restore`: see `admin-requests`. Keys and records are sent as base64. */
export const backupRequests: Readonly<Record<string, (admin: Admin, request: Members) => Promise<string>>> = Object.freeze({
  'backup-begin': async admin => JSON.stringify(await admin.backup.begin()),
  'backup-open': async (admin, request) => JSON.stringify(await admin.backup.open(wholeOf(request, 'partition'))),
  'backup-nodes': async (admin, request) => {
    const query = {
      partition: wholeOf(request, 'partition'),
      n: wholeOf(request, 'n'),
      host: textOf(request, 'host'),
      nodes: wordsOf(request, 'nodes') ?? []
    }
    return JSON.stringify({ children: Buffer.from(await admin.backup.children(query)).toString('base64') })
  },
  'backup-page': async (admin, request) => {
    const page = await admin.backup.page({
      partition: wholeOf(request, 'partition'),
      epoch: textOf(request, 'epoch'),
      after: request['after'] === undefined ? undefined : keyOfText(textOf(request, 'after')),
      from: listOf(request, 'from').map(String),
      hints: listOf(request, 'hints').map(hintOf),
      bucket: request['bucket'] === undefined ? undefined : textOf(request, 'bucket'),
      below: wordsOf(request, 'below')
    })
    return JSON.stringify({
      pairs: page.pairs.flatMap(({ key, siblings }) => [keyBase64Of(key), Buffer.from(siblings).toString('base64')]),
      next: page.next === undefined ? null : keyBase64Of(page.next),
      corrupt: page.corrupt,
      oversized: page.oversized.map(keyBase64Of)
    })
  },
  'restore-open': async (admin, request) => {
    await admin.backup.openRestore(textOf(request, 'id'), partitionsOf(request))
    return '{}'
  },
  'restore-close': async (admin, request) =>
    JSON.stringify({ unreached: await admin.backup.closeRestore(textOf(request, 'id'), partitionsOf(request)) }),
  'restore-records': async (admin, request) => {
    const records = recordsOf(request)
    const outcomes = await admin.backup.restore(records, {
      isDry: request['dry'] === true,
      asNew: request['as_new'] === true,
      isForeign: request['foreign'] === true,
      buckets: listOf(request, 'buckets').map(bucketEntryOf)
    })
    return JSON.stringify({
      outcomes: outcomes.map(({ outcome, why, mayRetry }) => (why === '' ? outcome : [outcome, why, mayRetry]))
    })
  }
})

function wholeOf(request: Members, name: string): number {
  const value = request[name]
  if (isWhole(value, 0, limits.partitionsMax - 1)) return value
  throw badRequest(`"${name}" is ${JSON.stringify(value)?.slice(0, 64)}: expected a whole number`)
}

function textOf(request: Members, name: string): string {
  const value = request[name]
  if (typeof value === 'string') return value
  throw badRequest(`"${name}" is ${JSON.stringify(value)?.slice(0, 64)}: expected a string`)
}

function listOf(request: Members, name: string): readonly unknown[] {
  const value = request[name] ?? []
  if (Array.isArray(value) && value.length <= hintSourcesMax) return value
  throw badRequest(`"${name}" is not valid: expected a list of at most ${hintSourcesMax}`)
}

/** Reads 32-bit numbers in the format of `encodeWords`. */
function wordsOf(request: Members, name: string): readonly number[] | undefined {
  if (request[name] === undefined) return undefined
  const words = decodeWords(Buffer.from(textOf(request, name), 'base64'))
  if (words.every(word => word < nodesEnd)) return words
  throw badRequest(`"${name}" names a node that does not exist: use one of the partition's tree`)
}

/** One past the last leaf of the deepest tree. */
const nodesEnd = 69_905

function hintOf(entry: unknown): readonly [string, number] {
  if (!Array.isArray(entry) || typeof entry[0] !== 'string' || !Number.isInteger(entry[1]))
    throw badRequest('"hints" is not valid: expected a list of [host, uid]')
  return [entry[0], entry[1] as number]
}

function bucketEntryOf(entry: unknown): readonly [string, number] {
  if (!Array.isArray(entry) || typeof entry[0] !== 'string' || !Number.isInteger(entry[1]))
    throw badRequest('"buckets" is not valid: expected a list of [bucket, n]')
  return [entry[0], entry[1] as number]
}

function partitionsOf(request: Members): readonly number[] {
  const from = wholeOf(request, 'from')
  const count = wholeOf(request, 'count')
  if (count <= limits.restorePartitionsMax) return Array.from({ length: count }, (_, index) => from + index)
  throw badRequest(`"count" is ${count}, over the limit of ${limits.restorePartitionsMax} partitions: send several requests`)
}

function keyOfText(encoded: string): Key {
  const key = Buffer.from(encoded, 'base64').toString('latin1') as Key
  if (key < systemKeysEnd) throw badRequest('the key is reserved for the system and belongs to no bucket: send a key of a bucket')
  return key
}

function recordsOf(request: Members): readonly RestoreRecord[] {
  const pairs = request['pairs']
  const isValid = Array.isArray(pairs) && pairs.length % 2 === 0 && pairs.every(text => typeof text === 'string')
  if (!isValid || pairs.length > 2 * limits.restoreRecordsMax)
    throw badRequest(`"pairs" is not valid: expected a list of at most ${limits.restoreRecordsMax} keys and records`)
  const records: RestoreRecord[] = []
  for (let at = 0; at < pairs.length; at += 2) records.push(recordOf(pairs[at]!, pairs[at + 1]!))
  return records
}

function recordOf(keyText: string, recordText: string): RestoreRecord {
  const key = keyOfText(keyText)
  const wrong = bucketFault(bucketOf(key)) ?? keyFault(keyLengthOf(key))
  if (isFault(wrong)) throw badRequest(wrong.detail)
  const bytes = Buffer.from(recordText, 'base64')
  try {
    return { key, bytes, siblings: decodeSiblings(bytes) }
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error
    throw badRequest(`the record of key ${JSON.stringify(key.slice(0, 80))} cannot be read: ${error.message}`)
  }
}
