/** Plain NATS at any host, plain NATS at the data thread that owns the key, the TypeScript client, and HTTP. */
export const callers = ['nats', 'owner', 'client', 'http'] as const
export type Caller = (typeof callers)[number]

/**
 * CPU of all hosts, relative to a plain NATS request among three hosts with one data thread each. These are the highest costs that
 * bench/scale.ts has measured on slow cores: see docs/decisions/0065-capacity-model.md.
 */
export const measuredCosts = Object.freeze({
  /** Forwarding a request to the thread that owns its key. */
  hop: 1.0,
  /** A request without that hop. */
  base: Object.freeze<Record<Caller, number>>({ nats: 1, owner: 1.3, client: 1.3, http: 2 }),
  /** The share of an HTTP request's CPU that falls to the api thread. */
  httpThreadShare: 0.45
})

/** What decides the way of a request. */
export interface Routing {
  readonly caller: Caller
  readonly hosts: number
  /** Data threads of a host. */
  readonly threads: number
  readonly n: number
}

export function asksOwners(caller: Caller): boolean {
  return caller === 'owner' || caller === 'client'
}

/** The share of the requests that arrive at a host which does not own their key. */
export function foreignShare({ caller, hosts, n }: Routing): number {
  return asksOwners(caller) ? 0 : Math.max(0, 1 - n / hosts)
}

/** The share of the requests that arrive at a thread which does not own their key. One hop takes them to one that does. */
export function forwardedShare(routing: Routing): number {
  if (asksOwners(routing.caller)) return 0
  // The api thread owns no key. A nats-server picks any data thread of its host.
  return routing.caller === 'http' ? 1 : 1 - (1 - foreignShare(routing)) / routing.threads
}

/**
 * CPU of a request, in the unit of `measuredCosts`.
 * @param replicaWork the work of its replicas, relative to N=3 and R=2
 */
export function requestCost(routing: Routing, replicaWork = 1): number {
  const cost = measuredCosts.base[routing.caller] * replicaWork + forwardedShare(routing) * measuredCosts.hop
  // Their base is that of a large cluster. In a small one, asking the owners costs no more than asking any host.
  return asksOwners(routing.caller) ? Math.min(cost, requestCost({ ...routing, caller: 'nats' }, replicaWork)) : cost
}

/** How many of a host's cores these callers can keep busy. A host has only one api thread. */
export function usableCores(caller: Caller, cores: number): number {
  return caller === 'http' ? Math.min(cores, 1 / measuredCosts.httpThreadShare) : cores
}
