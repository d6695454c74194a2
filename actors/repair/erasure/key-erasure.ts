import { addressOf, type Ref, refTo } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { heldIn } from '../../../model/consistent/held.ts'
import { type Erasure, erasureOf } from '../../../model/deletes/erasure.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { isEntry } from '../../../model/mergeable/entry.ts'
import { hasVersion, live, merge, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { reached } from '../../../model/rare-branches.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import type { CoordinatorMessage } from '../../coordinator/coordinator-protocol.ts'
import { defaultsIn, propertiesOf } from '../../ring/bucket-table.ts'
import { leaderOf, ownersOfAll } from '../../ring/floor-owners.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { EraserContext, EraserMessenger, EraserReply } from './eraser-messenger.ts'

/** What the erasures in one partition work with. */
export interface ErasureTerms {
  readonly messenger: EraserMessenger
  readonly partition: number
  readonly ring: RingNews
  readonly erased: Counter
}

/** What all hosts have confirmed. */
export interface Agreement {
  /** Values that expired by this time may be erased. */
  readonly byMs: number
  /** Whether a host keeps hints of the partition. */
  readonly hasHints: boolean
}

/** A key that has expired values. */
interface DueKey extends ErasureTerms {
  readonly key: Key
  readonly siblings: Siblings
  readonly erasure: Erasure
  readonly resolver: BucketProperties['resolver']
  readonly owners: readonly HostView[]
  /** The owners without this host. */
  readonly others: readonly HostView[]
}

const noBytes = new Uint8Array(0)

/** Begins to erase the expired values of a key. The messenger's `endStep` waits for the rest. */
export function eraseKey(key: Key, { byMs, hasHints }: Agreement, terms: ErasureTerms): void {
  const { partition, ring } = terms
  const { context } = terms.messenger
  const record = readIfSound(context.resources.store, partition, key)
  if (record === undefined) return
  const siblings = decodeSiblings(record)
  const erasure = erasureOf(siblings, byMs)
  const properties = propertiesOf(ring.table, bucketOf(key), defaultsIn(ring.view.replicas, context.resources.settings.defaults))
  if (erasure === undefined || !isErasedHere(properties, ring, partition, context)) return
  const isVoted = properties.type === 'consistent'
  const decided = isVoted ? heldIn(siblings).value : undefined
  if (erasure.expired.some(version => version === decided)) return eraseByVote(key, byMs, terms)
  const owners = ownersOfAll(ring.view, partition, properties.n)
  const others = owners.filter(({ name }) => name !== context.host)
  const due: DueKey = { key, siblings, erasure, resolver: properties.resolver, owners, others, ...terms }
  // In a consistent bucket, these versions have lost against a higher ballot.
  if (isVoted) return spread(due, encodeSiblings(erasure.rest), owners)
  // A touch or an operation that this replica has missed may have renewed the value. It would be in a hint, or at another owner.
  if (hasHints) return
  let left = others.length
  if (left === 0) return write(due)
  askVnodes(
    due,
    others,
    replyTo => ({ kind: 'compare', key, digest: digestOf(record), replyTo }),
    reply => (agrees(reply, siblings, erasure, byMs) && --left === 0 ? write(due) : undefined)
  )
}

function eraseByVote(key: Key, byMs: number, { messenger, erased }: ErasureTerms): void {
  const coordinator = refTo<CoordinatorMessage>(addressOf(messenger.context.thread, 'coordinator'))
  const onReply = (reply: EraserReply): void => (reply.kind === 'written' ? erased.add() : undefined)
  messenger.ask(coordinator, replyTo => ({ kind: 'erase', key, byMs, replyTo }) as const, onReply)
}

/** Gives all owners the values that remain, or else a tombstone that this host mints. */
function write(due: DueKey): void {
  const { key, siblings, erasure, resolver, owners, others } = due
  if (erasure.tombstone === undefined) return spread(due, encodeSiblings(erasure.rest), owners)
  const tombstone = { value: noBytes, contentType: '', tombstone: true, context: siblings.context, ...erasure.tombstone }
  const condition = { kind: 'unchanged', seen: siblings.context } as const
  askVnodes(
    due,
    owners.filter(host => !others.includes(host)),
    replyTo => ({ kind: 'write', condition, replyTo, ...tombstone, key, resolver, durability: 'committed' }),
    reply => (reply.kind === 'minted' ? spread(due, reply.siblings, others) : undefined)
  )
}

/** Anti-entropy reaches an owner that misses this. */
function spread(due: DueKey, siblings: Uint8Array, to: readonly HostView[]): void {
  const { key, resolver, erased } = due
  erased.add()
  askVnodes(due, to, replyTo => ({ kind: 'replicate', siblings, replyTo, key, resolver, durability: 'committed' }), ignore)
}

function askVnodes(
  { messenger, partition }: ErasureTerms,
  hosts: readonly HostView[],
  message: (replyTo: Ref<VnodeReply>) => VnodeMessage,
  onReply: (reply: EraserReply) => void
): void {
  for (const host of hosts) messenger.ask(refTo<VnodeMessage>(vnodeAddressOf(host, partition)), message, onReply)
}

/** Whether the reply of another owner to a `compare` shows that it knows of no renewal. */
function agrees(reply: EraserReply, own: Siblings, { expired }: Erasure, byMs: number): boolean {
  if (reply.kind !== 'record' || expired.some(isEntry)) return reply.kind === 'same'
  const renewed = { ...own, versions: live(merge(own, decodeSiblingsOrEmpty(reply.siblings)), byMs) }
  const isRenewed = expired.some(version => hasVersion(renewed, version))
  if (isRenewed) reached('the eraser finds a renewal')
  return !isRenewed
}

/** One datacenter erases for all: the one that decides a consistent bucket, otherwise the one that proves floors. */
function isErasedHere({ type, home }: BucketProperties, { view }: RingNews, partition: number, { host }: EraserContext): boolean {
  if (type !== 'consistent') return leaderOf(view, partition)?.name === host
  return home === undefined || home === view.hosts.find(({ name }) => name === host)?.dc
}

function ignore(): void {}
