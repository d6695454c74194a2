import { withoutBallot } from '../../model/consistent/ballot.ts'
import { heldIn } from '../../model/consistent/held.ts'
import type { Key } from '../../model/key.ts'
import { newest, type Siblings } from '../../model/siblings.ts'
import type { StoreCore } from '../client/store-core.ts'
import { restoreAsNew } from './admin-restore-as-new.ts'
import type { RestoredRecord } from './restore-outcome.ts'

const readTimeoutMs = 10_000

/**
 * Restores a value from another cluster into a consistent bucket. Its record cannot be merged, because the rounds of two clusters
 * are unrelated: a higher round would replace what the owners here have voted for. So if the key has no value, the restored one
 * is created by a vote of the owners.
 */
export async function restoreByVotes(core: StoreCore, key: Key, siblings: Siblings, isDryRun: boolean): Promise<RestoredRecord> {
  const { value, ballot } = heldIn(siblings)
  // In a plain bucket, the key may have had concurrent values.
  const version = ballot.round === 0 ? newest(siblings) : value
  if (version === undefined || version.tombstone) return { outcome: 'known', why: '', mayRetry: false }
  if (isDryRun) {
    const { siblings: present } = await core.get(key, {}, readTimeoutMs)
    return { outcome: present.length === 0 ? 'minted' : 'known', why: '', mayRetry: false }
  }
  const plain = { ...version, contentType: withoutBallot(version.contentType) }
  return restoreAsNew(core, key, { context: siblings.context, versions: [plain] })
}
