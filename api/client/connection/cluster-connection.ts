import { errors, type Msg } from 'nats'
import type { RingView } from '../../../actors/ring/ring-view.ts'
import { isRefusal } from '../../../bus/nats/nats-connect.ts'
import { inboxPrefixOf } from '../../../bus/nats/nats-login.ts'
import { tlsFailureOf } from '../../../bus/nats/nats-tls.ts'
import { performance } from '../../../bus/real-time.ts'
import { adminSubject, pairLimitHeader, ringSubject, timeHeader } from '../../../bus/subjects/subject.ts'
import { userOf } from '../../../model/access/user-token.ts'
import { membersOfFramed } from '../../../model/framed-reply.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { fault, faultStatus, type Fault, type FaultCode } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import { textOfBytes } from '../../json-value.ts'
import { checkAbort } from '../../requests/abort.ts'
import { PauseWatch } from '../../requests/blocked-time.ts'
import { ConnectionLost, errorOf, StoreError } from '../../requests/errors.ts'
import type { EventQueue } from '../watches/event-queue.ts'
import type { HostsTime } from './hosts-time.ts'
import { ringOfJson } from './ring-source.ts'
import { ServerConnection, type ServerCredentials } from './server-connection.ts'
import { StandingConnection } from './standing-connection.ts'
import type { StoreEvent, WatchOptions } from '../watches/watch.ts'
import { Watches } from '../watches/watches.ts'

const connectMsMax = 5_000
/** Pauses between the attempts of an admin request for which no host listens. */
const unheardPauseMsMin = 20
const unheardPauseMsMax = 200
/** Longest wait for a host to listen. Some requests have timeouts of many minutes, which are meant for their work. */
const unheardMsMax = limits.requestTimeoutMsMax

export interface ClusterConnectionOptions extends ServerCredentials {
  readonly servers: readonly string[]
  readonly cluster: string
  /** Other servers of the cluster to which this client may connect. */
  readonly others?: (() => readonly string[]) | undefined
  /** See `StandingOptions`. */
  readonly refused?: ((why: Fault | undefined) => void) | undefined
}

/** The client's connection for everything except data requests: the ring, events and administration. */
export class ClusterConnection {
  readonly pauses = new PauseWatch(systemClock)
  readonly #cluster: string
  readonly #user: string | undefined
  readonly #connection: StandingConnection
  readonly #watches: Watches
  #pairBytesMax: number | undefined

  private constructor(
    first: ServerConnection,
    { servers, cluster, others = () => [], refused, ...credentials }: ClusterConnectionOptions
  ) {
    this.#cluster = cluster
    this.#user = userOf(credentials.user, credentials.password)
    this.#connection = new StandingConnection(first, {
      servers,
      credentials,
      others,
      opened: connection => this.#watches.opened(connection),
      resumed: interruption => this.#watches.resumed(interruption),
      refused:
        refused &&
        (why => {
          if (why !== undefined) this.#watches.end(errorOf(why))
          refused(why)
        })
    })
    this.#watches = new Watches({
      cluster,
      inboxPrefix: inboxPrefixOf(credentials),
      place: () => this.#connection,
      errorOf: requestError
    })
    this.#watches.opened(first)
  }

  /** @throws {StoreError} no server answers, or the credentials are refused */
  static async connect(options: ClusterConnectionOptions): Promise<ClusterConnection> {
    const { servers } = options
    try {
      return new ClusterConnection(await ServerConnection.open(servers, options, connectMsMax), options)
    } catch (error) {
      throw connectError(error, servers)
    }
  }

  /** The highest limit that a host has sent with the ring. Hosts differ while the limit is changed, and each enforces its own. */
  get pairBytesMax(): number | undefined {
    return this.#pairBytesMax
  }

  /** Undefined while there is no connection. */
  get current(): ServerConnection | undefined {
    return this.#connection.current
  }

  /** See `StandingConnection`. */
  get failureText(): string {
    return this.#connection.failureText
  }

  /** @param time learns the time of the host that answers @throws {StoreError} */
  async ring(timeoutMs: number, time?: HostsTime): Promise<RingView> {
    const { message, tookMs } = await this.#request(ringSubject(this.#cluster), new Uint8Array(0), timeoutMs)
    time?.heard(Number(message.headers?.get(timeHeader)), tookMs)
    const limit = Number(message.headers?.get(pairLimitHeader))
    if (limit > (this.#pairBytesMax ?? 0)) this.#pairBytesMax = limit
    return ringOfJson(message.data)
  }

  /**
   * Sends an admin request.
   * @param signal keeps it from being sent later
   * @returns the JSON of its reply
   * @throws {StoreError}
   */
  async admin(
    name: string,
    request: Readonly<Record<string, unknown>>,
    timeoutMs: number,
    signal?: AbortSignal
  ): Promise<unknown> {
    const subject = adminSubject(this.#cluster, name, this.#user)
    const { data: reply } = await this.#requestUntilHeard(subject, Buffer.from(JSON.stringify(request)), timeoutMs, signal)
    if (reply.length === 0) return undefined
    const framed = membersOfFramed(reply)
    if (framed !== undefined) return framed
    const text = textOfBytes(reply)
    try {
      return JSON.parse(text)
    } catch {
      // Metrics are plain text, not JSON.
      return text
    }
  }

  /** Events of a bucket, until the queue ends. */
  watch(bucket: string, eventsMax: number, options: WatchOptions): EventQueue<StoreEvent> {
    const events = this.#watches.add(bucket, eventsMax, options)
    const { refusal } = this.#connection
    if (refusal !== undefined) events.end(errorOf(refusal))
    return events
  }

  async close(): Promise<void> {
    this.pauses.close()
    this.#watches.end()
    await this.#connection.close()
  }

  /** A starting host gives the ring before it takes admin requests. A request that no host has heard is safe to repeat. */
  async #requestUntilHeard(subject: string, data: Uint8Array, timeoutMs: number, signal?: AbortSignal): Promise<Msg> {
    const startedMs = performance.now()
    for (let pauses = 0, spentMs = 0; ; pauses++) {
      try {
        return (await this.#request(subject, data, timeoutMs - spentMs, signal)).message
      } catch (error) {
        if (!isUnheard(error)) throw error
        await pause(systemClock, backoffMs(pauses, unheardPauseMsMin, unheardPauseMsMax))
        spentMs = Math.round(performance.now() - startedMs)
        // An attempt without time for its reply would turn a certain failure into a timeout.
        if (spentMs + unheardPauseMsMax > Math.min(timeoutMs, unheardMsMax)) throw error
      }
    }
  }

  async #request(
    subject: string,
    data: Uint8Array,
    timeoutMs: number,
    signal?: AbortSignal
  ): Promise<{ message: Msg; tookMs: number }> {
    const holdMs = this.pauses.holdMs(systemClock.now())
    if (holdMs > 0) await pause(systemClock, holdMs)
    const startedMs = performance.now()
    const connection = await this.#connection.connection(timeoutMs)
    checkAbort(signal)
    const sentMs = performance.now()
    let message: Msg
    try {
      const leftMs = Math.max(1, timeoutMs - (sentMs - startedMs))
      // After a longer silence, a host refuses changes. The request for the ring has no payload, and changes nothing.
      message = await connection.request(
        subject,
        data,
        leftMs,
        data.length === 0 ? '' : `Carillon-Timeout: ${Math.ceil(leftMs)}\r\n`
      )
    } catch (error) {
      throw requestError(error, subject)
    }
    const status = message.headers?.get('Nats-Service-Error-Code') ?? ''
    if (status !== '') throw errorOf(serviceFault(status, message.headers?.get('Nats-Service-Error') ?? '', message.data))
    return { message, tookMs: performance.now() - sentMs }
  }
}

/** The fault from the body of the reply, or from its headers if the body has none. */
function serviceFault(status: string, description: string, data: Uint8Array): Fault {
  if (data.length > 0 && data[0] === 0x7b) {
    try {
      const text = textOfBytes(data)
      const { request_id: requestId, ...body } = JSON.parse(text) as Partial<Fault> & { readonly request_id?: string }
      const named = requestId === undefined ? {} : { requestId }
      if (typeof body.code === 'string' && Object.hasOwn(faultStatus, body.code))
        return { ...body, ...named, code: body.code, detail: body.detail ?? description }
    } catch {
      // The body is not a fault: use the headers.
    }
  }
  const named = /^([a-z_]+)(?::\s*|$)(.*)$/s.exec(description)
  if (named !== null && Object.hasOwn(faultStatus, named[1]!)) return fault(named[1] as FaultCode, named[2] || description)
  const code = (Object.keys(faultStatus) as FaultCode[]).find(each => String(faultStatus[each]) === status)
  return fault(code ?? 'internal', description === '' ? `the cluster answered with ${status}` : description)
}

type ErrorKind = typeof errors.TimeoutError | typeof errors.NoRespondersError | typeof errors.PermissionViolationError

/** The error of a request wraps its cause. */
function is(error: unknown, kind: ErrorKind): boolean {
  return error instanceof kind || (error as Error).cause instanceof kind
}

/** Whether a request failed because nothing listens on its subject. */
export function isUnheard(error: unknown): boolean {
  return is(error, errors.NoRespondersError)
}

/** Whether the server forbids the subject of a request, or that of its reply. */
export function isDenied(error: unknown): boolean {
  return is(error, errors.PermissionViolationError)
}

function requestError(error: unknown, subject: string): StoreError {
  if (error instanceof StoreError) return error
  if (is(error, errors.TimeoutError)) return errorOf(fault('timeout', `there was no answer on ${subject} in time`))
  if (isUnheard(error)) {
    const detail = `nothing is listening on ${subject}: check that a host of this cluster is up, and that these credentials may use it`
    return Object.assign(errorOf(fault('unavailable', detail)), { cause: new errors.NoRespondersError(subject) })
  }
  if (isDenied(error)) return errorOf(fault('forbidden', `these credentials may not use ${subject}`))
  return new ConnectionLost(fault('unavailable', `${subject}: ${(error as Error).message}`))
}

export function connectError(error: unknown, servers: readonly string[]): StoreError {
  if (error instanceof StoreError) return error
  const { message } = error as Error
  if (isRefusal(error)) {
    const detail = `${servers.join(', ')} refused the credentials, which are missing, wrong, expired or revoked: pass a valid token, a user and password, or the credentials for your own NATS servers`
    return errorOf(fault('unauthorized', detail))
  }
  const code = tlsFailureOf(error as Error)
  if (code !== undefined && code !== 'not offered') {
    const detail = `${servers.join(', ')}: the TLS handshake failed (${code}, ${message}): set tls.ca to the CA that signed the cluster’s certificates, and use an address that they are valid for`
    return Object.assign(errorOf(fault('unavailable', detail)), { cause: error })
  }
  if (code === 'not offered')
    return errorOf(
      fault('unavailable', `${servers.join(', ')} does not offer TLS: to connect without it, use nats:// and omit tls`)
    )
  const unreached = errorOf(fault('unavailable', `no server answers at ${servers.join(', ')}: ${message}`))
  unreached.cause = error
  return unreached
}

/** Whether an attempt to connect timed out without an answer from the server. */
export function isSilence(error: unknown): boolean {
  return error instanceof StoreError && error.cause instanceof errors.TimeoutError
}

/** Whether an attempt to connect found no server, as opposed to one that refused the client. */
export function isUnreached(error: unknown): boolean {
  return error instanceof StoreError && error.code === 'unavailable' && error.cause !== undefined && !isUnheard(error)
}
