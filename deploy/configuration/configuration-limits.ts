import { limits } from '../../model/limits.ts'
import { applies } from './setting-change.ts'
import { Type } from './setting-types.ts'

const client =
  'a user, whatever it connects with; with the cluster’s token or without one, a connection to the NATS interface or an address at the HTTP interface'

/** Per-host limits on clients, in the format of `configuration-schema.ts`. */
export const clientLimits = {
  requestsPerSecond: Type.Integer({
    key: 'limits.requestsPerSecond',
    default: 0,
    minimum: 0,
    maximum: limits.requestsPerSecondMax,
    onChange: applies(),
    description: `Requests per second that this host accepts from one client: ${client}. Requests beyond it are refused as \`rate_limited\`. 0: no limit.`
  }),
  bytesPerSecond: Type.Integer({
    key: 'limits.bytesPerSecond',
    default: 0,
    minimum: 0,
    maximum: limits.bytesPerSecondMax,
    onChange: applies(),
    description:
      'Bytes of keys and values per second that one client may read and write at this host. A large value is let through, and the next requests wait for it. 0: no limit.'
  }),
  requestsInFlight: Type.Integer({
    key: 'limits.requestsInFlight',
    default: 0,
    minimum: 0,
    maximum: limits.requestsInFlightMax,
    onChange: applies(),
    description: 'Requests that one client may have in flight at this host. 0: no limit.'
  }),
  watchers: Type.Integer({
    key: 'limits.watchers',
    default: 0,
    minimum: 0,
    maximum: limits.watchersMax,
    onChange: applies(),
    description: 'Change feeds and event streams that one client may have open at this host. 0: no limit.'
  }),
  httpConnections: Type.Integer({
    key: 'limits.httpConnections',
    default: limits.httpConnectionsDefault,
    minimum: 16,
    maximum: limits.httpConnectionsMax,
    onChange: applies(),
    description:
      'Open connections to the HTTP interface, of all clients together. Each takes about 20 KB of memory. At the limit, the host closes an idle connection to accept a new one.'
  })
}
