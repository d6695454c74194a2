import { addressOf, refTo } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { type FloorAnswer, withoutPurged, withoutPurgedDeletes } from '../../../model/deletes/floor.ts'
import { isHintKey, keyOfHint, targetOfHint } from '../../../model/repair/hint.ts'
import { bucketOf, keyBytesOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { emptySiblings, keptBy, mergeBy, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { type BucketTable, defaultsIn, propertiesOf } from '../../ring/bucket-table.ts'
import type { RepairWanted } from './record-repairer-protocol.ts'
import { ringLeaseMs, subscribeToRing } from '../../membership/ring-keeper-protocol.ts'
import { isLost } from '../../ring/gained-partitions.ts'
import { isOutdated, type RingNews } from '../../ring/ring-news.ts'
import { type HostView, isReachable, ownersOf, type RingView, vnodeAddressOf, vnodeNameOf } from '../../ring/ring-view.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import { futureDigest, type VnodeMessage, type VnodeReply } from '../../vnode/vnode-protocol.ts'
import { type Request, type Steps, Task, Waiter, type Wake } from '../waiter.ts'

type RepairerMessage = RepairWanted | VnodeReply | RingNews | { readonly kind: 'renew' } | Wake
type Question = Request<VnodeMessage, VnodeReply>
type RepairerContext = Context<RepairerMessage, StoreResources>

/** The repair of one key. If it is abandoned, the vnode reports the key again later. */
type Attempt = Task<VnodeReply, 'no record'>

interface RepairerState {
  view: RingView | undefined
  table: BucketTable
  isSubscribed: boolean
  readonly waiter: Waiter<VnodeReply>
  /** Keys to repair, by partition and key, in order of arrival. */
  readonly wanted: Map<string, RepairWanted>
  /** The names of the keys that are being repaired. */
  readonly attempts: Set<string>
}

const attemptsMax = 8
const attemptMs = 5_000
const nothing = new Uint8Array(0)

/**
 * Repairs damaged records. It asks all other owners for the key, merges their replies, and sends the result to the vnode. There
 * is one repairer per data thread. A quorum would not be enough: this replica may have completed the quorum of a write together
 * with any one of the others. If no other host has a copy, the damaged record is lost. If an owner is away, the repair is skipped,
 * and the vnode reports the key again later. Copies that are damaged too, or whose hosts have been given up, are left out.
 * @see docs/decisions/0008-corrupt-records.md
 */
export const recordRepairer: Behaviour<RepairerState, RepairerMessage, undefined, StoreResources> = {
  kind: 'record-repairer',

  start(_, context) {
    // Monitoring can only see the first increase of a counter that it has already seen at zero.
    uncertainRepairsIn(context)
    return {
      view: undefined,
      table: {},
      isSubscribed: false,
      waiter: new Waiter(context),
      wanted: new Map(),
      attempts: new Set()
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
      default:
        state.waiter.receive(message)
        return proceed(state, context)
    }
  },

  undelivered(state, reason, context) {
    state.waiter.undelivered(reason)
    proceed(state, context)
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
  for (const [name, wanted] of state.wanted) {
    if (state.attempts.size >= attemptsMax) return
    if (state.attempts.has(name)) continue
    state.wanted.delete(name)
    state.attempts.add(name)
    const task: Attempt = new Task(state.waiter)
    task.run(stepsOfRepair(wanted, view, state.table, task, context), () => state.attempts.delete(name))
  }
}

function* stepsOfRepair(
  { partition, key }: RepairWanted,
  view: RingView,
  table: BucketTable,
  task: Attempt,
  context: RepairerContext
): Steps {
  const isHint = isHintKey(key)
  const about = isHint ? keyOfHint(key) : key
  const properties = propertiesOf(table, bucketOf(about), defaultsIn(view.replicas, context.resources.settings.defaults))
  const owners = ownersOf(view, partition, properties.n)
  const target = isHint ? targetOfHint(key) : undefined
  const isOther = (host: HostView): boolean => host.name !== context.host && host.uid !== target
  const others = owners.filter(isOther)
  // If the bucket's n was lowered to 1, the former owners may not have handed over their copies yet.
  const former = others.length === 0 && !isHint ? ownersOf(view, partition, limits.replicasMax).filter(isOther) : []
  // The ring change that replaces or removes an owner waits for this repair, so the repair cannot wait for that owner. Its
  // successor may have been started with an old copy of its directory, and still have the record.
  const staying = others.filter(host => !isLost(host))
  const successors = view.hosts.filter(
    host => host.name !== context.host && [...others, ...former].some(old => old.successor === host.uid)
  )
  const outsiders = [...successors, ...former.filter(host => !isLost(host))]
  // Try again later if one of them is away: it may be the only one that knows the key. A ring without owners is not ready yet.
  if (owners.length === 0 || ![...staying, ...outsiders].every(isReachable)) return
  const endMs = context.now() + attemptMs
  const timing = { budgetMs: attemptMs, withinMs: attemptMs }
  const ask = (host: HostView, message: Question['message']): Question => ({
    to: refTo(vnodeAddressOf(host, partition)),
    message,
    onReply: reply =>
      reply.kind === 'record' || reply.kind === 'inspected' || isDamaged(reply) ? undefined : task.abandon('no record'),
    onSilence: () => task.abandon('no record')
  })
  // A read also returns hints. They contain only the writes that an owner has missed, so taking one for a copy would hide a loss.
  const inspections = outsiders.map(host => ask(host, replyTo => ({ kind: 'inspect', key: about, replyTo })))
  const inspected = yield* task.askEach(inspections, timing)
  const holders = outsiders.filter((_, index) => hasRecord(inspected[index]))
  const reads = [
    ...staying.map(host => ask(host, replyTo => ({ kind: 'read', key: about, replyTo }))),
    ...holders.map(host => ask(host, replyTo => ({ kind: 'compare', key: about, digest: futureDigest, replyTo })))
  ]
  const replies = yield* task.askEach(reads, timing)
  const intact = answersIn(replies.slice(0, staying.length))
  // Only an intact owner can tell which values of an old copy were purged since. Without one, the old copy is still used: its
  // host cannot finish rejoining until this record has accepted it.
  const old = answersIn(replies.slice(staying.length))
  const unpurged = old.map(answer => withoutPurged(answer.siblings, [...intact, answer]))
  const siblings = mergedRecordOf(intact, unpurged, properties)
  // If there is no other copy, the record is dropped. That makes the key writable again, and joining hosts need not wait for a
  // record that cannot be copied. But another owner's damaged copy may become readable again, and be all that is left of the key.
  if (siblings.length === 0 && intact.length < staying.length) return
  const to = refTo<VnodeMessage>(addressOf(context.thread, vnodeNameOf(partition)))
  const isUncertain = siblings.length > 0 && (intact.length < others.length || intact.length === 0)
  const onReply = ({ kind }: VnodeReply): void => {
    if (kind !== 'stored' || !isUncertain) return
    uncertainRepairsIn(context).add()
    context.log.warn(
      { partition, key: keyBytesOf(key).toString('base64url') },
      'repaired a damaged record from copies that may be out of date: its latest write may be missing'
    )
  }
  task.ask<VnodeMessage>(
    { to, message: replyTo => ({ kind: 'repair-record', key, siblings, replyTo }), onReply },
    { budgetMs: attemptMs }
  )
  yield* task.replies(Math.max(0, endMs - context.now()))
}

function uncertainRepairsIn({ metrics }: RepairerContext): Counter {
  return metrics.counter('uncertain_repairs_total', 'Damaged records repaired from copies that may have missed the latest write')
}

/** That owner is waiting for a repair too, so its copy will not become readable before this one. */
function isDamaged(reply: VnodeReply | undefined): boolean {
  return reply?.kind === 'failed' && reply.fault.code === 'corrupt_record'
}

function hasRecord(reply: VnodeReply | undefined): boolean {
  return reply?.kind === 'inspected' && reply.found
}

function answersIn(replies: readonly (VnodeReply | undefined)[]): FloorAnswer[] {
  return replies
    .filter(reply => !isDamaged(reply))
    .map(reply => {
      assert(reply?.kind === 'record', 'a damaged record is replaced or dropped only once all other owners have answered')
      return { siblings: decodeSiblingsOrEmpty(reply.siblings), floor: reply.floor }
    })
}

function mergedRecordOf(
  answers: readonly FloorAnswer[],
  further: readonly Siblings[],
  { resolver }: BucketProperties
): Uint8Array {
  const records = [...answers.map(({ siblings }) => siblings), ...further.filter(({ versions }) => versions.length > 0)]
  const known = records.reduce((all, siblings) => mergeBy(resolver, all, siblings), emptySiblings)
  return known === emptySiblings ? nothing : encodeSiblings(withoutPurgedDeletes(keptBy(resolver, known), answers))
}
