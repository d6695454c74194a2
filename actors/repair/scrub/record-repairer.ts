import { refTo, addressOf, type Ref } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { hintsEnd, hintsStart, keyOfHint, targetOfHint } from '../../../model/repair/hint.ts'
import { bucketOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { emptySiblings, keptBy, mergeBy } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import { type BucketTable, defaultsIn, propertiesOf } from '../../ring/bucket-table.ts'
import type { RepairWanted } from './record-repairer-protocol.ts'
import { ringLeaseMs, subscribeToRing } from '../../membership/ring-keeper-protocol.ts'
import { isOutdated, type RingNews } from '../../ring/ring-news.ts'
import { type HostView, isReachable, ownersOf, type RingView, vnodeAddressOf, vnodeNameOf } from '../../ring/ring-view.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { HostRequests, type Steps } from '../steps.ts'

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
  /** Its name in `wanted`. */
  readonly name: string
  readonly requests: HostRequests
  readonly steps: Steps
}

interface RepairerState {
  view: RingView | undefined
  table: BucketTable
  isSubscribed: boolean
  nextAttempt: number
  nextCorrelation: number
  /** Keys to repair, by partition and key, in order of arrival. */
  readonly wanted: Map<string, RepairWanted>
  readonly attempts: Map<number, Attempt>
}

const attemptsMax = 8
const attemptMs = 5_000
const nothing = new Uint8Array(0)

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
    return {
      view: undefined,
      table: {},
      isSubscribed: false,
      nextAttempt: 1,
      nextCorrelation: 1,
      wanted: new Map(),
      attempts: new Map()
    }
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
        return end(state, message.attempt, context)
      default:
        return replied(state, message, context)
    }
  },

  undelivered: (state, _reason, context) => replied(state, undefined, context),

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
  const open = new Set([...state.attempts.values()].map(({ name }) => name))
  for (const [name, wanted] of state.wanted) {
    if (state.attempts.size >= attemptsMax) return
    if (open.has(name)) continue
    state.wanted.delete(name)
    begin(state, view, name, wanted, context)
  }
}

function begin(state: RepairerState, view: RingView, name: string, wanted: RepairWanted, context: RepairerContext): void {
  const requests = new HostRequests(() => context.replyRef(state.nextCorrelation++))
  const steps = stepsOfRepair(wanted, view, state.table, requests, context)
  if (steps.next().done === true) return
  const id = state.nextAttempt++
  state.attempts.set(id, { id, name, requests, steps })
  context.after(attemptMs, { kind: 'over', attempt: id })
}

function* stepsOfRepair(
  { partition, key }: RepairWanted,
  view: RingView,
  table: BucketTable,
  requests: HostRequests,
  context: RepairerContext
): Steps {
  const isHint = key > hintsStart && key < hintsEnd
  const about = isHint ? keyOfHint(key) : key
  const properties = propertiesOf(table, bucketOf(about), defaultsIn(view.replicas, context.resources.settings.defaults))
  const owners = ownersOf(view, partition, properties.n)
  const target = isHint ? targetOfHint(key) : undefined
  const others = owners.filter(host => host.name !== context.host && host.uid !== target)
  // Try again later if an owner is away: it may be the only one that knows the key. A ring without owners is not ready yet.
  if (owners.length === 0 || !others.every(isReachable)) return
  const read = (host: HostView, replyTo: Ref<VnodeReply>): void =>
    context.send(refTo<VnodeMessage>(vnodeAddressOf(host, partition)), { kind: 'read', key: about, replyTo }, attemptMs)
  // If there is no other copy, the record is dropped. That makes the key writable again, and joining hosts need not wait for a
  // record that cannot be copied.
  const replies = others.length === 0 ? [] : yield* requests.askEach(others, read)
  const siblings = mergedRecordOf(replies, properties)
  const vnode = refTo<VnodeMessage>(addressOf(context.thread, vnodeNameOf(partition)))
  yield* requests.askEach([{ name: context.host }], (_, replyTo) =>
    context.send(vnode, { kind: 'repair-record', key, siblings, replyTo }, attemptMs)
  )
}

function mergedRecordOf(replies: readonly VnodeReply[], { resolver }: BucketProperties): Uint8Array {
  let known = emptySiblings
  for (const reply of replies)
    if (reply.kind === 'record' && reply.siblings.length > 0) known = mergeBy(resolver, known, decodeSiblings(reply.siblings))
  return known === emptySiblings ? nothing : encodeSiblings(keptBy(resolver, known))
}

/** @param reply undefined if the request was not delivered */
function replied(state: RepairerState, reply: VnodeReply | undefined, context: RepairerContext): void {
  const attempt = [...state.attempts.values()].find(({ requests }) => requests.has(context.correlation))
  if (attempt === undefined) return
  // Either the vnode has answered the repair, or another owner cannot read the record. If the key is still damaged, the vnode
  // reports it again later.
  if (reply?.kind !== 'record') return end(state, attempt.id, context)
  const request = attempt.requests.awaited(context.correlation)
  if (request === undefined) return
  request.reply = reply
  attempt.steps.next()
}

function end(state: RepairerState, attempt: number, context: RepairerContext): void {
  state.attempts.delete(attempt)
  proceed(state, context)
}
