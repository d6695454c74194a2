import { setTimeout as wait } from 'node:timers/promises'
import { createInbox, type NatsConnection } from 'nats'
import type { HostConnection } from '../nats/host-connection.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import { monitorSubject, serverPingSubject } from '../subjects/subject.ts'

/** Another host of the datacenter, to whose nats-server this one should have a route. */
export interface RouteMember {
  readonly name: string
  /** `host:port` of the host's route port. */
  readonly route: string
}

export interface RouteWatchOptions {
  /** Connection to the system account of the host's own nats-server. The caller closes it. */
  readonly connection: NatsConnection | HostConnection
  /** Routes configured by the operator. */
  readonly seeds: readonly string[]
  /** Routes that the server was started with. */
  readonly routes: readonly string[]
  /** Current members, without those that have left for good. */
  members(): readonly RouteMember[]
  setRoutes(routes: readonly string[]): Promise<void>
  /** @param missing names of members without a route; the server now keeps trying to reach them */
  onChange(missing: readonly string[]): void
  onError(error: unknown): void
  /** Default 15,000. */
  readonly lookMs?: number
}

const lookMsDefault = 15_000
/** A route that is missing in this many consecutive checks is not merely being set up. */
const checksMax = 3
/** Reachable servers answer within this time. */
const answerMsMax = 1_000

interface RoutePage {
  readonly data?: {
    readonly now?: string
    readonly routes?: readonly { readonly remote_id: string; readonly start?: string }[]
  }
}

interface ServerPage {
  readonly server: { readonly name: string; readonly id: string }
}

/**
 * Maintains the routes between a host's nats-server and those of all members. A server that learned of a route from another
 * server gives it up after a few minutes without a connection. It retries configured routes for ever. So routes to unreachable
 * members are added to the configuration, and removed once the member has left the cluster. A server with all its routes is left
 * alone.
 */
export class RouteWatch {
  readonly #options: RouteWatchOptions
  /** Names of servers by id. A server gets a new id at each start. */
  #names = new Map<string, string>()
  /** Members without a route, with the number of checks that found it missing, and the time of the first one. */
  readonly #missing = new Map<string, { readonly looks: number; readonly sinceMs: number }>()
  #routes: readonly string[]
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(options: RouteWatchOptions) {
    this.#options = options
    this.#routes = options.routes
    this.#scheduleCheck()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }

  #scheduleCheck(): void {
    if (this.#isClosed) return
    this.#timer = setTimeout(() => {
      this.#check()
        .catch((error: unknown) => !this.#isClosed && this.#options.onError(error))
        .finally(() => this.#scheduleCheck())
    }, this.#options.lookMs ?? lookMsDefault)
  }

  async #check(): Promise<void> {
    const { members, seeds, setRoutes, onChange } = this.#options
    const all = members()
    const routed = await this.#routed()
    for (const name of this.#missing.keys()) if (!all.some(member => member.name === name)) this.#missing.delete(name)
    for (const { name } of all) {
      if (routed.has(name)) this.#missing.delete(name)
      else {
        const { looks, sinceMs } = this.#missing.get(name) ?? { looks: 0, sinceMs: performance.now() }
        this.#missing.set(name, { looks: looks + 1, sinceMs })
      }
    }
    const sought = all.filter(
      ({ name, route }) => this.#routes.includes(route) || (this.#missing.get(name)?.looks ?? 0) >= checksMax
    )
    const routes = [...new Set([...seeds, ...sought.map(member => member.route)])]
    if (routes.length === this.#routes.length && routes.every(route => this.#routes.includes(route))) return
    await setRoutes(routes)
    onChange(sought.filter(({ name, route }) => !this.#routes.includes(route) && !routed.has(name)).map(member => member.name))
    this.#routes = routes
  }

  /** The routes to all members, whether they exist or not. @throws {Error} the server does not answer */
  async connections(): Promise<readonly PeerConnection[]> {
    const routed = await this.#routed()
    return this.#options.members().map(({ name }) => {
      const missing = this.#missing.get(name)
      const missingMs = missing === undefined ? null : Math.round(performance.now() - missing.sinceMs)
      return { peer: name, isOpen: routed.has(name), forMs: routed.get(name) ?? missingMs }
    })
  }

  /**
   * Whether this server has a working route to any other, be it a member or not. A connection to a port for clients is briefly
   * listed as a route too, but no server gives its name through it.
   */
  async hasRoute(): Promise<boolean> {
    return [...(await this.#routed()).keys()].some(name => name !== '')
  }

  /** Names of the servers to which this one currently has a route, and how long they have had it. */
  async #routed(): Promise<ReadonlyMap<string, number>> {
    const { connection } = this.#options
    const subject = monitorSubject(connection.info?.server_id ?? '', 'routez')
    const reply = await connection.request(subject, '', { timeout: answerMsMax })
    const { now = '', routes = [] } = reply.json<RoutePage>().data ?? {}
    if (routes.some(route => !this.#names.has(route.remote_id))) this.#names = await this.#askNames()
    const ageMsOf = (start: string): number => Math.max(0, Math.round(Date.parse(now) - Date.parse(start))) || 0
    return new Map(routes.map(({ remote_id: id, start = '' }) => [this.#names.get(id) ?? '', ageMsOf(start)]))
  }

  /** Asks the servers for their names. Only those with a route receive the request. */
  async #askNames(): Promise<Map<string, string>> {
    const { connection } = this.#options
    const names = new Map<string, string>()
    const inbox = createInbox()
    const subscription = connection.subscribe(inbox, {
      callback: (error, message) => {
        if (error !== null) return
        const { server } = message.json<ServerPage>()
        names.set(server.id, server.name)
      }
    })
    connection.publish(serverPingSubject, '', { reply: inbox })
    await wait(answerMsMax)
    subscription.unsubscribe()
    return names
  }
}
