import { bucketOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { live, type Siblings } from '../../model/siblings.ts'
import { plainVersion } from '../../model/value-coding.ts'
import type { RestoredRecord } from './restore-outcome.ts'
import { StoreError } from '../client/errors.ts'
import type { StoreCore } from '../client/store-core.ts'

const writeMs = 10_000

/**
 * Writes the values of a deleted record as new ones, with dots of this cluster, if the key has no value now. The first value is
 * created only if the key is still empty, so concurrent writes are safe. The others are written blindly and become its siblings.
 */
export async function restoreAsNew(core: StoreCore, key: Key, siblings: Siblings): Promise<RestoredRecord> {
  const nowMs = Date.now()
  const versions = live(siblings, nowMs).map(plainVersion)
  if (versions.length === 0) return { outcome: 'deleted', why: '', mayRetry: false }
  for (const [index, { value, contentType, expiresMs }] of versions.entries()) {
    const ttlSeconds = expiresMs === 0 ? limits.ttlSecondsMax : Math.max(1, Math.ceil((expiresMs - nowMs) / 1_000))
    const mode = index === 0 ? 'create' : 'put'
    try {
      await core.put({ key, value, contentType, context: undefined, mode, ifMatch: '', ttlSeconds }, {}, writeMs)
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
