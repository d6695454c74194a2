import type { ClusterPlan } from './cluster-plan.ts'
import { peersOf } from './ring-load.ts'
import { nearHosts, type OperationTimes, type ServiceTimes } from './service-times.ts'

export type OperationKind = 'put' | 'get'

/** Cost of one operation, summed over the whole cluster. */
export interface RequestLoad {
  /** Messages between threads, including the client's request and the reply. */
  readonly messages: number
  /** NATS messages that carry them. */
  readonly batches: number
  /** CPU in µs. */
  readonly clientUs: number
  readonly hostsUs: number
  readonly natsUs: number
  /** Bytes that hosts send to each other and to the client, including the overhead of NATS. */
  readonly bytes: number
}

interface MessageCounts {
  readonly toPeers: number
  readonly withClient: number
}

/** Bytes between hosts and client per operation with values of 100 bytes, counted in simulation. See docs/scaling.md. */
const bytesOf100 = { put: 655, get: 342 }
/** Approximate overhead of a NATS message: operation names, subjects and lengths. */
const natsBytes = 90

/**
 * Messages of an operation, if the client knows the ring and asks an owner. That owner's vnode runs in the coordinator's thread,
 * so it needs no messages. The formulas do not depend on the number of hosts.
 *
 *     put   request, reply; `replicate` and `stored` for each other owner                      2 + 2 (N − 1)
 *     get   request, reply; `compare` and `same` for R − 1 owners, with probability q for N − 1   2 + 2 (R − 1) + 2 q (N − R)
 */
export function messagesOf(kind: OperationKind, plan: ClusterPlan): MessageCounts {
  const owners = Math.min(plan.replicas, plan.hosts)
  const reads = Math.min(plan.reads, owners)
  const toPeers = kind === 'put' ? 2 * (owners - 1) : 2 * (reads - 1) + 2 * plan.readRepairChance * (owners - reads)
  return { toPeers, withClient: 2 }
}

/** Additional messages if the client does not know the ring: the probability that a random host must forward the request. */
export function forwardsOf({ hosts, replicas }: Pick<ClusterPlan, 'hosts' | 'replicas'>): number {
  return 1 - Math.min(replicas, hosts) / hosts
}

/** Expected number of destinations that receive at least one of `messages`, if these are distributed at random. */
export function destinationsHit(messages: number, destinations: number): number {
  if (destinations <= 1) return Math.min(1, messages)
  return destinations * (1 - (1 - 1 / destinations) ** messages)
}

/** Messages sent in one turn, given the number of destinations and the mean batch size. Inverts `destinationsHit`. */
export function messagesOfTurn(perBatch: number, destinations: number): number {
  let [low, high] = [perBatch, perBatch * destinations * 4]
  for (let step = 0; step < 60; step++) {
    const middle = (low + high) / 2
    if (middle / destinationsHit(middle, destinations) < perBatch) low = middle
    else high = middle
  }
  return Math.max(1, low)
}

/**
 * Bus messages in one NATS message. The number of messages that a thread sends in one turn grows with the requests in flight. The
 * more hosts they go to, the smaller the batches.
 */
export function messagesPerBatch(measured: OperationTimes, times: ServiceTimes, plan: ClusterPlan, destinations: number): number {
  const turnMeasured = messagesOfTurn(measured.messagesPerBatch, times.measuredHosts - 1)
  const turn = Math.max(1, (turnMeasured * plan.inFlightPerHost) / inFlightMeasured)
  return turn / destinationsHit(turn, Math.max(1, destinations))
}

/** The service times were measured with 256 operations in flight on three hosts. */
const inFlightMeasured = 256 / 3

export function requestLoad(kind: OperationKind, plan: ClusterPlan, times: ServiceTimes): RequestLoad {
  const measured = times[kind]
  const messages = messagesOf(kind, plan)
  const total = messages.toPeers + messages.withClient
  const peers = peersOf(plan)
  const perBatch = messagesPerBatch(measured, times, plan, peers)
  // The client sends one batch per host, and gets replies from as many hosts.
  const clientPerBatch = messagesPerBatch(measured, times, plan, Math.max(plan.hosts - 1, plan.clientsPerHost))
  const batches = messages.toPeers / perBatch + messages.withClient / clientPerBatch
  const routed =
    (messages.toPeers / perBatch) * (1 - nearShare(peers)) + (messages.withClient / clientPerBatch) * (1 - nearShare(plan.hosts))
  const baseline = atMeasurement(kind, plan, times)
  // Costs that do not depend on batches grow with the number of messages, and therefore with N and R.
  const growth = total / baseline.messages
  const part = (whole: number, each: number): number => Math.max(0, whole - each * baseline.batches) * growth + each * batches
  const copies = kind === 'put' ? Math.min(plan.replicas, plan.hosts) : 1
  return {
    messages: total,
    batches,
    clientUs: part(measured.client, times.batch.client),
    hostsUs: part(measured.hosts, times.batch.hosts),
    natsUs: part(measured.nats, times.batch.nats) + times.route * routed,
    bytes: bytesOf100[kind] * growth + (plan.valueBytes - 100) * copies + natsBytes * batches
  }
}

/** Messages and batches per operation in the cluster that was measured. */
function atMeasurement(kind: OperationKind, plan: ClusterPlan, times: ServiceTimes): { messages: number; batches: number } {
  const measuredPlan = { ...plan, hosts: times.measuredHosts, replicas: 3, reads: 2, writes: 2 }
  const { toPeers, withClient } = messagesOf(kind, measuredPlan)
  return { messages: toPeers + withClient, batches: (toPeers + withClient) / times[kind].messagesPerBatch }
}

/** Share of messages to this many hosts that need no route, since the sender is connected to the receiver's nats-server. */
export function nearShare(hosts: number): number {
  return Math.min(1, nearHosts / Math.max(1, hosts))
}
