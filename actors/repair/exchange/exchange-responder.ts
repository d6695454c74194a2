import { hostOf, type Ref, refTo } from '../../../bus/bus.ts'
import { fault, type Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { arrivalOf } from '../../../model/moves/ring-change.ts'
import { digestOfRoots, encodeRoots } from '../../../model/repair/root-list.ts'
import { decodeWords, encodeWords } from '../../../model/repair/tree-codec.ts'
import { wireOfAll, wireOfWindows } from '../../../model/wire-version.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { followRing, type RenewRing } from '../../membership/ring-keeper-protocol.ts'
import { type BucketTable, keyClassesOf } from '../../ring/bucket-table.ts'
import { classesHash } from '../../ring/key-classes.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { hostNamed, hostsOfAll, type HostView, type RingView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { type Steps, Task, Waiter, type Wake } from '../waiter.ts'
import type { ExchangeMessage, ExchangeReply, RecordsOf } from './exchange-protocol.ts'
import { compareAsks, fetchAsks, mergeAsks, mergedOf, recordsOf, richerOf, sizeOfMessage } from './exchange-records.ts'
import { gainedShares, rootAsks, rootsOf, sharesAcross, sharesOf, sharesWithin } from './exchange-shares.ts'
import { neededBeside, underSendersFloor } from './lost-records.ts'
import { askVnodes, type VnodeReplies, type VnodeRequest } from './vnode-requests.ts'

type ResponderMessage = ExchangeMessage | RingNews | VnodeReply | Wake | RenewRing
type ResponderContext = Context<ResponderMessage, SystemResources>
type Asked<K extends ExchangeMessage['kind']> = Extract<ExchangeMessage, { kind: K }>

interface ResponderState {
  view: RingView | undefined
  table: BucketTable
  readonly waiter: Waiter<VnodeReply>
  /** Number of requests that wait for vnodes. */
  serving: number
  readonly bytesIn: Counter
  readonly bytesOut: Counter
}

/** A large tree takes time to build. Trees that are not ready by then are left to the next exchange. */
const treeTerms = { inFlightMax: 64, timeoutMs: 20_000 }
const recordsMs = 5_000
const writesAtOnce = 64
/** Limits on the busy keys that a host names: of one tree, and in one reply. The leader sends those of both hosts back. */
const busyKeysMax = 512
const busyBytesMax = limits.exchangeBatchBytes / 2
const otherClasses = fault('unavailable', 'the n of a bucket has changed: retry in a few seconds')

/** Serves exchanges from the vnodes of this host, whichever host leads them. Keeps no state between requests. */
export const exchangeResponder: Behaviour<ResponderState, ResponderMessage, undefined, SystemResources> = {
  kind: 'exchange-responder',

  start(_, context) {
    followRing(context, undefined)
    const help = 'Bytes of exchanges between hosts'
    return {
      view: undefined,
      table: {},
      waiter: new Waiter(context),
      serving: 0,
      bytesIn: context.metrics.counter('exchange_bytes_total', help, { direction: 'in' }),
      bytesOut: context.metrics.counter('exchange_bytes_total', help, { direction: 'out' })
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'ring':
        state.view = message.view
        state.table = message.table
        return
      case 'renew-ring':
        return followRing(context, state.view)
      case 'compare-roots':
      case 'read-nodes':
      case 'list-nodes':
      case 'fetch-records':
      case 'fetch-records-page':
      case 'push-records':
      case 'fill-windows':
      case 'watch-nodes':
      case 'leave-out-keys':
      case 'close-windows':
        return serve(state, message, context)
      default:
        state.waiter.receive(message)
    }
  },

  undelivered: (state, reason) => state.waiter.undelivered(reason),

  summary: state => ({ epoch: state.view?.epoch ?? null, serving: state.serving })
}

function serve(state: ResponderState, message: ExchangeMessage, context: ResponderContext): void {
  const isRemote = hostOf(message.replyTo.address) !== context.host
  if (isRemote) state.bytesIn.add(sizeOfMessage(message))
  const reply = (sent: ExchangeReply) => {
    if (isRemote) state.bytesOut.add(sizeOfMessage(sent))
    context.send(message.replyTo, sent)
  }
  const refuse = (why: Fault) => reply({ kind: 'exchange-refused', fault: why })
  if (state.serving >= limits.exchangesServedMax)
    return refuse(
      fault('overloaded', 'this host is serving too many exchanges: try again later', { limit: limits.exchangesServedMax })
    )
  const self = hostNamed(state.view, context.host)
  if (state.view === undefined || self === undefined)
    return refuse(fault('unavailable', 'this host does not know the ring yet: try again later'))
  const serving: Serving = { task: new Task(state.waiter), state, view: state.view, self, context }
  function* steps(): Steps {
    reply(yield* answer(message, serving))
  }
  state.serving++
  serving.task.run(steps(), () => state.serving--)
}

/** What the answer to one request works with. */
interface Serving {
  readonly task: Task<VnodeReply>
  /** Its ring and its table may change between two steps. */
  readonly state: ResponderState
  /** The ring when the request came. */
  readonly view: RingView
  readonly self: HostView
  readonly context: ResponderContext
}

function answer(message: ExchangeMessage, serving: Serving): Steps<ExchangeReply> {
  switch (message.kind) {
    case 'compare-roots':
      return compareRoots(message, serving)
    case 'fetch-records':
      return fetchRecords(message, serving)
    case 'fetch-records-page':
      return fetchPage(message, serving)
    case 'push-records':
      return pushRecords(message, serving)
    default:
      return serveTrees(message, serving)
  }
}

function* compareRoots(
  { epoch, arrival, classes: theirs, host, digest, partitions }: Asked<'compare-roots'>,
  { task, state, view, self }: Serving
): Steps<ExchangeReply> {
  const classes = keyClassesOf(state.table, view.replicas)
  const peer = hostsOfAll(view).find(candidate => candidate.name === host)
  const isAcross = peer !== undefined && peer.dc !== self.dc
  if (peer === undefined || (!isAcross && view.epoch !== epoch) || classesHash(classes) !== theirs) {
    const detail = `${host} has a different ring (${epoch}, but ${view.epoch} here) or different bucket properties: retry in a few seconds`
    return { kind: 'exchange-refused', fault: fault('unavailable', detail) }
  }
  if (arrival !== undefined && arrival !== arrivalOf(view.epoch, view.moving)) {
    const detail = `${host} is taking over partitions for a different ring (${arrival}): retry in a few seconds`
    return { kind: 'exchange-refused', fault: fault('unavailable', detail) }
  }
  const requested = partitions === undefined ? undefined : decodeWords(partitions)
  const all = isAcross
    ? sharesAcross(view, classes, self, requested ?? [])
    : arrival === undefined
      ? sharesOf(view, classes, self, peer)
      : gainedShares(view, classes, peer, self)
  const shares = requested === undefined ? all : sharesWithin(all, requested)
  const replies = yield* askVnodes(task, rootAsks(self, shares, classes), treeTerms)
  // A leader that knows nothing of doubts must not take such a tree for compared.
  const roots = rootsOf(shares, replies, classes).filter(
    ({ isDoubted }) => !isDoubted || wireOfAll([self, peer]) >= wireOfWindows
  )
  const doubted = roots.flatMap(({ partition, isDoubted }) => (isDoubted ? partition : []))
  const doubts = doubted.length > 0 && { doubted: encodeWords(doubted) }
  if (digestOfRoots(roots) === digest) return { kind: 'roots-same', ...doubts }
  return { kind: 'roots-differ', roots: encodeRoots(roots), ...doubts }
}

/** Passes each part of a request on to its vnode. Trees that do not answer are left out of the reply. */
function* serveTrees(
  message: Asked<'read-nodes' | 'list-nodes' | 'fill-windows' | 'watch-nodes' | 'leave-out-keys' | 'close-windows'>,
  { task, state, view, self, context }: Serving
): Steps<ExchangeReply> {
  function* askEach<A extends readonly [partition: number, ...unknown[]]>(
    asks: readonly A[],
    messageOf: (ask: A, replyTo: Ref<VnodeReply>) => VnodeMessage,
    replyOf = (replies: VnodeReplies): ExchangeReply => ({ kind: 'nodes-read', answers: replies.flatMap(answerOf) })
  ): Steps<ExchangeReply> {
    const requests = asks.map(
      (ask): VnodeRequest => ({ host: self, partition: ask[0], message: replyTo => messageOf(ask, replyTo) })
    )
    return replyOf(yield* askVnodes(task, requests, treeTerms))
  }
  const { kind, window, asks } = message
  switch (kind) {
    case 'read-nodes':
      return yield* askEach(asks, ([, n, nodes, last], replyTo) => ({
        kind: 'nodes',
        window,
        n,
        nodes: decodeWords(nodes),
        last,
        replyTo
      }))
    case 'list-nodes': {
      const terms = { kind: 'list', window, recent: message.recent } as const
      return yield* askEach(asks, ([, n, nodes, last], replyTo) => ({ n, nodes: decodeWords(nodes), last, replyTo, ...terms }))
    }
    case 'fill-windows': {
      const classes = keyClassesOf(state.table, view.replicas)
      if (classesHash(classes) !== message.classes) return { kind: 'exchange-refused', fault: otherClasses }
      return yield* askEach(
        asks,
        ([, n, after], replyTo) => ({ kind: 'fill-window', window, n, classes, after, replyTo }),
        replies => ({ kind: 'windows-filled', answers: replies.flatMap(filledOf) })
      )
    }
    case 'watch-nodes':
      return yield* askEach(
        asks,
        ([, n, nodes], replyTo) => ({ kind: 'watch-writes', window, n, nodes: decodeWords(nodes), replyTo }),
        replies => ({
          kind: 'nodes-watched',
          answers: replies.flatMap((each, at) =>
            each?.kind === 'changed' ? [[asks[at]![0], asks[at]![1], busiestOf(each.keys, asks.length)] as const] : []
          )
        })
      )
    case 'leave-out-keys':
      return yield* askEach(asks, ([, n, keys], replyTo) => ({ kind: 'leave-out', window, n, keys, replyTo }))
    default:
      for (const [partition, n] of asks)
        context.send(refTo<VnodeMessage>(vnodeAddressOf(self, partition)), { kind: 'close-window', window, n })
      return { kind: 'windows-closed' }
  }
}

/** A tree's share of a reply. The keys that were written first are most likely busy, and the others merely stay in the comparison. */
function busiestOf(written: readonly Key[], trees: number): readonly Key[] {
  let bytes = 0
  return written.slice(0, busyKeysMax).filter((key, at) => (bytes += sizeOfMessage(key)) <= busyBytesMax / trees || at === 0)
}

function filledOf(reply: VnodeReply | undefined): Extract<ExchangeReply, { kind: 'windows-filled' }>['answers'] {
  if (reply?.kind !== 'window-filled') return []
  const { partition, n, keys, reached } = reply
  return [reached === undefined ? [partition, n, keys] : [partition, n, keys, reached]]
}

function answerOf(reply: VnodeReply | undefined): [number, number, Uint8Array][] {
  if (reply?.kind === 'nodes') return [[reply.partition, reply.n, reply.children]]
  return reply?.kind === 'listed' ? [[reply.partition, reply.n, reply.entries]] : []
}

function* fetchRecords({ asks, window }: Asked<'fetch-records'>, { task, self }: Serving): Steps<ExchangeReply> {
  const replies = yield* askVnodes(task, ...fetchAsks(self, asks, window, recordsMs))
  const taken = replies.map(reply => (reply?.kind === 'fetched' ? reply.taken : 0))
  return { kind: 'records', records: replies.flatMap(recordsOf), taken, next: undefined }
}

function* fetchPage(
  { partition, n, after }: Asked<'fetch-records-page'>,
  { task, state, view, self }: Serving
): Steps<ExchangeReply> {
  const classes = keyClassesOf(state.table, view.replicas)
  const ask: VnodeRequest = { host: self, partition, message: replyTo => ({ kind: 'fetch-page', n, classes, after, replyTo }) }
  const [reply] = yield* askVnodes(task, [ask], { inFlightMax: 1, timeoutMs: recordsMs })
  if (reply?.kind === 'fetched') return { kind: 'records', records: recordsOf(reply), taken: [], next: reply.next }
  const detail = `the vnode of partition ${partition} did not answer: try again later`
  return { kind: 'exchange-refused', fault: fault('unavailable', detail) }
}

function* pushRecords(
  { records, asksBack, isAcross }: Asked<'push-records'>,
  { task, state, view, self, context }: Serving
): Steps<ExchangeReply> {
  const terms = { inFlightMax: writesAtOnce, timeoutMs: recordsMs }
  const asksOf = (host: HostView, some: readonly RecordsOf[]) => mergeAsks(host, some, state.table, context.resources)
  const merged = mergedOf(records, yield* askVnodes(task, asksOf(self, records), terms))
  if (isAcross === true) {
    const needs = yield* neededBeside(task, view, self, underSendersFloor(records, merged.obsolete), terms)
    // A failure needs no report, since the next exchange finds the same difference.
    yield* askVnodes(
      task,
      needs.flatMap(({ host, lost }) => asksOf(host, [lost])),
      terms
    )
  }
  if (asksBack !== true) return { kind: 'records-pushed', ...merged }
  const compared = yield* askVnodes(task, compareAsks(self, records), terms)
  return { kind: 'records-pushed', ...merged, richer: richerOf(records, compared) }
}
