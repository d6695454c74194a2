import { errors, type Msg, type MsgCallback, type NatsConnection, type Subscription } from 'nats'
import { BorrowedConnection, type ClientConnection } from '../../../bus/nats/borrowed-connection.ts'
import { unnamedClient } from '../../../bus/nats/connection-name.ts'
import { connectToNats, loginOptions } from '../../../bus/nats/nats-connect.ts'
import type { NatsLogin } from '../../../bus/nats/nats-login.ts'
import { natsTls, type TlsMaterial } from '../../../bus/nats/nats-tls.ts'
import { realWallMs } from '../../../bus/real-time.ts'
import { portOf } from '../../../bus/nats/server-search.ts'
import { SilenceWatch } from '../../../bus/nats/silence-watch.ts'
import { fault } from '../../../model/fault.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import { errorOf } from '../../requests/errors.ts'
import { timeoutAfter } from '../../requests/blocked-time.ts'
import { withHeaders } from '../../../bus/nats/nats-wire.ts'

export interface ServerCredentials extends NatsLogin {
  /** Name of the connection, by which operators recognize it; default: none. */
  readonly name?: string | undefined
  readonly tls: TlsMaterial | undefined
}

/** Interval at which a quiet connection is checked. Connections with watches are checked more often. */
const pingIntervalMs = 5_000
const pingsUnansweredMax = 2
/** Number of successive checks without an answer after which a connection is closed. */
const checksUnansweredMax = 3
/** The library's own timeout comes this much later than ours, since it would pass a reply that waits for a blocked program. */
const blockedMsMax = 60_000
/** What NATS puts around the lines of headers. */
const headerFrameBytes = 'NATS/1.0\r\n\r\n'.length

/** Why a connection ended. */
export type ConnectionEnd = 'connection-lost' | 'server-silent'

/** One connection to one server. It never reconnects by itself. */
export class ServerConnection {
  readonly #nc: ClientConnection
  readonly #requests = new Set<Promise<Msg>>()
  readonly #silence: SilenceWatch | undefined
  #unanswered = 0
  #provenMs = realWallMs()
  #isSilent = false
  /** Resolves when the connection has ended, on either side. */
  readonly ended: Promise<ConnectionEnd>
  /** Resolves when the server announces that it is about to stop; never if it does not. */
  readonly leaving: Promise<void>

  private constructor(nc: NatsConnection | BorrowedConnection) {
    this.#nc = nc
    this.#silence = nc instanceof BorrowedConnection ? undefined : new SilenceWatch(nc, () => this.#giveUp())
    this.ended = nc.closed().then(() => {
      this.#silence?.stop()
      return this.#isSilent ? 'server-silent' : 'connection-lost'
    })
    this.leaving = new Promise(resolve => void this.#watchForShutdown(resolve))
  }

  /** @throws {Error} no server answers in time, or it refuses the credentials */
  static async open(
    servers: readonly string[],
    { name = unnamedClient, tls, ...login }: ServerCredentials,
    timeoutMs: number
  ): Promise<ServerConnection> {
    if (login.connection !== undefined) return new ServerConnection(new BorrowedConnection(login.connection, false))
    const nc = await connectToNats({
      servers: [...servers],
      ...loginOptions(login),
      ...(tls === undefined ? {} : natsTls(tls, servers)),
      name,
      timeout: timeoutMs,
      reconnect: false,
      noAsyncTraces: true,
      ignoreClusterUpdates: true,
      pingInterval: pingIntervalMs,
      maxPingOut: pingsUnansweredMax
    })
    return new ServerConnection(nc)
  }

  /** `host:port` */
  get address(): string {
    return this.#nc.getServer()
  }

  /** Identifies the current run of the server. */
  get serverId(): string {
    return this.#nc.info?.server_id ?? ''
  }

  /** A host's own server is named after the host. */
  get serverName(): string {
    return this.#nc.info?.server_name ?? ''
  }

  /** Name of the server's NATS cluster. At a host's own server, it begins with the name of the host's cluster. */
  get serverCluster(): string {
    return this.#nc.info?.cluster ?? ''
  }

  /** Whether the other end is a data thread instead of a nats-server. */
  get isThread(): boolean {
    return portOf(this.#nc.info) === 'thread'
  }

  /** Whether the connection accepts subscriptions; a retiring one does not. */
  get isOpen(): boolean {
    return !this.#isSilent && !this.#nc.isClosed() && !this.#nc.isDraining()
  }

  /** Wall-clock time up to which the server is known to have delivered everything. */
  get provenMs(): number {
    return this.#provenMs
  }

  subscribe(subject: string, callback: MsgCallback<Msg>): Subscription {
    return this.#nc.subscribe(subject, {
      callback: (error, message) => {
        // Any traffic counts, because the reply to a ping may be queued behind many messages.
        this.#unanswered = 0
        void callback(error, message)
      }
    })
  }

  publish(subject: string, payload: Uint8Array, reply: string): void {
    this.#nc.publish(subject, payload, { reply })
  }

  async request(subject: string, payload: Uint8Array, timeoutMs: number, headers = ''): Promise<Msg> {
    const size = payload.length + (headers === '' ? 0 : headerFrameBytes + headers.length)
    const limit = this.#nc.info?.max_payload ?? size
    if (size > limit) {
      const detail = `the request on ${subject} is ${size} bytes, over the limit of ${limit} for a message: make it smaller`
      throw errorOf(fault('too_large', detail, { limit, size, outcome: 'refused' }))
    }
    this.#silence?.sent()
    const reply = new Promise<Msg>((resolve, reject) => {
      const timer = timeoutAfter(systemClock, timeoutMs, () => reject(new errors.TimeoutError()))
      this.#nc
        .request(subject, payload, { timeout: timeoutMs + blockedMsMax, ...withHeaders(headers) })
        .finally(() => timer.cancel())
        .then(resolve, reject)
    })
    this.#requests.add(reply)
    try {
      return await reply
    } finally {
      this.#requests.delete(reply)
    }
  }

  /** Waits until the server has read everything that was sent. @throws {Error} the connection ends first */
  async flush(): Promise<void> {
    const askedMs = realWallMs()
    await this.#nc.flush()
    this.#provenMs = askedMs
    this.#unanswered = 0
  }

  /**
   * Checks whether the server still answers; call it regularly. After several checks without an answer, the connection is closed.
   * @returns whether the previous check was answered
   */
  look(): boolean {
    const answers = this.#unanswered === 0
    if (this.#unanswered >= checksUnansweredMax) this.#giveUp()
    else {
      this.#unanswered += 1
      this.flush().catch(() => {
        // The connection has ended, which `ended` reports.
      })
    }
    return answers
  }

  /** Closes the connection because its server is silent. */
  #giveUp(): void {
    this.#isSilent = true
    void this.close()
  }

  async close(): Promise<void> {
    await this.#nc.close()
  }

  /** Waits for replies and messages that are on their way, then closes the connection. */
  async retire(): Promise<void> {
    await Promise.allSettled(this.#requests)
    await this.#nc.drain().catch(() => this.close())
  }

  async #watchForShutdown(leaving: () => void): Promise<void> {
    for await (const { type } of this.#nc.status()) if (type === 'ldm') leaving()
  }
}
