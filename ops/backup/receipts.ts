import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { holdsWrites } from '../../actors/ring/participants.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import type { RestoreMessage } from '../../actors/vnode/deletes/floor-protocol.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { wireOfAll, wireOfRecovery } from '../../model/wire-version.ts'
import { leastW, tryVnode } from './backup.ts'
import type { CutHistory } from './restore-outcome.ts'

/*
 * A receipt says that the cluster has held all records of a cut, or of one of its buckets. Each host keeps it in its store, so it is
 * lost when data is: with the host, or by a return to a snapshot. See docs/decisions/0044-restores-need-evidence.md.
 */

/** Every host runs a vnode for this partition, owned or not. */
const partition = 0
const askMs = 5_000

/**
 * @param bucket '' for all buckets of the cut
 * @returns whether enough hosts have stored it
 */
export async function leaveReceipt(core: StoreCore, described: RingKeeperReply, cut: string, bucket: string): Promise<boolean> {
  // Any acknowledged write is on one of that many hosts.
  const needed = described.view.hosts.filter(holdsWrites).length - leastW(described) + 1
  const receipt = { bucket, needed, lost: described.view.lost ?? 0 }
  const replies = await askAll(core, described.view, { kind: 'keep-receipt', cut, receipt })
  return replies.filter(reply => reply?.kind === 'stored').length >= needed
}

/** The buckets of a cut for which enough hosts still have a receipt. */
export async function heldBuckets(core: StoreCore, described: RingKeeperReply, cut: string): Promise<CutHistory['held']> {
  const { view } = described
  const lostNow = (view.lost ?? 0) + view.hosts.filter(host => host.isReplaced || host.isRemoving).length
  const replies = await askAll(core, view, { kind: 'list-receipts', cut })
  const counts = new Map<string, number>()
  const held = new Set<string>()
  const receipts = replies.flatMap(reply => (reply?.kind === 'receipts' ? reply.receipts : []))
  for (const { bucket, needed, lost } of receipts) {
    const count = (counts.get(`${bucket} ${needed} ${lost}`) ?? 0) + 1
    counts.set(`${bucket} ${needed} ${lost}`, count)
    // Records may have moved to hosts that never had the receipt, and have been lost there.
    if (count >= needed && lostNow - lost < leastW(described)) held.add(bucket)
  }
  return [...held]
}

function askAll(core: StoreCore, { hosts }: RingView, message: WithoutReplyTo<RestoreMessage>) {
  const able = hosts.filter(host => holdsWrites(host) && wireOfAll([host]) >= wireOfRecovery)
  return Promise.all(able.map(host => tryVnode(core, host, partition, message, askMs)))
}
