import { addressOf, type Message, type Ref, refTo } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { heldIn } from '../../../model/consistent/held.ts'
import { type Erasure, erasureOf } from '../../../model/deletes/erasure.ts'
import type { Obstacle } from '../../../model/deletes/hold.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { isEntry } from '../../../model/mergeable/entry.ts'
import { hasVersion, live, merge, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { reached } from '../../../model/rare-branches.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import type { CoordinatorMessage } from '../../coordinator/coordinator-protocol.ts'
import { defaultsIn, propertiesOf } from '../../ring/bucket-table.ts'
import { leaderOf, ownersOfAll } from '../../ring/floor-owners.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { Task } from '../waiter.ts'
import { askMs, type EraserContext, type EraserReply } from './eraser-protocol.ts'

/** What the erasures in one partition work with. */
export interface ErasureTerms {
  readonly task: Task<EraserReply>
  readonly context: EraserContext
  readonly partition: number
  readonly ring: RingNews
  readonly report: ErasureReport
}

/** What all hosts have confirmed. */
export interface Agreement {
  /** Values that expired by this time may be erased. */
  readonly byMs: number
  /** Hints and restores that may still bring records of the partition. */
  readonly obstacles: readonly Obstacle[]
}

/** Tells the pass what becomes of a key. */
export interface ErasureReport {
  erased(): void
  /** The key was not tried. */
  held(obstacle: Obstacle): void
  /** The key was tried, but its owners did not agree. That is usual for a busy key. */
  failed(obstacle: Obstacle): void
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

/** Begins to erase the expired values of a key. The task's `replies` waits for the rest. */
export function eraseKey(key: Key, { byMs, obstacles }: Agreement, terms: ErasureTerms): void {
  const { partition, ring, context } = terms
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
  // A touch or an operation that this replica has missed may have renewed the value. It would be in a hint, in a backup
  // that is being restored, or at another owner.
  const obstacle = obstacles.find(({ bucket }) => bucket === undefined || bucket === bucketOf(key))
  if (obstacle !== undefined) return terms.report.held(obstacle)
  let left = others.length
  if (left === 0) return write(due)
  askVnodes(
    due,
    others,
    replyTo => ({ kind: 'compare', key, digest: digestOf(record), replyTo }),
    (reply, host) => {
      if (wasNotStoredHere(reply, due)) terms.report.failed({ cause: 'replicas_differ' })
      else if (!hasDeclined(reply, host) && !agrees(reply, siblings, erasure, byMs))
        terms.report.failed({ cause: 'replicas_differ' })
      else if (--left === 0) write(due)
    }
  )
}

function eraseByVote(key: Key, byMs: number, terms: ErasureTerms): void {
  const { context, report } = terms
  const coordinator = refTo<CoordinatorMessage>(addressOf(context.thread, 'coordinator'))
  const onReply = (reply: EraserReply): void => {
    if (reply.kind === 'written') report.erased()
    else if (reply.kind === 'failed') report.failed({ cause: 'refused', host: context.host, detail: reply.fault.detail })
  }
  ask(terms, coordinator, replyTo => ({ kind: 'erase', key, byMs, replyTo }) as const, onReply)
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
  const { key, resolver, report } = due
  report.erased()
  askVnodes(due, to, replyTo => ({ kind: 'replicate', siblings, replyTo, key, resolver, durability: 'committed' }), ignore)
}

/** @param onReply called with the reply, if it comes before the next step */
export function ask<M extends Message>(
  { task }: ErasureTerms,
  to: Ref<M>,
  message: (replyTo: Ref<EraserReply>) => M,
  onReply: (reply: EraserReply) => void
): void {
  task.ask({ to, message, onReply }, { budgetMs: askMs })
}

function askVnodes(
  terms: ErasureTerms,
  hosts: readonly HostView[],
  message: (replyTo: Ref<VnodeReply>) => VnodeMessage,
  onReply: (reply: EraserReply, host: HostView) => void
): void {
  const { partition, report } = terms
  for (const host of hosts)
    ask(terms, refTo<VnodeMessage>(vnodeAddressOf(host, partition)), message, reply =>
      reply.kind === 'failed'
        ? report.failed({ cause: 'refused', host: host.name, detail: reply.fault.detail })
        : onReply(reply, host)
    )
}

/** If a full disk here has refused an erasure that another owner has, each further one would give that owner another tombstone. */
function wasNotStoredHere(reply: EraserReply, { context, siblings, erasure }: DueKey): boolean {
  if (!context.resources.shared.room.declinesValues || reply.kind !== 'record') return false
  const merged = merge(siblings, decodeSiblingsOrEmpty(reply.siblings))
  return merged.versions.some(({ tombstone }) => tombstone) && !erasure.expired.some(version => hasVersion(merged, version))
}

/** A full owner without the record knows of no renewal, and repair cannot bring it the record before erasures have made room. */
function hasDeclined(reply: EraserReply, { degraded }: HostView): boolean {
  return degraded?.cause === 'disk_full' && reply.kind === 'record' && decodeSiblingsOrEmpty(reply.siblings).versions.length === 0
}

/** Whether the reply of another owner to a `compare` shows that it knows of no renewal. */
function agrees(reply: EraserReply, own: Siblings, { expired }: Erasure, byMs: number): boolean {
  if (reply.kind !== 'record' || expired.some(isEntry)) return reply.kind === 'same'
  const merged = merge(own, decodeSiblingsOrEmpty(reply.siblings))
  // Each has dropped the other's version, which may be the one that stays: see `mergeBy`.
  if (merged.versions.length === 0) return false
  const renewed = { ...own, versions: live(merged, byMs) }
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
