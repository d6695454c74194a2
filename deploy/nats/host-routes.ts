import { connect } from 'node:net'
import { clientsAtServers, type ConnectedClient } from '../../bus/links/connected-client.ts'
import { HostConnection } from '../../bus/nats/host-connection.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import type { TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { wrongPorts } from '../../bus/nats/wrong-port.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import { type RouteMember, RouteWatch } from '../../bus/server/route-watch.ts'
import { isGone } from '../../model/membership/membership.ts'
import type { Log } from '../../runtime/log.ts'
import { pause } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { clusterFileIn, foundingFile, isAloneIn } from '../disk/cluster-file.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'

type Place = Pick<HostSettings, 'name' | 'data' | 'dc' | 'join' | 'foundingHosts'>

/** Other members of the datacenter that the host remembers. */
function membersOf({ name, data, dc }: Place): readonly RouteMember[] {
  const known = clusterFileIn(data).load()?.members ?? []
  return known.filter(member => member.name !== name && member.dc === dc && member.route !== '' && !isGone(member.state))
}

/** Whether the host has met other members of its datacenter; false if its cluster file cannot be read at the moment. */
export function knowsMembers(settings: Place): boolean {
  try {
    return membersOf(settings).length > 0
  } catch {
    return false
  }
}

/** Routes with which a host's nats-server starts. */
export function routesOf(settings: Place): readonly string[] {
  return [...new Set([...settings.join, ...membersOf(settings).map(member => member.route)])]
}

/** How long a seed has to send its greeting, and the most that is read of it. */
const greetingMsMax = 500
const greetingBytesMax = 16 * 1024

/**
 * Why a host that has run alone must not start: a seed has its name. Their nats-servers would refuse each other, so gossip could
 * not find that out. Call it before the host's own server starts. Seeds that are down or use TLS go unnoticed.
 * @returns undefined if it may start
 */
export async function namesakeOf({ name, data, join }: Place): Promise<string | undefined> {
  if (join.length === 0 || !isAloneIn(data)) return undefined
  const seed = join[(await Promise.all(join.map(serverNameAt))).indexOf(name)]
  if (seed === undefined) return undefined
  return `a host named ${name} is already running at ${seed}, so ${data} is either a copy of that host’s data directory or belongs to another cluster. To add a host, give it another name and an empty data directory`
}

function serverNameAt(seed: string): Promise<string | undefined> {
  const at = seed.lastIndexOf(':')
  return new Promise(resolve => {
    let text = ''
    const host = seed.slice(0, at).replace(/^\[|\]$/g, '')
    const socket = connect({ host, port: Number(seed.slice(at + 1)), signal: AbortSignal.timeout(greetingMsMax) })
    socket.setEncoding('utf8').on('data', (more: string) => {
      text += more
      if (text.includes('\n') || text.length > greetingBytesMax) socket.destroy()
    })
    socket.on('error', () => {}).on('close', () => resolve(/"server_name":"([^"]*)"/.exec(text)?.[1]))
  })
}

/** How long a new host waits to be let in before it examines the addresses in `join`. */
const joinMsUsual = 5_000

/**
 * Logs why a new host is still alone. A nats-server retries a route for ever, without saying that the address is another kind of
 * port. And if no host founds the cluster, all of them wait for each other.
 */
async function explainWaiting(
  settings: Place,
  watch: RouteWatch,
  tls: TlsMaterial | undefined,
  log: Log,
  signal: AbortSignal
): Promise<void> {
  if (settings.join.length === 0) return
  await pause(systemClock, joinMsUsual, signal)
  if (signal.aborted || membersOf(settings).length > 0) return
  // An examination makes the other hosts warn of failed handshakes. A route shows that it is not needed, and that the start is slow.
  const doubtful = (await watch.hasRoute()) ? [] : settings.join
  for (const wrong of await wrongPorts(doubtful, ['route', 'tls-first'], tls, signal))
    log.warn({ join: settings.join }, `this host cannot join, because ${wrong}: use that host’s route.port in the join setting`)
  if (!signal.aborted && settings.foundingHosts > 1 && clusterFileIn(settings.data).load() === undefined)
    log.info(
      { join: settings.join },
      `this host is waiting to connect to a member of its cluster. If the cluster is new, start its first host, either with the file ${foundingFile} in its data directory or without the join setting`
    )
}

/** Monitors the routes of a host's nats-server until it is closed. */
export class HostRoutes {
  readonly #connection: HostConnection
  readonly #watch: RouteWatch
  readonly #closed = new AbortController()

  private constructor(connection: HostConnection, watch: RouteWatch) {
    this.#connection = connection
    this.#watch = watch
  }

  /** @param server a server that has just been started with the routes of these settings */
  static async watch(server: NatsServer, settings: Place, tls: TlsMaterial | undefined, log: Log): Promise<HostRoutes> {
    const { url, system } = server
    const connection = await HostConnection.open({
      servers: [url],
      owner: 'host',
      ...system,
      tls,
      name: `carillon routes ${settings.name}`
    })
    const watch = new RouteWatch({
      connection,
      seeds: settings.join,
      routes: routesOf(settings),
      members: () => membersOf(settings),
      setRoutes: changed => server.setRoutes(changed),
      onChange: missing =>
        log.info(
          { missing },
          missing.length > 0 ? 'nats-server is connecting to members that it has no route to' : 'routes changed'
        ),
      onError: error => log.debug({ error: String(error) }, 'the routes of nats-server could not be read')
    })
    const routes = new HostRoutes(connection, watch)
    explainWaiting(settings, watch, tls, log, routes.#closed.signal).catch(error =>
      log.debug({ error: String(error) }, 'the addresses in the join setting could not be checked')
    )
    return routes
  }

  connections(): Promise<readonly PeerConnection[]> {
    return this.#watch.connections()
  }

  /** Finds clients of the host's nats-server by their inboxes. */
  clientsAt(inboxes: readonly string[]): Promise<ReadonlyMap<string, ConnectedClient>> {
    return clientsAtServers(this.#connection, inboxes)
  }

  async close(): Promise<void> {
    this.#closed.abort()
    this.#watch.close()
    await this.#connection.close()
  }
}
