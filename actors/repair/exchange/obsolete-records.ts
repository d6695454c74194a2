import type { Floor } from '../../../model/deletes/floor.ts'
import type { Key } from '../../../model/key.ts'
import { hasVersion } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, digestOf } from '../../../model/versions/siblings-codec.ts'
import { covers } from '../../../model/versions/version-vector.ts'
import { type HostView, isReachableDirectly, ownersBeside, type RingView } from '../../ring/ring-view.ts'
import type { Steps } from '../waiter.ts'
import type { ExchangeMessenger } from './exchange-messenger.ts'
import type { ObsoleteKey, RecordsOf } from './exchange-protocol.ts'
import type { VnodeReplies, VnodeRequest } from './vnode-requests.ts'

/** Records that one side of an exchange has sent to the other. */
interface Push {
  readonly sender: HostView
  readonly receiver: HostView
  readonly records: readonly RecordsOf[]
}

/** A record that the receiver has refused because of its floor. */
interface Refused {
  readonly partition: number
  readonly n: number
  readonly key: Key
  readonly siblings: Uint8Array
  readonly floor: Floor
}

/**
 * Makes the sender drop the records that the receiver has purged. Between datacenters, the other owners on the sender's side drop
 * them too, since they would only copy them back.
 * @see docs/decisions/0009-tombstones-by-floors.md
 */
export function* dropObsolete(
  messenger: ExchangeMessenger,
  view: RingView,
  { sender, receiver, records }: Push,
  obsolete: readonly ObsoleteKey[]
): Steps {
  if (obsolete.length === 0) return
  const sent = new Map(records.flatMap(({ n, pairs }) => pairs.map(([key, siblings]) => [key, { n, siblings }] as const)))
  const refused = obsolete.map(([partition, key, floor]): Refused => ({ partition, key, floor, ...sent.get(key)! }))
  const confirmed = sender.dc === receiver.dc ? [] : yield* confirmedBeside(messenger, view, receiver, refused)
  yield* messenger.askVnodes([
    ...refused.map(record => stripOf(sender, record)),
    ...confirmed.flatMap(record =>
      ownersBeside(view, sender, record.partition, record.n)
        .filter(isReachableDirectly)
        .map(owner => stripOf(owner, record))
    )
  ])
}

/** A receiver that has lost a record refuses it too. So a purge is certain only if the other owners there lack it as well. */
function* confirmedBeside(
  messenger: ExchangeMessenger,
  view: RingView,
  receiver: HostView,
  refused: readonly Refused[]
): Steps<Refused[]> {
  const questions = refused
    .map(record => ({ record, owners: ownersBeside(view, receiver, record.partition, record.n) }))
    .filter(({ owners }) => owners.every(isReachableDirectly))
  const replies = yield* messenger.askVnodes(
    questions.flatMap(({ record: { partition, key }, owners }) =>
      owners.map((host): VnodeRequest => ({ host, partition, message: replyTo => ({ kind: 'read', key, replyTo }) }))
    )
  )
  let at = 0
  return questions.flatMap(({ record, owners }) => (isPurged(record, replies.slice(at, (at += owners.length))) ? [record] : []))
}

/** Whether the floor covers a version that none of these owners holds. */
function isPurged({ siblings, floor }: Refused, replies: VnodeReplies): boolean {
  if (!replies.every(reply => reply?.kind === 'record')) return false
  const held = replies.map(reply => decodeSiblingsOrEmpty(reply.siblings))
  return decodeSiblings(siblings).versions.some(
    version => covers(floor, version.vnode, version.counter) && !held.some(record => hasVersion(record, version))
  )
}

function stripOf(host: HostView, { partition, key, floor, siblings }: Refused): VnodeRequest {
  const digest = digestOf(siblings)
  return { host, partition, message: replyTo => ({ kind: 'strip', key, floor, digest, replyTo }) }
}
