import type { User } from '../../model/access/user-table.ts'
import { certificateLogin } from '../../model/access/user-token.ts'
import { patience } from '../../model/patience.ts'
import { isToken } from '../bus.ts'
import { canSpareSenders } from './nats-binary.ts'
import { gatewayNameOf, gatewayText, type NatsGateway } from './nats-gateway.ts'
import { hostPort, type ServerTlsFiles } from '../nats/nats-tls.ts'
import { applicationPermissions, requestMappings } from '../subjects/subject.ts'
import { guestPermissions, type NatsPermissions, userPermissions } from '../subjects/user-permissions.ts'
import { certificateGuest } from '../subjects/user-subject.ts'

export interface Credentials {
  readonly user: string
  readonly password: string
}

/** Ports to listen on; −1: any free port. */
export interface NatsPorts {
  readonly client: number
  readonly route: number
  readonly monitor: number
  /**
   * Port for this host's own threads, which learn there which subjects have subscribers; see `Interest`. Default: any free port.
   */
  readonly leaf?: number
}

export interface NatsUser extends User {
  /** Token that the user gets for its certificate; missing: only its own token counts. */
  readonly certificateToken?: string
}

export interface NatsConfig {
  /** Of the nats-server, such as '2.9.10'. */
  readonly version: string
  /** Unique in the cluster. */
  readonly serverName: string
  /** Also the first token of every subject. */
  readonly cluster: string
  readonly bindHost: string
  readonly ports: NatsPorts
  /** Folder in which the server records the ports it uses. */
  readonly portsFolder: string
  /** `host:port` of other servers' route ports. */
  readonly routes: readonly string[]
  /** Connection to the servers of other datacenters; undefined: there are none. */
  readonly gateway?: NatsGateway | undefined
  /** Secrets of routes and gateways. The server requires the first from other servers, and offers them all. Empty: none. */
  readonly routeSecrets: readonly string[]
  /** Credentials for the account that hosts use among themselves, without restrictions. */
  readonly internal: Credentials
  /** Credentials of the hosts in the account of applications, without restrictions within it. */
  readonly door: Credentials
  readonly system: Credentials
  /** Credentials by which the host's own threads learn which subjects have subscribers; undefined: no such access. */
  readonly leaf?: Credentials | undefined
  /** Credentials of applications; undefined: connections without credentials count as applications. */
  readonly application: Credentials | undefined
  /** Users besides holders of the application credentials. They have effect only if applications need credentials. */
  readonly users?: readonly NatsUser[] | undefined
  /** Undefined: no TLS. Otherwise clients use TLS, and so do routes, on which both ends must show a certificate of the CA. */
  readonly tls?: ServerTlsFiles | undefined
  /** Address announced to other servers and clients; undefined: the address that the server listens on. */
  readonly advertise?: string | undefined
  /**
   * Whether requests of applications go to the threads of this server's own host. Other hosts receive none while those threads
   * listen.
   */
  readonly servesOwnClients?: boolean | undefined
}

/** Account of application clients and of the hosts' doors for them. */
export const applicationAccount = 'APPLICATION'
/** Time between the announcement that a server ends and the closing of its connections. Longer than a host takes to stop. */
const lameDuckGrace = '60s'
const routeUser = 'route'
const applicationUser = 'app'

/**
 * Connection attempts, one a second, to servers learned from others; the default is a single one. Configured routes are retried
 * for ever. Before these attempts run out, `RouteWatch` has added the routes of all members to the configuration.
 */
const routeRetries = 300

/** For a TLS handshake, and for a login. The server derives the limit for a client's login from that for its handshake. */
const handshakeSeconds = patience.handshakeMs / 1_000
/** A gateway tries the servers of another datacenter in turn and for ever. Each frozen one delays its fail-over by this much. */
const gatewayHandshakeSeconds = 5

/** A connection that does not take what is queued for it within this time is closed. Higher: a stuck client delays senders longer. */
const writeSeconds = 2
/**
 * The same with TLS or a gateway. A route or gateway without TLS survives a late write that made progress, but TLS cannot resume one.
 * A longer time would not help, since pings wait in the same queue. Older servers have one such setting for all connections.
 */
const patientWriteSeconds = 10
/** A receiver that is less far behind than this loses no messages. */
const backlogBytesMax = 64 * 1024 * 1024
/** With `no_fast_producer_stall`, a server drops messages from this share of `max_pending`. */
const dropShare = 3 / 4

/**
 * The configuration of a host's nats-server. It uses accounts only: with `authorization {}` beside a system account, servers
 * before 2.10.2 admit clients without credentials (CVE-2023-47090). JetStream is off, since no durable data depends on it. The
 * monitor does not check credentials, so it is off if applications need them. The cache of subjects is off, since
 * nearly every request and reply has a new one. Messages for a client that has stopped reading are dropped, since the server
 * would otherwise stall their sender, which is a door that serves all other clients too.
 * @throws {RangeError} if a value cannot be written safely
 */
export function natsConfigText(config: NatsConfig): string {
  for (const name of [config.cluster, config.serverName]) {
    if (!isToken(name))
      throw new RangeError(`${JSON.stringify(name)} is not a valid name: use 1 to 64 characters from A-Z a-z 0-9 _ -`)
  }
  const { ports, bindHost } = config
  const requestPrefix = config.gateway === undefined ? config.cluster : gatewayNameOf(config.cluster, config.gateway.dc)
  const host = config.servesOwnClients === true ? config.serverName : undefined
  const allowed = applicationPermissions(config.cluster, requestPrefix, host)
  const [required] = config.routeSecrets
  const application = config.application ?? { user: applicationUser, password: config.door.password }
  return `server_name: ${quoted(config.serverName)}
host: ${quoted(bindHost)}
port: ${port(ports.client)}
${config.application === undefined ? `http: ${quoted(`127.0.0.1:${port(ports.monitor)}`)}\n` : ''}${advertised('client_advertise', config.advertise, ports.client)}${tlsBlock(config.tls, config.tls?.asksClients === true)}ports_file_dir: ${quoted(config.portsFolder)}
max_payload: 1048576
max_pending: ${canSpareSenders(config.version) ? Math.ceil(backlogBytesMax / dropShare) : backlogBytesMax}
max_control_line: 4096
max_connections: 65536
disable_sublist_cache: true
ping_interval: "5s"
ping_max: 2
write_deadline: "${config.tls === undefined && config.gateway === undefined ? writeSeconds : patientWriteSeconds}s"
${canSpareSenders(config.version) ? 'no_fast_producer_stall: true\n' : ''}lame_duck_grace_period: "${lameDuckGrace}"
accounts {
  INTERNAL: { users: [ ${userEntry(config.internal)} ] }
  ${applicationAccount}: {
    users: [
      ${userEntry(config.door)}
      ${userEntry(application, permissionsText(allowed))}
${usersOf(config, requestPrefix, host)}    ]
${mappingsOf(config.cluster, requestPrefix, host)}  }
  SYSTEM: { users: [ ${userEntry(config.system)} ] }
}
system_account: SYSTEM
${config.leaf === undefined ? '' : leafText(config.leaf, port(ports.leaf ?? -1))}${config.application === undefined ? `no_auth_user: ${quoted(application.user)}\n` : ''}cluster {
  name: ${quoted(requestPrefix)}
  host: ${quoted(bindHost)}
  port: ${port(ports.route)}
${advertised('  advertise', config.advertise, ports.route)}${tlsBlock(config.tls, true)}${required === undefined ? '' : `  authorization { user: ${quoted(routeUser)}, password: ${quoted(secret(required))}, timeout: ${handshakeSeconds} }\n`}  connect_retries: ${routeRetries}
  routes: ${list(config.routes.flatMap(route => routeUrls(route, config.routeSecrets)))}
}
${gatewayOf(config)}`
}

/** Always on loopback and without TLS, whatever the other ports use. */
function leafText({ user, password }: Credentials, ownPort: number): string {
  return `leafnodes {
  host: "127.0.0.1"
  port: ${ownPort}
  authorization { user: ${quoted(user)}, password: ${quoted(secret(password))}, account: ${applicationAccount}, timeout: ${handshakeSeconds} }
}
`
}

/** A nats-server shows one secret to each gateway. So datacenters whose hosts require different ones do not connect. */
function gatewayOf({ advertise, bindHost, cluster, gateway, routeSecrets, tls }: NatsConfig): string {
  if (gateway === undefined) return ''
  const [routeSecret] = routeSecrets
  const shown = routeSecret === undefined ? undefined : secret(routeSecret)
  const advertiseLine = advertised('  advertise', advertise, gateway.port)
  return gatewayText(
    cluster,
    bindHost,
    { ...gateway, port: port(gateway.port) },
    shown,
    advertiseLine,
    tlsBlock(tls, true, gatewayHandshakeSeconds),
    route => routeUrl(route, routeSecret).replace('nats-route:', 'nats:')
  )
}

function mappingsOf(cluster: string, requestPrefix: string, host: string | undefined): string {
  const lines = requestMappings(cluster, requestPrefix, host).map(([from, to]) => `${quoted(from)}: ${quoted(to)}`)
  return lines.length === 0 ? '' : `    mappings: { ${lines.join(', ')} }\n`
}

/** If the port is not known yet, the setting is left out and the server announces the port that it gets. */
function advertised(name: string, host: string | undefined, port: number): string {
  return host === undefined || port < 1 ? '' : `${name}: ${quoted(hostPort(host, port))}\n`
}

function tlsBlock(tls: ServerTlsFiles | undefined, asksPeers: boolean, seconds = handshakeSeconds): string {
  if (tls === undefined) return ''
  const { caFile, certFile, keyFile } = tls
  return `tls { ca_file: ${quoted(caFile)}, cert_file: ${quoted(certFile)}, key_file: ${quoted(keyFile)}, verify: ${asksPeers}, timeout: ${seconds} }\n`
}

/** One URL with each secret. The server keeps the connection that the other one accepts, and gives up the rest. */
function routeUrls(route: string, routeSecrets: readonly string[]): readonly string[] {
  return routeSecrets.length === 0 ? [routeUrl(route, undefined)] : routeSecrets.map(each => routeUrl(route, each))
}

function routeUrl(route: string, routeSecret: string | undefined): string {
  if (!/^(?:\[[0-9A-Fa-f:]+\]|[A-Za-z0-9._-]+):\d{1,5}$/.test(route)) {
    throw new RangeError(`${JSON.stringify(route)} is not a route: use host:port`)
  }
  return routeSecret === undefined
    ? `nats-route://${route}`
    : `nats-route://${routeUser}:${encodeURIComponent(secret(routeSecret))}@${route}`
}

function userEntry({ user, password }: Credentials, more?: string): string {
  return `{ user: ${quoted(secret(user))}, password: ${quoted(secret(password))}${more === undefined ? '' : `, ${more}`} }`
}

/** Use with `quoted`. A secret that starts like a bcrypt hash would be treated as one, and no login would succeed. */
function secret(text: string): string {
  if (!/^(?!\$2[abxy]\$)[\x21-\x7e]{1,512}$/.test(text))
    throw new RangeError(
      'NATS credentials must be 1 to 512 printable ASCII characters without spaces, and must not have the prefix of a bcrypt hash'
    )
  return text
}

function permissionsText({ publish, subscribe }: NatsPermissions): string {
  return `permissions: { publish: ${list(publish)}, subscribe: ${list(subscribe)} }`
}

function usersOf(config: NatsConfig, requestPrefix: string, host: string | undefined): string {
  const { application, cluster, users = [] } = config
  if (application === undefined) return ''
  const { user: guest, pass: password } = certificateGuest
  const guests = `      ${userEntry({ user: guest, password }, permissionsText(guestPermissions(cluster, requestPrefix, host)))}\n`
  const entries = users
    .map(user => {
      const { name, bcrypt, certificateToken } = user
      if (!isToken(name) || !/^\$2[aby]\$\d\d\$[./A-Za-z0-9]{53}$/.test(bcrypt))
        throw new RangeError(`the user ${JSON.stringify(name)} has an invalid name or password hash`)
      const permissions = permissionsText(userPermissions(user, cluster, requestPrefix, host))
      const own = `      { user: ${quoted(name)}, password: ${quoted(bcrypt)}, ${permissions} }\n`
      if (certificateToken === undefined) return own
      return `${own}      ${userEntry({ user: certificateLogin(name), password: certificateToken }, permissions)}\n`
    })
    .join('')
  return users.some(({ certificateToken }) => certificateToken !== undefined) ? guests + entries : entries
}

function list(texts: readonly string[]): string {
  return `[ ${texts.map(quoted).join(', ')} ]`
}

function quoted(text: string): string {
  if (/[\0-\x1f\x7f]/.test(text)) throw new RangeError(`${JSON.stringify(text)} contains control characters`)
  return `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`
}

function port(number: number): number {
  if (!Number.isInteger(number) || number < -1 || number > 65_535 || number === 0)
    throw new RangeError(`${number} is not a valid port: use 1 to 65535, or -1 for a free one`)
  return number
}
