import type { Msg, MsgCallback, NatsConnection } from 'nats'
import { assert } from '../../model/assertion.ts'
import { BorrowedConnection, type ClientConnection } from './borrowed-connection.ts'
import type { Writer } from '../codec.ts'
import { HostConnection, type HostSubscription, type ServerOwner } from './host-connection.ts'
import { connectToNats, loginOptions } from './nats-connect.ts'
import type { NatsLogin } from './nats-login.ts'
import { natsTls, type TlsMaterial } from './nats-tls.ts'
import { reconnectPauseMs } from './reconnect-pause.ts'
import { clearTimeout, performance, setTimeout } from '../real-time.ts'
import { portOf } from './server-search.ts'
import { SilenceWatch } from './silence-watch.ts'
import { checkedInbox, checkSubject } from '../subjects/subject.ts'
import { replySubject } from '../subjects/user-subject.ts'

const connectMsMax = 5_000
/** After this many bytes, the server is asked how far it has read. */
const windowBytes = 2 * 1024 * 1024
/** How long a replaced server may take to deliver its remaining messages. */
const retireMsMax = 5_000

export interface NatsLinkOptions extends NatsLogin {
  readonly servers: string | readonly string[]
  /** Undefined: no TLS, unless the server requires it. */
  readonly tls?: TlsMaterial | undefined
  /** Name of the connection, shown in the server's monitoring. */
  readonly name: string
  /** Keep trying if no server answers at first; default false: `connect` rejects. */
  readonly waitForServer?: boolean
  /** Set for a host's link to its servers. The policy of `HostConnection` then replaces the next four options. */
  readonly owner?: ServerOwner | undefined
  /** Whether to reconnect after a loss. If not, a lost connection is closed for good. */
  readonly reconnects: boolean
  readonly pingIntervalMs: number
  /** Try the servers in order; default false: in random order. */
  readonly inOrder?: boolean
  /**
   * Report within about a second that the server accepts data but does not answer. Default false: only after unanswered pings.
   */
  readonly findsSilence?: boolean
  readonly onStatus: (status: NatsLinkStatus) => void
}

export interface NatsLinkStatus {
  /**
   * `silent`: the server does not answer, as if frozen; repeated about every second while that lasts. `leaving`: the server will
   * end soon, but answers until then.
   */
  readonly type: 'disconnected' | 'reconnected' | 'error' | 'closed' | 'silent' | 'leaving'
  /** Human-readable. */
  readonly detail: string
}

const pingsUnansweredMax = 2

/** A connection to a server that tracks how many of the sent bytes the server has not read yet. */
export class NatsLink {
  readonly #nc: ClientConnection | HostConnection
  readonly #onStatus: (status: NatsLinkStatus) => void
  readonly #silence: SilenceWatch | undefined
  readonly #subscriptions: HostSubscription[] = []
  #connected = true
  /** When the connection was lost; undefined while it is not. */
  #lostMs: number | undefined
  #closing: Promise<void> | undefined
  /** Bytes sent since the server was last asked how far it has read. */
  #window = 0
  /** `#window`, plus the earlier windows that the server has not confirmed yet. A reconnect resets both. */
  #unread = 0
  /** Number of reconnects. Answers to pings from an earlier connection are ignored. */
  #reconnects = 0

  private constructor(nc: NatsConnection | BorrowedConnection | HostConnection, options: NatsLinkOptions) {
    this.#nc = nc
    this.#onStatus = options.onStatus
    if (options.findsSilence === true && !(nc instanceof BorrowedConnection || nc instanceof HostConnection)) {
      this.#silence = new SilenceWatch(nc, () => this.#onStatus({ type: 'silent', detail: `${this.address} is not responding` }))
    }
    void this.#watch()
  }

  /** @throws {Error} if no server answers, or it refuses the credentials */
  static async connect(options: NatsLinkOptions): Promise<NatsLink> {
    const { servers, connection, tls, name, waitForServer = false, reconnects, pingIntervalMs, inOrder = false } = options
    if (connection !== undefined) return new NatsLink(new BorrowedConnection(connection, reconnects), options)
    const { owner } = options
    if (owner !== undefined)
      return new NatsLink(await HostConnection.open({ ...options, owner, servers: [servers].flat() }), options)
    let link: NatsLink | undefined = undefined
    const nc = await connectToNats({
      servers: typeof servers === 'string' ? servers : [...servers],
      ...loginOptions(options),
      ...(tls === undefined ? {} : natsTls(tls, servers)),
      name,
      timeout: connectMsMax,
      waitOnFirstConnect: waitForServer,
      noRandomize: inOrder,
      reconnect: reconnects,
      maxReconnectAttempts: -1,
      // A restarting server may refuse credentials for a moment. Whether to give up is the supervisor's decision.
      ignoreAuthErrorAbort: reconnects,
      reconnectDelayHandler: () => reconnectPauseMs(link === undefined ? 0 : link.#outageMs),
      noAsyncTraces: true,
      ignoreClusterUpdates: true,
      pingInterval: pingIntervalMs,
      maxPingOut: pingsUnansweredMax
    })
    link = new NatsLink(nc, options)
    return link
  }

  get #outageMs(): number {
    return this.#lostMs === undefined ? 0 : performance.now() - this.#lostMs
  }

  get connected(): boolean {
    return this.#connected
  }

  /** Bytes sent to the server that it is not known to have read; exact to within a window of 2 MB. */
  get unread(): number {
    return this.#unread
  }

  get reconnects(): number {
    return this.#reconnects
  }

  /** `host:port` */
  get address(): string {
    return this.#nc.getServer()
  }

  /** The server accepts data but does not answer. */
  get isSilent(): boolean {
    return this.#silence?.isSilent === true
  }

  /** Whether the other end is a data thread instead of a nats-server. */
  get isThread(): boolean {
    return portOf(this.#nc.info) === 'thread'
  }

  /** The server's name, which is its host's; '' if unknown. */
  get server(): string {
    return this.#nc.info?.server_name ?? ''
  }

  /** @param queue one subscription of each queue group gets a message, chosen at random among those of all servers */
  subscribe(subject: string, callback: MsgCallback<Msg>, queue?: string): void {
    this.#subscriptions.push(this.#nc.subscribe(subject, queue === undefined ? { callback } : { callback, queue }))
  }

  /** Answers every request on that subject with the same payload. */
  answer(subject: string, payload: Uint8Array): void {
    const [cluster = ''] = subject.split('.', 1)
    this.subscribe(subject, (error, message) => {
      if (error === null && replySubject(cluster, message.reply) !== '') message.respond(payload)
    })
  }

  /** Answers the requests of `checkSubject`, each after an empty message to the inbox that it names. */
  answerChecks(cluster: string): void {
    const answer: MsgCallback<Msg> = (error, message) => {
      if (error !== null || replySubject(cluster, message.reply) === '') return
      const inbox = replySubject(cluster, checkedInbox(message.data))
      if (inbox !== '') this.#nc.publish(inbox, new Uint8Array(0))
      message.respond()
    }
    this.subscribe(checkSubject(cluster), answer, cluster)
  }

  /** @returns the payload of the first reply @throws {Error} if there is no answer in time */
  async ask(subject: string, timeoutMs: number): Promise<Uint8Array> {
    const reply = await this.#nc.request(subject, new Uint8Array(0), { timeout: timeoutMs })
    return reply.data
  }

  /** Waits until the server has read everything sent so far. @throws {Error} if the connection is lost meanwhile */
  async flush(): Promise<void> {
    await this.#nc.flush()
  }

  /** Whether the connection is closed for good. */
  get hasEnded(): boolean {
    return this.#nc.isClosed()
  }

  /** @returns whether the server has read everything sent so far, within `msMax` */
  async isRead(msMax: number): Promise<boolean> {
    let isRead = false
    const read = this.#nc.flush().then(() => {
      isRead = true
    })
    await this.#within(msMax, read)
    return isRead
  }

  /**
   * Publishes a copy of a frame.
   * @param reply subject for the server's report that nothing listens; '' for none
   * @throws {Error} if the server closed the connection in this turn, or reads too slowly
   */
  publish(subject: string, reply: string, frame: Writer): void {
    this.#nc.publish(subject, frame.view(), reply === '' ? undefined : { reply })
    this.#unread += frame.position
    this.#window += frame.position
    this.#silence?.sent()
    if (this.#window >= windowBytes) this.#confirmRead()
  }

  /** A server answers a ping once it has read everything before it. */
  #confirmRead(): void {
    const asked = this.#window
    const connection = this.#reconnects
    this.#window = 0
    // If the connection was lost, these bytes no longer wait either.
    const settled = (): void => {
      if (connection === this.#reconnects) this.#unread -= asked
      assert(this.#unread >= this.#window, 'the server confirms each window once, and only on its own connection')
    }
    this.#nc.flush().then(settled, settled)
  }

  async #watch(): Promise<void> {
    for await (const status of this.#nc.status()) {
      if (status.type === 'disconnect') {
        this.#lostMs ??= performance.now()
        this.#connected = false
        this.#silence?.stop()
        this.#onStatus({ type: 'disconnected', detail: status.server })
      } else if (status.type === 'reconnect') {
        this.#lostMs = undefined
        this.#reconnects++
        this.#unread = 0
        this.#window = 0
        this.#connected = this.#closing === undefined
        this.#onStatus({ type: 'reconnected', detail: status.server })
      } else if (status.type === 'ldm') {
        this.#onStatus({ type: 'leaving', detail: status.server })
      } else if (status.type === 'error') {
        this.#onStatus({ type: 'error', detail: status.error.message })
      }
    }
    this.#connected = false
    this.#silence?.stop()
    this.#onStatus({ type: 'closed', detail: '' })
  }

  /** Stops receiving, except for messages in flight. */
  async stopHearing(msMax: number): Promise<void> {
    const subscriptions = this.#subscriptions.splice(0)
    // If the connection is lost, nothing is in flight.
    if (this.#connected) await this.#within(msMax, Promise.allSettled(subscriptions.map(each => each.drain())))
  }

  /** Receives the messages in flight, then closes the connection. */
  async retire(): Promise<void> {
    this.#connected = false
    this.#silence?.stop()
    // If the server has ended or is frozen, there is nothing left to receive.
    await this.#within(retireMsMax, this.#nc.drain())
    await this.#nc.close().catch(() => {})
  }

  /** @param flushMsMax how long to wait until the server has read everything */
  close(flushMsMax: number): Promise<void> {
    this.#closing ??= this.#close(flushMsMax)
    return this.#closing
  }

  async #close(flushMsMax: number): Promise<void> {
    if (this.#connected) {
      this.#connected = false
      this.#silence?.stop()
      // If the connection was lost, messages are lost too, which at-most-once delivery allows.
      await this.#within(flushMsMax, this.#nc.flush())
    }
    await this.#nc.close()
  }

  /** Waits until `done` settles, `ms` have passed, or the connection closes. After a close, `done` may never settle. */
  async #within(ms: number, done: Promise<unknown>): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    const bound = new Promise<void>(resolve => {
      timer = setTimeout(resolve, ms)
    })
    await Promise.race([done.catch(() => {}), this.#nc.closed(), bound])
    clearTimeout(timer)
  }
}
