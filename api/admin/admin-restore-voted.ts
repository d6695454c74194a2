import { withoutBallot } from '../../model/consistent/ballot.ts'
import { heldIn } from '../../model/consistent/held.ts'
import type { Key } from '../../model/key.ts'
import { newest, type Siblings } from '../../model/siblings.ts'
import type { StoreCore } from '../client/store-core.ts'
import { restoreAsNew } from './admin-restore-as-new.ts'
import type { RestoredRecord } from './restore-outcome.ts'

const readMs = 10_000

/**
 * Restores a value from another cluster into a consistent bucket. Its record cannot be merged: rounds of two clusters say nothing
 * about each other, and the higher one would replace what the owners here have voted for. So the value is created by their votes,
 * if the key has none.
 */
export async function restoreByVotes(core: StoreCore, key: Key, siblings: Siblings, isDry: boolean): Promise<RestoredRecord> {
  const { value, ballot } = heldIn(siblings)
  // In a plain bucket, the key may have had concurrent values.
  const version = ballot.round === 0 ? newest(siblings) : value
  if (version === undefined || version.tombstone) return { outcome: 'known', why: '', mayRetry: false }
  if (isDry) {
    const { siblings: present } = await core.get(key, {}, readMs)
    return { outcome: present.length === 0 ? 'minted' : 'known', why: '', mayRetry: false }
  }
  const plain = { ...version, contentType: withoutBallot(version.contentType) }
  return restoreAsNew(core, key, { context: siblings.context, versions: [plain] })
}
