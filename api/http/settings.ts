import { limits } from '../../model/limits.ts'
import type { UseShare } from '../../model/load/use-table.ts'
import { clientDefaults } from '../client/client-options.ts'

/** Settings of the HTTP door; each has a default. */
export interface HttpSettings {
  /** Largest size of key and value together, in bytes; the cluster's own limit. */
  readonly pairBytesMax: number
  /** Timeout of requests that set none. */
  readonly requestTimeoutMs: number
  /** Largest body of a batch, in bytes. */
  readonly batchBytesMax: number
  /** Token that clients have to send; empty: no credentials are required. */
  readonly token: string
  /** Name of the cluster, as it appears in certificates. */
  readonly cluster: string
  /** Origins whose pages may call this door, or `*` for any; empty: only its own. */
  readonly corsOrigins: readonly string[]
  /** What one client may use, see `limitClients`: requests and bytes per second, requests in flight, open streams. 0: unlimited. */
  readonly rateLimitPerSecond: number
  readonly bytesPerSecond: number
  readonly requestsInFlight: number
  readonly watchers: number
  /** Set if the ports of other threads draw on the same allowances. */
  readonly use?: UseShare
  /** TLS options for Node, with PEM texts; undefined: plain HTTP. */
  readonly tls: HttpTls | undefined
  /** Most event streams open at once. */
  readonly eventStreamsMax: number
  /** Most open connections, see `ConnectionLimit`. */
  readonly connectionsMax: number
  /** The port for operations, see `buildOpsPort`; 0: none. */
  readonly opsPort: number
  /** Time limits for the headers and for the whole request to arrive, counted from the start of the connection or request. */
  readonly headersTimeoutMs: number
  readonly wholeRequestTimeoutMs: number
}

export interface HttpTls {
  readonly key: string
  readonly cert: string
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3'
  /** Authority of client certificates, and whether clients have to present one. */
  readonly ca?: string
  readonly requestCert?: boolean
  readonly rejectUnauthorized?: boolean
}

export const httpSettingsDefault: HttpSettings = Object.freeze({
  pairBytesMax: limits.pairBytesDefault,
  requestTimeoutMs: limits.requestTimeoutMsDefault,
  batchBytesMax: 8 * 1024 * 1024,
  token: '',
  cluster: clientDefaults.cluster,
  corsOrigins: Object.freeze([]),
  rateLimitPerSecond: 0,
  bytesPerSecond: 0,
  requestsInFlight: 0,
  watchers: 0,
  tls: undefined,
  eventStreamsMax: 64,
  connectionsMax: limits.httpConnectionsDefault,
  opsPort: 0,
  // Node's own defaults allow for uploads that take minutes.
  headersTimeoutMs: 10_000,
  wholeRequestTimeoutMs: 30_000
})

export const headerBytesMax = 16 * 1024
/** Longer than a proxy's idle timeout, usually 60 s, so that the proxy never reuses a connection that is being closed. */
export const keepAliveTimeoutMs = 65_000
/**
 * A connection without traffic for this long is closed, even in the middle of a reply: the client does not read, or is gone.
 * Streams and waiting requests send data more often than this.
 */
export const silentTimeoutMs = 120_000

/** JSON around a key and a value: names, quotes, a context, and each byte of the key written as `\u0000`. */
const jsonOverheadBytes = 64 * 1024

/** Most bytes that are read from the body of a single operation. */
export function bodyBytesMaxOf(settings: HttpSettings): number {
  return settings.pairBytesMax + jsonOverheadBytes
}
