import { hasBallot } from '../../model/consistent/ballot.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { type BucketType, isMergeable } from '../../model/mergeable/bucket-type.ts'
import { type Entry, isEntry, isValue, partsOf } from '../../model/mergeable/entry.ts'
import { hasValue, shownVersions } from '../../model/mergeable/folded.ts'
import { newestFirst, type Siblings } from '../../model/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../model/siblings-codec.ts'
import { plainVersions } from '../../model/value-coding.ts'
import type { RestoredRecord } from './restore-outcome.ts'
import { StoreError } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'

const requestMs = 10_000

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
  if (shownVersions(siblings, nowMs).length === 0) return { outcome: 'known', why: '', mayRetry: false }
  if (!isDry) return restoreAsNew(core, key, siblings)
  const present = decodeSiblingsOrEmpty((await core.get(key, {}, requestMs)).siblings)
  return { outcome: hasValue(present, nowMs) ? 'known' : 'minted', why: '', mayRetry: false }
}

/**
 * Writes what a reader saw of a record as new values, with dots of this cluster, if the key has no value now. The oldest value is
 * created only if the key is still empty, so concurrent writes are safe. The others are written blindly and become its siblings;
 * in a bucket without siblings, the newest stays.
 */
export async function restoreAsNew(core: StoreCore, key: Key, siblings: Siblings): Promise<RestoredRecord> {
  const nowMs = core.wallMs()
  const versions = plainVersions(shownVersions(siblings, nowMs)).toSorted((a, b) => newestFirst(b, a))
  if (versions.length === 0) return { outcome: 'deleted', why: '', mayRetry: false }
  for (const [index, { value, contentType, expiresMs }] of versions.entries()) {
    const ttlSeconds = expiresMs === 0 ? limits.ttlSecondsMax : Math.max(1, Math.ceil((expiresMs - nowMs) / 1_000))
    const mode = index === 0 ? 'create' : 'put'
    try {
      await core.put({ key, value, contentType, context: undefined, mode, ifMatch: '', ttlSeconds }, {}, requestMs)
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (index === 0 && error.code === 'key_exists') return { outcome: 'known', why: '', mayRetry: false }
      const written =
        index === 0 ? '' : `${index} of ${versions.length} concurrent values of bucket ${bucketOf(key)} are written: `
      // After the first value is written, another attempt would find a value and do nothing.
      return { outcome: 'failed', why: `${written}${error.message}`, mayRetry: index === 0 && error.outcome === 'refused' }
    }
  }
  return { outcome: 'minted', why: '', mayRetry: false }
}
