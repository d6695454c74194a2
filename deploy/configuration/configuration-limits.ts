import { limits } from '../../model/limits.ts'
import { applies } from './setting-change.ts'
import { Type } from './setting-types.ts'

const client =
  'All connections of a user count as one client. With the cluster’s token or without a token, each NATS connection and each HTTP client address counts as one client'

/** Per-host limits on clients, in the format of `configuration-schema.ts`. */
export const clientLimits = {
  requestsPerSecond: Type.Integer({
    key: 'limits.requestsPerSecond',
    default: 0,
    minimum: 0,
    maximum: limits.requestsPerSecondMax,
    onChange: applies(),
    description: `Maximum requests per second that this host accepts from one client. ${client}. Requests over the limit are refused with \`rate_limited\`. 0 means no limit.`
  }),
  bytesPerSecond: Type.Integer({
    key: 'limits.bytesPerSecond',
    default: 0,
    minimum: 0,
    maximum: limits.bytesPerSecondMax,
    onChange: applies(),
    description:
      'Maximum bytes of keys and values per second that one client may read and write on this host. A single large value is allowed through, but delays the client’s next requests. 0 means no limit.'
  }),
  requestsInFlight: Type.Integer({
    key: 'limits.requestsInFlight',
    default: 0,
    minimum: 0,
    maximum: limits.requestsInFlightMax,
    onChange: applies(),
    description: 'Maximum number of requests that one client may have in flight on this host. 0 means no limit.'
  }),
  watchers: Type.Integer({
    key: 'limits.watchers',
    default: 0,
    minimum: 0,
    maximum: limits.watchersMax,
    onChange: applies(),
    description:
      'Maximum number of change feeds and event streams that one client may have open. Each thread counts them separately. 0 means no limit.'
  }),
  httpConnections: Type.Integer({
    key: 'limits.httpConnections',
    default: limits.httpConnectionsDefault,
    minimum: 16,
    maximum: limits.httpConnectionsMax,
    onChange: applies(),
    description:
      'Maximum number of open connections to the HTTP interface, for all clients combined. Each uses about 20 KB of memory. At the limit, a new connection replaces one that is idle or has not yet sent a complete request.'
  })
}
