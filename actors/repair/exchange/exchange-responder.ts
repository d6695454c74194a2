import { fault, type Fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import { arrivalOf } from '../../../model/moves/ring-change.ts'
import { digestOfRoots, encodeRoots } from '../../../model/repair/root-list.ts'
import { decodeWords } from '../../../model/repair/tree-codec.ts'
import type { Behaviour, Context } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { followRing, type RenewRing } from '../../membership/ring-keeper-protocol.ts'
import { type BucketTable, keyClassesOf } from '../../ring/bucket-table.ts'
import { classesHash } from '../../ring/key-classes.ts'
import type { RingNews } from '../../ring/ring-news.ts'
import { hostNamed, hostsOfAll, type HostView, type RingView } from '../../ring/ring-view.ts'
import type { SystemResources } from '../../ring/system-resources.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  vnodeRequestCorrelations,
  type VnodeRequestTimeout,
  type VnodeRequest,
  VnodeRequests
} from '../../vnode/vnode-requests.ts'
import type { ExchangeMessage, ExchangeReply } from './exchange-protocol.ts'
import { compareAsks, fetchAsks, mergeAsks, mergedOf, recordsOf, richerOf, sizeOfMessage } from './exchange-records.ts'
import { gainedShares, rootAsks, rootsOf, sharesAcross, sharesOf, sharesWithin } from './exchange-shares.ts'

type ResponderMessage = ExchangeMessage | RingNews | VnodeReply | VnodeRequestTimeout | RenewRing
type ResponderContext = Context<ResponderMessage, SystemResources>
type Asked<K extends ExchangeMessage['kind']> = Extract<ExchangeMessage, { kind: K }>

interface ResponderState {
  view: RingView | undefined
  table: BucketTable
  readonly vnodes: VnodeRequests<ResponderMessage, SystemResources>
  readonly bytesIn: Counter
  readonly bytesOut: Counter
}

/** A large tree takes time to build. Trees that are not ready by then are left to the next exchange. */
const treeMs = 20_000
const recordsMs = 5_000
const asksAtOnce = 64
const writesAtOnce = 64

/** Serves exchanges that other hosts lead, from the vnodes of this host. Keeps no state between requests. */
export const exchangeResponder: Behaviour<ResponderState, ResponderMessage, undefined, SystemResources> = {
  kind: 'exchange-responder',

  start(_, context) {
    followRing(context, undefined)
    const help = 'Bytes of exchanges between hosts'
    return {
      view: undefined,
      table: {},
      vnodes: new VnodeRequests(),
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
      case 'vnode-request-timeout':
        return state.vnodes.timedOut(message)
      case 'compare-roots':
      case 'read-nodes':
      case 'list-nodes':
      case 'fetch-records':
      case 'fetch-records-page':
      case 'push-records':
        return serve(state, message, context)
      default:
        state.vnodes.replied(context.correlation, message, context)
    }
  },

  undelivered(state, _reason, context) {
    if (context.correlation >= vnodeRequestCorrelations) state.vnodes.replied(context.correlation, undefined, context)
  },

  summary: state => ({ epoch: state.view?.epoch ?? null, serving: state.vnodes.rounds })
}

function serve(state: ResponderState, message: ExchangeMessage, context: ResponderContext): void {
  state.bytesIn.add(sizeOfMessage(message))
  const reply = (answer: ExchangeReply) => {
    state.bytesOut.add(sizeOfMessage(answer))
    context.send(message.replyTo, answer)
  }
  const refuse = (why: Fault) => reply({ kind: 'exchange-refused', fault: why })
  if (state.vnodes.rounds >= limits.exchangesServedMax)
    return refuse(
      fault('overloaded', 'this host is serving too many exchanges: try again later', { limit: limits.exchangesServedMax })
    )
  const self = hostNamed(state.view, context.host)
  if (state.view === undefined || self === undefined)
    return refuse(fault('unavailable', 'this host does not know the ring yet: try again later'))
  switch (message.kind) {
    case 'compare-roots':
      return compareRoots(state, state.view, self, message, reply, context)
    case 'read-nodes':
      return readNodes(state, self, 'nodes', message, reply, context)
    case 'list-nodes':
      return readNodes(state, self, 'list', message, reply, context)
    case 'fetch-records':
      return fetchRecords(state, self, message, reply, context)
    case 'fetch-records-page':
      return fetchPage(state, state.view, self, message, reply, context)
    case 'push-records':
      return pushRecords(state, self, message, reply, context)
  }
}

type Reply = (answer: ExchangeReply) => void

function compareRoots(
  state: ResponderState,
  view: RingView,
  self: HostView,
  { epoch, arrival, classes: theirs, host, digest, partitions }: Asked<'compare-roots'>,
  reply: Reply,
  context: ResponderContext
): void {
  const classes = keyClassesOf(state.table, view.replicas)
  const peer = hostsOfAll(view).find(candidate => candidate.name === host)
  const isAcross = peer !== undefined && peer.dc !== self.dc
  if (peer === undefined || (!isAcross && view.epoch !== epoch) || classesHash(classes) !== theirs) {
    const detail = `${host} has another ring (${epoch}, here ${view.epoch}) or other bucket properties: try again when gossip has spread`
    return reply({ kind: 'exchange-refused', fault: fault('unavailable', detail) })
  }
  if (arrival !== undefined && arrival !== arrivalOf(view.epoch, view.moving)) {
    const detail = `${host} takes partitions over for another ring (${arrival}): try again when gossip has spread`
    return reply({ kind: 'exchange-refused', fault: fault('unavailable', detail) })
  }
  const requested = partitions === undefined ? undefined : decodeWords(partitions)
  const all = isAcross
    ? sharesAcross(view, classes, self, requested ?? [])
    : arrival === undefined
      ? sharesOf(view, classes, self, peer)
      : gainedShares(view, classes, peer, self)
  const shares = requested === undefined ? all : sharesWithin(all, requested)
  state.vnodes.ask(rootAsks(self, shares, classes), { inFlightMax: asksAtOnce, timeoutMs: treeMs }, context, replies => {
    const roots = rootsOf(shares, replies, classes)
    if (digestOfRoots(roots) === digest) reply({ kind: 'roots-same' })
    else reply({ kind: 'roots-differ', roots: encodeRoots(roots) })
  })
}

function readNodes(
  state: ResponderState,
  self: HostView,
  kind: 'nodes' | 'list',
  { asks, recent }: Pick<Asked<'list-nodes'>, 'asks' | 'recent'>,
  reply: Reply,
  context: ResponderContext
): void {
  const questions = asks.map(
    ([partition, n, nodes]): VnodeRequest => ({
      host: self,
      partition,
      message: replyTo => ({ kind, n, nodes: decodeWords(nodes), recent, replyTo })
    })
  )
  state.vnodes.ask(questions, { inFlightMax: asksAtOnce, timeoutMs: treeMs }, context, replies =>
    reply({ kind: 'nodes-read', answers: replies.flatMap(answerOf) })
  )
}

function answerOf(reply: VnodeReply | undefined): [number, number, Uint8Array][] {
  if (reply?.kind === 'nodes') return [[reply.partition, reply.n, reply.children]]
  return reply?.kind === 'listed' ? [[reply.partition, reply.n, reply.entries]] : []
}

function fetchRecords(
  state: ResponderState,
  self: HostView,
  { asks }: Asked<'fetch-records'>,
  reply: Reply,
  context: ResponderContext
): void {
  const wanted = asks.map(([partition, n, hashes]) => ({ share: { partition, n }, numbers: decodeWords(hashes) }))
  state.vnodes.ask(...fetchAsks(self, wanted, recordsMs), context, replies =>
    reply({
      kind: 'records',
      records: replies.flatMap(recordsOf),
      taken: replies.map(answer => (answer?.kind === 'fetched' ? answer.taken : 0)),
      next: undefined
    })
  )
}

function fetchPage(
  state: ResponderState,
  view: RingView,
  self: HostView,
  { partition, n, after }: Asked<'fetch-records-page'>,
  reply: Reply,
  context: ResponderContext
): void {
  const classes = keyClassesOf(state.table, view.replicas)
  const ask: VnodeRequest = {
    host: self,
    partition,
    message: replyTo => ({ kind: 'fetch-page', n, classes, after, replyTo })
  }
  state.vnodes.ask([ask], { inFlightMax: 1, timeoutMs: recordsMs }, context, ([answer]) => {
    if (answer?.kind === 'fetched') reply({ kind: 'records', records: recordsOf(answer), taken: [], next: answer.next })
    else
      reply({
        kind: 'exchange-refused',
        fault: fault('unavailable', `the vnode of partition ${partition} did not answer: try again later`)
      })
  })
}

function pushRecords(
  state: ResponderState,
  self: HostView,
  { records, asksBack }: Asked<'push-records'>,
  reply: Reply,
  context: ResponderContext
): void {
  const asks = mergeAsks(self, records, state.table, context.resources)
  const terms = { inFlightMax: writesAtOnce, timeoutMs: recordsMs }
  state.vnodes.ask(asks, terms, context, replies => {
    const merged = mergedOf(records, replies)
    if (asksBack !== true) return reply({ kind: 'records-pushed', ...merged })
    state.vnodes.ask(compareAsks(self, records), terms, context, compared =>
      reply({ kind: 'records-pushed', ...merged, richer: richerOf(records, compared) })
    )
  })
}
