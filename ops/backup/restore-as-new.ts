import type { CausalContext } from '../../model/causal-context.ts'
import { hasBallot } from '../../model/consistent/ballot.ts'
import { shownRecord } from '../../model/consistent/shown-value.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { type BucketType, isMergeable } from '../../model/mergeable/bucket-type.ts'
import { type Entry, isEntry, isValue, partsOf } from '../../model/mergeable/entry.ts'
import { hasValue, shownVersions } from '../../model/mergeable/folded.ts'
import { newest, newestFirst, type Sibling, type Siblings } from '../../model/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../model/siblings-codec.ts'
import { plainVersions } from '../../model/value-coding.ts'
import { done, type RestoredRecord } from './restore-outcome.ts'
import { StoreError } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'

const requestMs = 10_000
const flushed = { durability: 'flushed' } as const

/** Whether a bucket of this type stores its values as the record does. If not, a merge or a later write would lose them. */
export function fitsType({ versions }: Siblings, type: BucketType = 'plain'): boolean {
  if (versions.some(hasBallot)) return type === 'consistent'
  if (!isMergeable(type)) return !versions.some(isEntry)
  const fits = ({ kind, field, content }: Entry): boolean => {
    if (kind === 'empty') return content === type
    if (!isValue({ kind, field, content })) return true
    if (type === 'map' || field !== undefined) return type === 'map' && field !== undefined
    if (kind === 'value') return type === 'register' || (type === 'counter' && Number.isSafeInteger(content))
    return kind === 'flag' ? type === 'flag' || type === 'register' : type === (kind === 'total' ? 'counter' : 'set')
  }
  return versions.every(version => version.tombstone || isEntry(version)) && partsOf(versions).every(({ entry }) => fits(entry))
}

/** Restores what a reader saw of a record that cannot be merged here, unless the key has a value. */
export async function restoreByValue(core: StoreCore, key: Key, siblings: Siblings, isDry: boolean): Promise<RestoredRecord> {
  const nowMs = core.wallMs()
  if (shownVersions(siblings, nowMs).length === 0) return done('known')
  if (!isDry) return restoreAsNew(core, key, siblings)
  return done(hasValue(await readRecord(core, key), nowMs) ? 'known' : 'minted')
}

/**
 * Writes what a reader saw of a record as new values, with dots of this cluster, if the key has no value now. The oldest value is
 * created only if the key is still empty, so concurrent writes are safe. The others are written blindly and become its siblings;
 * in a bucket without siblings, the newest stays.
 */
async function restoreAsNew(core: StoreCore, key: Key, siblings: Siblings): Promise<RestoredRecord> {
  const versions = valuesOf(siblings, core.wallMs())
  for (const [index, version] of versions.entries()) {
    try {
      await putValue(core, key, version, index === 0 ? { mode: 'create' } : { mode: 'put' })
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (index === 0 && error.code === 'key_exists') return done('known')
      const written =
        index === 0 ? '' : `${index} of ${versions.length} concurrent values of bucket ${bucketOf(key)} are written: `
      // After the first value is written, another attempt would find a value and do nothing.
      return { outcome: 'failed', why: `${written}${error.message}`, mayRetry: index === 0 && error.outcome === 'refused' }
    }
  }
  return done('minted')
}

/** Writes what a reader saw of a record in place of the values that `context` covers. */
export async function replaceSeen(
  core: StoreCore,
  key: Key,
  siblings: Siblings,
  context: CausalContext,
  isDry: boolean
): Promise<RestoredRecord> {
  if (!isDry)
    for (const version of valuesOf(siblings, core.wallMs())) await putValue(core, key, version, { mode: 'put', context })
  return done('minted')
}

/** In a consistent bucket: writes the value or delete of a backup, unless the key has a later one or changes meanwhile. */
export async function restoreIfLater(
  core: StoreCore,
  key: Key,
  held: Sibling | undefined,
  isDry: boolean
): Promise<RestoredRecord> {
  const present = await readRecord(core, key)
  if (held === undefined || held.modifiedMs <= (newest(present)?.modifiedMs ?? 0)) return done('known')
  if (isDry) return done('minted')
  const [value] = valuesOf(shownRecord(held), core.wallMs())
  const { context } = present
  await (value === undefined ? deleteSeen(core, key, context) : putValue(core, key, value, { mode: 'put', context }))
  return done('minted')
}

/** What a reader sees of a record, the oldest value first. */
export function valuesOf(siblings: Siblings, nowMs: number): readonly Sibling[] {
  return plainVersions(shownVersions(siblings, nowMs)).toSorted((a, b) => newestFirst(b, a))
}

export async function readRecord(core: StoreCore, key: Key): Promise<Siblings> {
  return decodeSiblingsOrEmpty((await core.get(key, {}, requestMs)).siblings)
}

interface PutTerms {
  readonly mode: 'put' | 'create'
  readonly context?: CausalContext | undefined
  /** How far the clock of the host that takes the write is ahead. Without it, the time to live is whole, as earlier releases need. */
  readonly aheadMs?: number
}

/** Writes a value with its expiry, as a client would. */
export async function putValue(core: StoreCore, key: Key, version: Sibling, { mode, context, aheadMs }: PutTerms): Promise<void> {
  const { value, contentType, expiresMs } = version
  const left = Math.max(1, expiresMs - (aheadMs ?? 0) - core.wallMs()) / 1_000
  const ttlSeconds = expiresMs === 0 ? limits.ttlSecondsMax : aheadMs === undefined ? Math.ceil(left) : left
  await core.put({ key, value, contentType, context, mode, ifMatch: '', ttlSeconds }, flushed, requestMs)
}

export async function deleteSeen(core: StoreCore, key: Key, context: CausalContext | undefined): Promise<void> {
  await core.delete({ key, context, ifMatch: '' }, flushed, requestMs)
}
