import { isRefusal } from '../../../bus/nats/nats-connect.ts'
import { tlsFailureOf } from '../../../bus/nats/nats-tls.ts'
import { reconnectPauseMs, reconnectStepMs } from '../../../bus/nats/reconnect-pause.ts'
import { lingering, propagation } from '../../../bus/nats/server-waits.ts'
import { clearTimeout, performance, setTimeout, wait } from '../../../bus/real-time.ts'
import { greetingServers, tlsFor } from '../../../bus/nats/server-search.ts'
import { closedDetail, type Fault, fault } from '../../../model/fault.ts'
import { errorOf } from '../../requests/errors.ts'
import { expiryText, warnOfCertificate } from './client-tls.ts'
import { type ConnectionEnd, ServerConnection, type ServerCredentials } from './server-connection.ts'

/** Timeout for a server that has sent its greeting, at the start of an outage. */
const answerMsMax = 2_000
/** When a server freezes, all its clients leave it at once. Each waits for a random part of this time. */
const spreadMs = 200
/** Most announced shutdowns that are remembered. */
const leavingMax = 64
/** Refused logins after which the credentials count as invalid. A single one may come from a server that is reloading its users. */
const refusalsMin = 2
/** Additional pause between logins with invalid credentials. An admin may still extend the user's access. */
const refusedPauseMs = 1_000

const accessEnded = fault(
  'unauthorized',
  'the cluster no longer accepts the credentials of this client, which have expired or were revoked: ask an admin for access'
)

/** Messages may be missing from `fromMs` on, in wall-clock time. */
export interface Interruption {
  readonly fromMs: number
  readonly why: ConnectionEnd
}

export interface StandingOptions {
  readonly servers: readonly string[]
  readonly credentials: ServerCredentials
  /** Other servers of the cluster to which this client may connect. */
  readonly others: () => readonly string[]
  /** Called to subscribe on a new connection. The previous one may still deliver messages. */
  readonly opened: (connection: ServerConnection) => void
  /** Called when all messages arrive again after an interruption. */
  readonly resumed: (interruption: Interruption) => void
  /**
   * Called when all servers that answer refuse the credentials, and with undefined when one accepts them again. If it is missing,
   * a refusal counts as an outage.
   */
  readonly refused: ((why: Fault | undefined) => void) | undefined
}

/**
 * A connection that is replaced when it is lost or its server falls silent, by one to another server if necessary. If a server
 * announces its shutdown, the client first subscribes at another one and then leaves.
 */
export class StandingConnection {
  readonly #options: StandingOptions
  /** Ids of servers that have announced their shutdown. */
  readonly #leaving = new Set<string>()
  /** Replaced connections that are not closed yet. */
  readonly #replaced = new Set<ServerConnection>()
  #current: ServerConnection | undefined
  #interruption: Interruption | undefined = undefined
  #waiting: (() => void)[] = []
  /** Logins that were refused since the last one that succeeded. */
  #refusals = 0
  #refusal: Fault | undefined = undefined
  /** Why the latest round of the search found no server. */
  #failure: string | undefined = undefined
  /** Whether this search has warned of a certificate. */
  #hasWarned = false
  /** Ends the pause of a search, which would keep the program alive. */
  #endPause = (): void => {}
  #isSearching = false
  #isClosed = false

  constructor(first: ServerConnection, options: StandingOptions) {
    this.#options = options
    this.#current = first
    this.#follow(first)
  }

  /** Undefined while there is no connection. */
  get current(): ServerConnection | undefined {
    return this.#current
  }

  /** Whether messages may currently be missing. It ends with `resumed`. */
  get isInterrupted(): boolean {
    return this.#interruption !== undefined
  }

  /** Set while the cluster refuses the credentials. */
  get refusal(): Fault | undefined {
    return this.#refusal
  }

  /** Why the client could not reconnect, to be appended to an error's text; '' if no attempt has failed. */
  get failureText(): string {
    return this.#failure === undefined ? '' : `; the last connection attempt failed for ${this.#failure}`
  }

  /** @throws {StoreError} no connection was established in time, or the credentials are refused */
  async connection(timeoutMs: number): Promise<ServerConnection> {
    if (this.#current === undefined && !this.#isClosed && this.#refusal === undefined) {
      let timer: NodeJS.Timeout | undefined
      await new Promise<void>(resolve => {
        timer = setTimeout(resolve, timeoutMs)
        this.#waiting.push(resolve)
      })
      clearTimeout(timer)
    }
    if (this.#current !== undefined) return this.#current
    if (this.#refusal !== undefined && !this.#isClosed) throw errorOf(this.#refusal)
    const detail = this.#isClosed
      ? closedDetail
      : `no server of the cluster answered within ${timeoutMs} ms: try again${this.failureText}`
    throw errorOf(fault('unavailable', detail))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#endPause()
    const last = this.#current
    this.#use(undefined)
    const connections = [...(last === undefined ? [] : [last]), ...this.#replaced]
    await Promise.all(connections.map(connection => connection.close()))
  }

  #follow(connection: ServerConnection): void {
    void connection.ended.then(why => {
      if (this.#current !== connection || this.#isClosed) return
      this.#current = undefined
      this.#interruption ??= { fromMs: connection.provenMs, why }
      const pauseMs = why === 'server-silent' ? Math.random() * spreadMs : 0
      void wait(pauseMs).then(() => this.#search(connection.address))
    })
    void connection.leaving.then(() => {
      if (this.#leaving.size >= leavingMax) this.#leaving.clear()
      this.#leaving.add(connection.serverId)
      if (this.#current === connection && !this.#isClosed) void this.#search(connection.address)
    })
  }

  #use(connection: ServerConnection | undefined): void {
    this.#current = connection
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
  }

  /** Searches until it finds a server that stays up. @param left server to try last */
  async #search(left: string): Promise<void> {
    if (this.#isSearching) return
    this.#isSearching = true
    this.#hasWarned = false
    const sinceMs = performance.now()
    while (!this.#isClosed && (this.#current === undefined || this.#leaving.has(this.#current.serverId))) {
      const outageMs = performance.now() - sinceMs
      const next = await this.#open(left, outageMs)
      this.#noteRefusal(this.#current === undefined && this.#refusals >= refusalsMin ? accessEnded : undefined)
      if (next !== undefined && (await this.#moveTo(next, reconnectStepMs(answerMsMax, outageMs)))) continue
      await next?.close()
      if (!this.#isClosed) await this.#pause(performance.now() - sinceMs)
    }
    this.#isSearching = false
  }

  async #pause(outageMs: number): Promise<void> {
    // A look at the application's connection costs no server anything.
    const pauseMs = reconnectPauseMs(this.#options.credentials.connection === undefined ? outageMs : 0)
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>(resolve => {
      timer = setTimeout(resolve, pauseMs + (this.#refusal === undefined ? 0 : refusedPauseMs))
      this.#endPause = resolve
    })
    clearTimeout(timer)
  }

  #noteRefusal(why: Fault | undefined): void {
    if (why === this.#refusal || this.#options.refused === undefined) return
    this.#refusal = why
    // Callers that wait for a connection get the error.
    if (why !== undefined) this.#use(undefined)
    this.#options.refused(why)
  }

  /** @returns false if the server stopped or fell silent meanwhile */
  async #moveTo(next: ServerConnection, limitMs: number): Promise<boolean> {
    this.#options.opened(next)
    const isFlushed = await Promise.race([next.flush().then(() => true), wait(limitMs).then(() => false)]).catch(() => false)
    if (!isFlushed || this.#isClosed) return false
    // Requests can already use the new connection.
    if (this.#current === undefined) this.#use(next)
    await propagation()
    const before = this.#current === next ? undefined : this.#current
    if (!next.isOpen || this.#isClosed) {
      this.#use(before)
      return false
    }
    this.#use(next)
    this.#follow(next)
    const interruption = this.#interruption
    this.#interruption = undefined
    if (interruption !== undefined) this.#options.resumed(interruption)
    if (before !== undefined) void this.#retire(before)
    return true
  }

  async #retire(connection: ServerConnection): Promise<void> {
    this.#replaced.add(connection)
    await lingering()
    await connection.retire()
    this.#replaced.delete(connection)
  }

  /** @returns undefined if no server answers at the moment */
  async #open(left: string, outageMs: number): Promise<ServerConnection | undefined> {
    const { servers, others, credentials } = this.#options
    // The application's connection finds a server by itself.
    if (credentials.connection !== undefined)
      return ServerConnection.open(servers, credentials, answerMsMax).catch(() => undefined)
    let failure: Failure | undefined
    const failed = (server: string, why: Error): void => void (failure ??= failureAt(server, why, undefined))
    for await (const server of greetingServers(left, servers, others(), credentials.tls, { outageMs, failed })) {
      if (this.#isClosed) break
      const shown = { ...credentials, tls: tlsFor(server, servers, credentials.tls) }
      const found = await ServerConnection.open([server], shown, reconnectStepMs(answerMsMax, outageMs)).catch((error: Error) => {
        // A server that greets and then fails says more than one that is down.
        failure = failureAt(server, error, expiryText(credentials.tls))
        if (isRefusal(error) && this.#current === undefined) this.#refusals++
        return undefined
      })
      if (found === undefined) continue
      this.#refusals = 0
      this.#failure = undefined
      if (!this.#leaving.has(found.serverId)) return found
      await found.close()
    }
    this.#noteFailure(failure)
    return undefined
  }

  /** A bad certificate does not pass by itself, and a program that only watches or follows a feed would see no error. */
  #noteFailure(failure: Failure | undefined): void {
    this.#failure = failure?.text
    if (this.#hasWarned || this.#isClosed || this.#options.refused === undefined || failure?.isCertificate !== true) return
    this.#hasWarned = true
    warnOfCertificate(`the client cannot reconnect to ${failure.text}`)
  }
}

/** Why an attempt to connect has failed. */
interface Failure {
  readonly text: string
  readonly isCertificate: boolean
}

/** @param expiry set if the client's own certificate has expired */
function failureAt(server: string, error: Error, expiry: string | undefined): Failure {
  const isTls = ![undefined, 'not offered'].includes(tlsFailureOf(error))
  const why = expiry ?? (error.message.trim() || 'it cannot be reached')
  // A server's alert may say no more than "unknown ca".
  const advice = isTls && !why.includes('certificate') ? ': check the certificates of client and server' : ''
  return { text: `${server}: ${why}${advice}`, isCertificate: isTls || expiry !== undefined }
}
