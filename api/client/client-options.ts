import { isToken } from '../../bus/bus.ts'
import type { ApplicationConnection, NatsLogin } from '../../bus/nats/nats-login.ts'
import type { TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { defaultCluster } from '../../bus/subjects/subject.ts'
import { limits } from '../../model/limits.ts'
import { serversIn, shownServer } from '../server-list.ts'
import { clientLogin } from './connection/client-login.ts'
import { clientTls, type TlsOptions } from './connection/client-tls.ts'
import { bad, checkNames, flag, wholeNumber } from './operation-options.ts'

export type { TlsOptions }

/** How to reach a cluster, and defaults for its requests. */
export interface ConnectOptions {
  /**
   * One or more addresses `nats://host:port`, as a list or separated by commas. `tls://` requires TLS. One reachable address is
   * enough. Required, unless there is a `connection`.
   */
  readonly servers?: string | readonly string[]
  /** The application's own NATS connection, instead of `servers` and credentials. Closing the store leaves it open. */
  readonly connection?: ApplicationConnection | undefined
  /** Logs in to your own NATS servers: `credsAuthenticator(…)` or `nkeyAuthenticator(…)` of the NATS library. */
  readonly authenticator?: NatsLogin['authenticator']
  /** First tokens of the subjects for replies, on your own NATS servers. Default: that of `connection`, or `_INBOX`. */
  readonly inboxPrefix?: string | undefined
  /** Token of the cluster, of a user, or of your own NATS servers. */
  readonly token?: string | undefined
  /** User name, instead of `token`. */
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** If set, or if an address is `tls://`, nothing is sent until the server has presented a certificate for its own name. */
  readonly tls?: TlsOptions | undefined
  /** Name of the cluster; default `carillon`. */
  readonly cluster?: string | undefined
  /**
   * Name of the application, 1 to 64 printable ASCII characters. Operators use it to see each application's load.
   * Default: the client's address.
   */
  readonly name?: string | undefined
  /**
   * Zone in which the program runs, as the hosts' setting `zone` names it. Requests prefer owners there, so that fewer bytes cross
   * zones. If no host is in that zone, `connect` warns with the code `CARILLON_UNKNOWN_ZONE`.
   */
  readonly zone?: string | undefined
  /** Timeout of each request; default 2,000, at most 60,000. */
  readonly timeoutMs?: number | undefined
  /** Timeout for connecting and learning the ring; default 10,000. If it is given, `connect` also waits for a host to start. */
  readonly connectTimeoutMs?: number | undefined
  /** Limit on calls that are in flight or wait for room; further ones are refused at once with `Overloaded`. Default 131,072. */
  readonly requestsMax?: number | undefined
  /** Limit on the bytes of key and value together. Default: the limit that the hosts report, or else 10,240. */
  readonly pairBytesMax?: number | undefined
  /** Limit on the operations of one `batch` in flight at once; default 1,024. */
  readonly inFlightMax?: number | undefined
  /**
   * Where gets go. `owners` (default): directly to the owners of the key. A coordinator is asked only if they differ or are slow,
   * or if the read needs more than they report. `coordinator`: always to a coordinator.
   */
  readonly readsFrom?: Asked | undefined
  /** @deprecated Has no effect: a coordinator always counts the acknowledgements of a put. */
  readonly acksFrom?: Asked | undefined
  /**
   * Whether each request is a span of the program's OpenTelemetry SDK, below its active span. The hosts' spans then belong to
   * the same trace. Default false.
   */
  readonly traces?: boolean | undefined
  /** Ends the attempt to connect, with an `AbortError`. It has no effect on the store afterwards. */
  readonly signal?: AbortSignal | undefined
}

/** Source of the replies: each owner of a key by itself, or one coordinator for all. */
export type Asked = 'owners' | 'coordinator'
export const askedNames: readonly Asked[] = Object.freeze(['owners', 'coordinator'] as const)

/** The same options, checked and with all defaults. */
export interface ClientSettings extends NatsLogin {
  readonly servers: readonly string[]
  readonly tls: TlsMaterial | undefined
  readonly cluster: string
  readonly name: string | undefined
  readonly zone?: string | undefined
  readonly timeoutMs: number
  readonly connectTimeoutMs: number
  readonly requestsMax: number
  readonly pairBytesMax: number
  /** Whether the hosts' limit replaces `pairBytesMax`, because the program gave none. */
  readonly learnsLimit: boolean
  readonly inFlightMax: number
  readonly readsFrom: Asked
  readonly acksFrom: Asked
  readonly traces: boolean
}

export const clientDefaults = Object.freeze({
  cluster: defaultCluster,
  timeoutMs: limits.requestTimeoutMsDefault,
  connectTimeoutMs: 10_000,
  requestsMax: limits.clientCallsMax,
  pairBytesMax: limits.pairBytesDefault,
  inFlightMax: 1_024,
  readsFrom: 'owners',
  acksFrom: 'coordinator',
  traces: false
} as const)

const names = [
  'servers',
  'token',
  'user',
  'password',
  'tls',
  'name',
  'zone',
  'signal',
  'connection',
  'authenticator',
  'inboxPrefix',
  ...Object.keys(clientDefaults)
]
/** A port alone would be taken for an address such as 0.0.28.254. */
const serverPattern = /^(?!\d{1,5}$)(?:(?:nats|tls):\/\/)?(?:\[[0-9A-Fa-f:]+\]|[A-Za-z0-9._-]+)(?::(\d{1,5}))?$/

/** @throws {BadRequest} names the option, its value and what was expected, but never a secret */
export function clientSettings(options: ConnectOptions): ClientSettings {
  checkNames(options, names)
  const cluster = options.cluster ?? clientDefaults.cluster
  if (typeof cluster !== 'string' || !isToken(cluster)) throw bad('cluster', cluster, '1 to 64 characters from A-Z a-z 0-9 _ -')
  const login = clientLogin(options, cluster)
  const { name, zone } = options
  if (name !== undefined && !isClientName(name)) throw bad('name', name, '1 to 64 printable ASCII characters')
  if (zone !== undefined && !(typeof zone === 'string' && /^[\w.-]{1,64}$/.test(zone)))
    throw bad('zone', zone, '1 to 64 characters from A-Z a-z 0-9 _ . -')
  const servers = login.connection === undefined ? serversOf(options.servers) : [login.connection.getServer()]
  return {
    servers,
    ...login,
    tls: clientTls(options.tls, servers),
    cluster,
    name,
    zone,
    ...requestLimitsOf(options),
    connectTimeoutMs: whole('connectTimeoutMs', options.connectTimeoutMs, 1, 600_000),
    pairBytesMax: whole('pairBytesMax', options.pairBytesMax, 1, limits.pairBytesCeiling),
    learnsLimit: options.pairBytesMax === undefined,
    readsFrom: asked('readsFrom', options.readsFrom),
    acksFrom: asked('acksFrom', options.acksFrom),
    traces: flag('traces', options.traces) ?? clientDefaults.traces
  }
}

/** The options of `connect` that a store inside the program takes, too. */
export const requestLimitNames = ['timeoutMs', 'requestsMax', 'inFlightMax'] as const
export type RequestLimits = Pick<ConnectOptions, (typeof requestLimitNames)[number]>

/** @throws {BadRequest} */
export function requestLimitsOf(options: RequestLimits): Pick<ClientSettings, keyof RequestLimits> {
  return {
    timeoutMs: whole('timeoutMs', options.timeoutMs, 1, limits.requestTimeoutMsMax),
    requestsMax: whole('requestsMax', options.requestsMax, 1, 1_000_000),
    inFlightMax: whole('inFlightMax', options.inFlightMax, 1, 1_000_000)
  }
}

function isClientName(name: unknown): boolean {
  return typeof name === 'string' && /^[ -~]{1,64}$/.test(name) && name.trim() !== ''
}

function asked(name: 'readsFrom' | 'acksFrom', given: unknown): Asked {
  if (given === undefined) return clientDefaults[name]
  if (!(askedNames as readonly unknown[]).includes(given)) throw bad(name, given, askedNames.join(' or '))
  return given as Asked
}

function whole(
  name: Exclude<keyof typeof clientDefaults, 'cluster' | 'readsFrom' | 'acksFrom' | 'traces'>,
  value: number | undefined,
  min: number,
  max: number
): number {
  return value === undefined ? clientDefaults[name] : wholeNumber(name, value, min, max)
}

function serversOf(servers: ConnectOptions['servers']): readonly string[] {
  const given: unknown = typeof servers === 'string' ? serversIn(servers) : servers
  if (!Array.isArray(given) || given.length === 0)
    throw bad('servers', servers, 'nats://host:port or tls://host:port, one or more')
  return given.map((each: unknown) => {
    const server = typeof each === 'string' ? each.trim() : ''
    const port = serverPattern.exec(server)?.[1]
    if (!serverPattern.test(server) || (port !== undefined && !(Number(port) >= 1 && Number(port) <= 65_535))) {
      throw bad(
        'servers',
        typeof each === 'string' ? shownServer(each) : each,
        'nats://host:port or tls://host:port, with credentials in token, or in user and password'
      )
    }
    return server
  })
}
