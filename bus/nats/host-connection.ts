import { randomBytes } from 'node:crypto'
import { EventEmitter, on, once } from 'node:events'
import { errors, type Msg, type NatsConnection, type Payload, type PublishOptions, type Status, type Subscription } from 'nats'
import { clearInterval, clearTimeout, performance, setInterval, setTimeout } from '../real-time.ts'
import { connectToNats, loginOptions } from './nats-connect.ts'
import type { NatsLogin } from './nats-login.ts'
import { natsTls, type TlsMaterial } from './nats-tls.ts'
import { reconnectPauseMs } from './reconnect-pause.ts'
import { greetingServers, nameInGreeting, serversBeside } from './server-search.ts'
import { ServerSession, type Wanted } from './server-session.ts'
import { lingering, propagation } from './server-waits.ts'
import { assert, BrokenInvariant } from '../../model/assertion.ts'
import { patience } from '../../model/patience.ts'

/** Silence is counted in ticks, so that a thread that was busy or suspended itself does not blame the server. */
const tickMs = 1_000
/** Ticks without a sign of life after which another server is sought, unless this one still greets new connections. */
const silentTicks = 3
/** Ticks without a sign of life after which the connection is closed in any case. A firewall may have forgotten it. */
const lostTicks = 15
/** How long a server that was left in order may take to deliver its remaining messages. */
const retireMsMax = 10_000
/** Turns the library's pings off: this is the longest delay of a timer. */
const neverMs = 2 ** 31 - 1

/** As the `queue` of a subscription: keeps it out of the connection's own group. */
export const noGroup = ''

/** Who runs the servers. A host's own server ends only with the host, so it is not left when it announces that. */
export type ServerOwner = 'host' | 'operator'

/** A subscription that outlasts changes of server. Its messages go to its callback. */
export type HostSubscription = Pick<Subscription, 'isClosed' | 'isDraining' | 'unsubscribe' | 'drain'>

export interface HostConnectionOptions extends NatsLogin {
  readonly servers: readonly string[]
  readonly owner: ServerOwner
  /** Undefined: no TLS, unless the server offers it. */
  readonly tls?: TlsMaterial | undefined
  /** Name of the connection, shown in the server's monitoring. */
  readonly name: string
  /** Keep trying if no server answers at first; default false: `open` rejects. */
  readonly waitForServer?: boolean
}

/**
 * A host's connection to its nats-servers. Every part of a host connects through this class, so all share one policy:
 *
 * - After a loss, it tries all configured servers for as long as it takes, less and less often. Messages of that time are dropped.
 * - It leaves a silent server for one that answers.
 * - It leaves a server in lame duck mode without losing or repeating a message. For that it subscribes at the next server before it
 * unsubscribes at this one. Both subscriptions are in one queue group, so each message takes only one of the two ways.
 */
export class HostConnection {
  readonly #options: HostConnectionOptions
  readonly #events = new EventEmitter<{ status: [Status]; closed: [] }>().setMaxListeners(0)
  readonly #closed = once(this.#events, 'closed').then(() => {})
  /** Each is subscribed once at the current session, unless that is closed or draining. */
  readonly #wanted = new Set<Wanted>()
  /** The current session, and those that are being left in order. Empty after the current one is lost, and after `close`. */
  readonly #sessions = new Set<ServerSession>()
  readonly #ticker = setInterval(() => this.#tick(), tickMs).unref()
  /** The session that publishes. After a loss, it stays here until there is another. Only `#search` replaces it. */
  #current: ServerSession
  /** Queue group of the subscriptions that name none. All of `#sessions` share it, or messages would arrive twice. */
  #group: string
  /** Undefined unless another server is being sought. There is one search at a time. */
  #search: { sinceMs: number; endPause?: () => void; failure?: Error } | undefined
  #isClosed = false

  private constructor(first: ServerSession, options: HostConnectionOptions) {
    this.#options = options
    this.#current = first
    this.#group = this.#newGroup()
    this.#use(first)
  }

  /** @throws {Error} no server answers, or it refuses the credentials */
  static async open(options: HostConnectionOptions): Promise<HostConnection> {
    return new HostConnection(await openSession(options, '', options.waitForServer ?? false), options)
  }

  // ---- as in the library

  get info(): NatsConnection['info'] {
    return this.#current.nc.info
  }

  getServer(): string {
    return this.#current.nc.getServer()
  }

  publish(subject: string, payload?: Payload, options?: PublishOptions): void {
    if (this.#isClosed) throw new errors.ClosedConnectionError()
    if (this.#current.isOpen) this.#current.nc.publish(subject, payload, options)
  }

  request(...request: Parameters<NatsConnection['request']>): Promise<Msg> {
    return this.#current.nc.request(...request)
  }

  requestMany(...request: Parameters<NatsConnection['requestMany']>): Promise<AsyncIterable<Msg>> {
    return this.#current.nc.requestMany(...request)
  }

  subscribe(subject: string, options: Omit<Wanted, 'subject'> = {}): HostSubscription {
    if (this.#isClosed) throw new errors.ClosedConnectionError()
    const wanted = { subject, ...options }
    this.#wanted.add(wanted)
    this.#current.subscribe(wanted, this.#group)
    let state: 'open' | 'draining' | 'closed' = 'open'
    return {
      isClosed: () => state === 'closed' || this.#isClosed,
      isDraining: () => state === 'draining',
      unsubscribe: () => {
        state = 'closed'
        this.#wanted.delete(wanted)
        for (const session of this.#sessions) session.unsubscribe(wanted)
      },
      drain: async () => {
        if (this.#wanted.delete(wanted)) state = 'draining'
        await Promise.all([...this.#sessions].map(session => session.drain(wanted)))
        state = 'closed'
      }
    }
  }

  flush(): Promise<void> {
    return this.#current.flush()
  }

  /** Losses, reconnects and errors. A move from a server in lame duck mode is none of these. */
  async *status(): AsyncIterable<Status> {
    if (this.#isClosed) return
    for await (const [status] of on(this.#events, 'status', { close: ['closed'] })) yield status as Status
  }

  isClosed(): boolean {
    return this.#isClosed
  }

  closed(): Promise<void> {
    return this.#closed
  }

  async drain(): Promise<void> {
    await this.#drain(this.#current)
    await this.flush()
    await this.close()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#ticker)
    this.#search?.endPause?.()
    await this.#closeSessions()
    this.#events.emit('closed')
  }

  // ---- the policy

  #tick(): void {
    const session = this.#current
    if (!session.isOpen) return
    session.tick()
    if (session.isQuietFor(lostTicks)) this.#lose(session)
    else void this.#seek()
  }

  /** Why another server is needed; undefined if none is. */
  #need(): 'lost' | 'silent' | 'leaving' | undefined {
    const session = this.#current
    if (this.#isClosed) return undefined
    if (!this.#sessions.has(session)) return 'lost'
    if (session.isQuietFor(silentTicks)) return 'silent'
    return session.isLeaving && this.#options.owner === 'operator' ? 'leaving' : undefined
  }

  async #seek(): Promise<void> {
    if (this.#search !== undefined || this.#need() === undefined) return
    this.#search = { sinceMs: performance.now() }
    const search = this.#search
    while (this.#need() !== undefined) {
      let timer: NodeJS.Timeout | undefined
      await new Promise<void>(resolve => {
        timer = setTimeout(resolve, reconnectPauseMs(performance.now() - search.sinceMs))
        search.endPause = resolve
      })
      clearTimeout(timer)
      try {
        if (await this.#isWorthTrying(search.failure, performance.now() - search.sinceMs))
          await this.#consider(await openSession(this.#options, this.getServer(), false))
      } catch (thrown) {
        if (thrown instanceof BrokenInvariant) throw thrown
        const error = thrown as Error
        // The loss was reported already. A refused login or certificate is news.
        const isNews = !isOutage(error) && error.message !== search.failure?.message
        if (isNews) this.#events.emit('status', { type: 'error', error })
        search.failure = error
      }
    }
    this.#search = undefined
  }

  async #isWorthTrying(failure: Error | undefined, outageMs: number): Promise<boolean> {
    const { servers, tls } = this.#options
    // A server that greets is only busy, and its pong waits behind a backlog.
    if (this.#need() === 'silent' && (await nameInGreeting(this.getServer(), tls)) === (this.info?.server_name ?? ''))
      return false
    // The library leaves the socket of an attempt open if it times out, so those must not pile up.
    const mayHang = this.#need() === 'silent' || (this.#need() !== undefined && failure instanceof errors.TimeoutError)
    if (mayHang && (await greetingServers(this.getServer(), servers, [], tls, { outageMs }).next()).done === true) return false
    return this.#need() !== undefined
  }

  /** Moves to the new session, or closes it. */
  async #consider(next: ServerSession): Promise<void> {
    const left = this.#current
    const isOther = next.nc.info?.server_id !== left.nc.info?.server_id
    if (this.#need() === 'leaving' && isOther && (await left.reaches(next)) && this.#need() === 'leaving') {
      assert(left === this.#current, 'only one search at a time replaces the session')
      this.#use(next)
      return void this.#retire(left)
    }
    if (this.#need() === 'silent' && isOther) this.#lose(left)
    if (this.#need() !== 'lost') return await next.nc.close()
    assert(this.#sessions.size === 0, 'the queue group changes only while no session uses it')
    // The other servers may still count on the old group's member at a frozen server, and would send it half of the messages.
    this.#group = this.#newGroup()
    this.#use(next)
    this.#events.emit('status', { type: 'reconnect', server: this.getServer() })
  }

  #newGroup(): string {
    return this.#options.owner === 'operator' ? randomBytes(6).toString('hex') : noGroup
  }

  #use(session: ServerSession): void {
    assert(!this.#isClosed, 'a closed connection begins no session')
    this.#current = session
    this.#sessions.add(session)
    for (const wanted of this.#wanted) session.subscribe(wanted, this.#group)
    void session.nc.closed().then(() => this.#lose(session))
    void this.#follow(session)
  }

  async #follow(session: ServerSession): Promise<void> {
    session.isLeaving ||= session.nc.info?.ldm === true
    for await (const status of session.nc.status()) {
      if (status.type === 'error') this.#events.emit('status', status)
      if (status.type !== 'ldm') continue
      session.isLeaving = true
      void this.#seek()
    }
  }

  #lose(session: ServerSession): void {
    if (session !== this.#current) this.#sessions.delete(session)
    if (!this.#sessions.has(session)) return
    // Beside the next group, any session of this one would deliver messages a second time.
    void this.#closeSessions()
    this.#events.emit('status', { type: 'disconnect', server: this.getServer() })
    if (this.#search === undefined) return void this.#seek()
    this.#search.sinceMs = performance.now()
    this.#search.endPause?.()
  }

  async #closeSessions(): Promise<void> {
    const sessions = [...this.#sessions]
    this.#sessions.clear()
    await Promise.all(sessions.map(({ nc }) => nc.close()))
  }

  /** If a message reaches the old server after the group's member there has left, that server passes it on to the new one. */
  async #retire(left: ServerSession): Promise<void> {
    const limit = setTimeout(() => void left.nc.close(), retireMsMax).unref()
    // Subscriptions spread in order. So once the probe's is known, all are.
    while (left.isOpen && this.#current.isOpen && !(await left.reaches(this.#current))) await propagation()
    await this.#drain(left)
    await lingering()
    await left.flush().catch(() => {})
    clearTimeout(limit)
    await left.nc.close()
  }

  async #drain(session: ServerSession): Promise<void> {
    await Promise.all([...this.#wanted].map(wanted => session.drain(wanted)))
  }
}

/** @param left `host:port` of the server to try last; '' for none */
async function openSession(options: HostConnectionOptions, left: string, waits: boolean): Promise<ServerSession> {
  const { servers, tls, name, owner } = options
  const nc = await connectToNats({
    servers: serversBeside(left, servers, []),
    noRandomize: true,
    ...loginOptions(options),
    ...(tls === undefined ? {} : natsTls(tls, servers)),
    name,
    // No other server can replace a host's own, so giving up early would gain nothing.
    ...(owner === 'host' ? { timeout: patience.handshakeMs } : {}),
    waitOnFirstConnect: waits,
    reconnect: false,
    pingInterval: neverMs,
    noAsyncTraces: true,
    ignoreClusterUpdates: true
  })
  return new ServerSession(nc)
}

function isOutage(error: Error): boolean {
  return error instanceof errors.TimeoutError || (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}
