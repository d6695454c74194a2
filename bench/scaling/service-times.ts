/** CPU time of one operation in µs, summed over all processes of the same kind. */
export interface OperationTimes {
  readonly client: number
  /** All host processes involved. */
  readonly hosts: number
  /** All nats-servers involved. */
  readonly nats: number
  /** Bus messages per NATS message during the measurement. */
  readonly messagesPerBatch: number
  /** Share of `hosts` that the data threads take. Other threads take the rest. */
  readonly dataThreadShare: number
}

/** Measurements that the model starts from. They hold for one kind of machine and load, so replace them with your own. */
export interface ServiceTimes {
  /** Figures printed by `carillon bench`, with N=3, R=2, W=2. */
  readonly put: OperationTimes
  readonly get: OperationTimes
  /** Number of hosts in the measured cluster. */
  readonly measuredHosts: number
  /** µs for each additional NATS message that carries the same bus messages. Found by comparing clusters of two sizes. */
  readonly batch: { readonly client: number; readonly hosts: number; readonly nats: number }
  /** Additional µs of nats-servers for a NATS message that takes a route between two servers. */
  readonly route: number
  /** µs for a message in its own batch between mostly idle hosts, such as gossip or repair. */
  readonly lone: { readonly hosts: number; readonly nats: number }
  /** µs for a message between two threads of a host, if many are sent together, such as requests for tree roots. */
  readonly within: number
  /** µs per second that a nats-server spends on each idle route. */
  readonly routeSecond: number
  /** Memory that a nats-server needs for a route, in bytes. */
  readonly routeBytes: number
  /** µs to compute a ring, per partition and host. */
  readonly ringPair: number
  /** µs per byte to encode a ring as JSON for a client. */
  readonly ringJsonByte: number
}

/** Number of hosts that a thread could reach without a route when the times below were measured. */
export const nearHosts = 8

/**
 * Sources: docs/decisions/0011-direct-links.md for `put`, `get`, `route` and `lone.nats`; docs/runtime.md for `within`, which is
 * two messages by ports; docs/scaling.md for all others. `lone.hosts` is the cost of a batch with a single message.
 * `ringJsonByte` is an estimate, and too small to matter.
 */
export const serviceTimes: ServiceTimes = Object.freeze({
  put: { client: 25, hosts: 133, nats: 30, messagesPerBatch: 7.6, dataThreadShare: 0.46 },
  get: { client: 14, hosts: 36, nats: 14, messagesPerBatch: 9.2, dataThreadShare: 0.56 },
  measuredHosts: 3,
  batch: { client: 8, hosts: 30, nats: 24 },
  route: 8,
  lone: { hosts: 60, nats: 70 },
  within: 5,
  routeSecond: 85,
  routeBytes: 370_000,
  ringPair: 0.5,
  ringJsonByte: 0.005
})
