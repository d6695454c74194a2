import { refTo, addressOf, type Ref, type UndeliveredReason } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { hintsEnd, hintsStart, keyOfHint, targetOfHint } from '../../../model/repair/hint.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { emptySiblings, keptBy, merge, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import { type BucketTable, defaultsIn, propertiesOf } from '../../ring/bucket-table.ts'
import type { RepairWanted } from './record-repairer-protocol.ts'
import { ringLeaseMs, subscribeToRing } from '../../membership/ring-keeper-protocol.ts'
import { isOutdated, type RingNews } from '../../ring/ring-news.ts'
import { isReachable, ownersOf, type RingView, vnodeAddressOf, vnodeNameOf } from '../../ring/ring-view.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'

type RepairerMessage =
  | RepairWanted
  | VnodeReply
  | RingNews
  | { readonly kind: 'renew' }
  | { readonly kind: 'over'; readonly attempt: number }
type RepairerContext = Context<RepairerMessage, StoreResources>

/** The repair of one key. */
interface Attempt {
  readonly id: number
  readonly partition: number
  readonly key: Key
  readonly properties: BucketProperties
  /** Slots of the owners that have not replied. */
  readonly missing: Set<number>
  known: Siblings
  /** Whether all owners have replied and the vnode has been told to repair the record. */
  isMending: boolean
}

interface RepairerState {
  view: RingView | undefined
  table: BucketTable
  isSubscribed: boolean
  nextAttempt: number
  /** Keys to repair, by partition and key, in order of arrival. */
  readonly wanted: Map<string, RepairWanted>
  readonly attempts: Map<number, Attempt>
}

const attemptsMax = 8
const attemptMs = 5_000
const slots = 64
const writeSlot = slots - 1

/**
 * Repairs damaged records. It asks all other owners for the key, merges their replies, and sends the result to the vnode. There
 * is one repairer per data thread. A quorum would not be enough: this replica may have completed the quorum of a write together
 * with any one of the others. If there is no other owner, the damaged record is lost. If an owner is away, the repair is skipped,
 * and the vnode reports the key again later.
 * @see docs/decisions/0008-corrupt-records.md
 */
export const recordRepairer: Behaviour<RepairerState, RepairerMessage, undefined, StoreResources> = {
  kind: 'record-repairer',

  start() {
    return { view: undefined, table: {}, isSubscribed: false, nextAttempt: 1, wanted: new Map(), attempts: new Map() }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'repair-wanted':
        return want(state, message, context)
      case 'ring':
        if (isOutdated(message.view, state.view)) return
        state.view = message.view
        state.table = message.table
        return proceed(state, context)
      case 'renew':
        return subscribe(state, context)
      case 'over':
        state.attempts.delete(message.attempt)
        return proceed(state, context)
      default:
        return replied(state, message, context)
    }
  },

  undelivered(state, _reason: UndeliveredReason, context) {
    const id = Math.floor(context.correlation / slots)
    if (id > 0 && state.attempts.delete(id)) proceed(state, context)
  },

  summary: state => ({ wanted: state.wanted.size, attempts: state.attempts.size })
}

function want(state: RepairerState, message: RepairWanted, context: RepairerContext): void {
  const name = `${message.partition}/${message.key}`
  if (state.wanted.size >= limits.quarantineMax && !state.wanted.has(name)) return
  state.wanted.set(name, message)
  if (!state.isSubscribed) subscribe(state, context)
  proceed(state, context)
}

/** Stays subscribed only while there are keys to repair. */
function subscribe(state: RepairerState, context: RepairerContext): void {
  state.isSubscribed = state.wanted.size > 0 || state.attempts.size > 0
  if (!state.isSubscribed) {
    state.view = undefined
    return
  }
  subscribeToRing(context, state.view?.revision)
  context.after(state.view === undefined ? ringLeaseMs / 8 : ringLeaseMs, { kind: 'renew' })
}

function proceed(state: RepairerState, context: RepairerContext): void {
  const { view } = state
  if (view === undefined) return
  const open = new Set([...state.attempts.values()].map(attempt => `${attempt.partition}/${attempt.key}`))
  for (const [name, wanted] of state.wanted) {
    if (state.attempts.size >= attemptsMax) return
    if (open.has(name)) continue
    state.wanted.delete(name)
    begin(state, view, wanted, context)
  }
}

function begin(state: RepairerState, view: RingView, { partition, key }: RepairWanted, context: RepairerContext): void {
  const isHint = key > hintsStart && key < hintsEnd
  const about = isHint ? keyOfHint(key) : key
  const properties = propertiesOf(state.table, bucketOf(about), defaultsIn(view.replicas, context.resources.settings.defaults))
  const owners = ownersOf(view, partition, properties.n)
  const target = isHint ? targetOfHint(key) : undefined
  const others = owners.filter(host => host.name !== context.host && host.uid !== target)
  // Try again later if an owner is away: it may be the only one that knows the key. A ring without owners is not ready yet.
  if (owners.length === 0 || !others.every(isReachable)) return
  const id = state.nextAttempt++
  const missing = new Set(others.keys())
  const isAlone = others.length === 0
  const attempt = { id, partition, key, properties, missing, known: emptySiblings, isMending: isAlone }
  state.attempts.set(id, attempt)
  for (const [slot, host] of others.entries()) {
    const replyTo = context.replyRef<VnodeReply>(id * slots + slot)
    const to: Ref<VnodeMessage> = refTo(vnodeAddressOf(host, partition))
    context.send(to, { kind: 'read', key: about, replyTo }, attemptMs)
  }
  context.after(attemptMs, { kind: 'over', attempt: id })
  // There is no other copy. Dropping the record makes the key writable again, and joining hosts need not wait for a record that
  // cannot be copied.
  if (isAlone) writeRepaired(attempt, context)
}

function replied(state: RepairerState, reply: VnodeReply, context: RepairerContext): void {
  const attempt = state.attempts.get(Math.floor(context.correlation / slots))
  if (attempt === undefined) return
  const slot = context.correlation % slots
  if (slot === writeSlot) {
    state.attempts.delete(attempt.id)
    return proceed(state, context)
  }
  if (reply.kind !== 'record') {
    // The record is damaged there too, or the host is overloaded: the vnode reports the key again later.
    state.attempts.delete(attempt.id)
    return proceed(state, context)
  }
  if (!attempt.missing.delete(slot) || attempt.isMending) return
  if (reply.siblings.length > 0) attempt.known = merge(attempt.known, decodeSiblings(reply.siblings))
  if (attempt.missing.size > 0) return
  attempt.isMending = true
  writeRepaired(attempt, context)
}

function writeRepaired(attempt: Attempt, context: RepairerContext): void {
  const { id, key, partition, known, properties } = attempt
  const resolved = keptBy(properties.resolver, known)
  const vnode: Ref<VnodeMessage> = refTo(addressOf(context.thread, vnodeNameOf(partition)))
  const siblings = known === emptySiblings ? nothing : encodeSiblings(resolved)
  context.send(
    vnode,
    { kind: 'repair-record', key, siblings, replyTo: context.replyRef<VnodeReply>(id * slots + writeSlot) },
    attemptMs
  )
}

const nothing = new Uint8Array(0)
