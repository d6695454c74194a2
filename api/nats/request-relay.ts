import { errors, headers as emptyHeaders, type Msg } from 'nats'
import type { HostConnection, HostSubscription } from '../../bus/nats/host-connection.ts'
import { isReachable, isServing, type RingView } from '../../actors/ring/ring-view.ts'
import {
  ownRequests,
  passedOnRequests,
  presenceSubject,
  progressSubject,
  requestGroup,
  type RequestKind,
  requestWildcard,
  ringSubject
} from '../../bus/subjects/subject.ts'
import { replySubject } from '../../bus/subjects/user-subject.ts'
import { isFault } from '../../model/fault.ts'
import type { Log } from '../../runtime/log.ts'
import { untilNextMs } from '../../runtime/time/clock.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { headersOf, heldHeader } from './connection.ts'
import { faultReply, sendReply } from './kv-reply.ts'
import { substituteShares } from './request-queue.ts'
import type { Pulse } from '../late/pulse.ts'

export interface RequestRelayOptions {
  /** Connection in the application account, with a door's credentials. The caller closes it. */
  readonly connection: Pick<HostConnection, 'subscribe' | 'publish' | 'request' | 'flush' | 'isClosed'>
  readonly cluster: string
  /** First token of the subjects for requests that any host of the datacenter may answer. */
  readonly requestPrefix: string
  /** Name of this host. */
  readonly host: string
  /** Kinds of requests that are forwarded, always together: those that the same threads serve. */
  readonly kinds: readonly RequestKind[]
  /** Measures the silences of the connection. The host that gets a request has not seen them. */
  readonly pulse?: Pulse
  readonly log: Log
  readonly metrics: Metrics
}

/** Interval at which the threads are asked whether they accept requests, in milliseconds. */
const checkMs = 2_000
/** The same interval while the threads accept none. */
const checkAgainMs = 100
/** Threads that neither confirm nor report progress within this time are considered not to accept requests. */
const answerMsMax = 1_000
/** Maximum number of other hosts among which the requests are divided. */
const targetsMax = 8
/** Marks a forwarded request. Two hosts whose threads hang must not send it back and forth. */
const forwardedHeader = 'Forwarded-By'

/**
 * Forwards requests from clients of this host's nats-server to other hosts while its own threads do not accept any: before they
 * start, after a crash, while they hang, and while the host stops. Replies go directly to the clients.
 */
export class RequestRelay {
  readonly #options: RequestRelayOptions
  readonly #forwarded: Counter
  readonly #progress: HostSubscription
  #reports = 0
  #subscriptions: HostSubscription[] = []
  #state: 'watching' | 'holding' | 'closed' = 'watching'
  #wake: () => void = () => {}
  /** Subject prefixes to which requests are forwarded: one for each chosen host, or the one for any host. */
  #targetPrefixes: readonly string[]
  /** Number of calls of `begin`. Confirmations that threads sent before the last call are ignored. */
  #begins = 0
  /** Forwarding is normal while the host starts and stops. In between it is a fault, whose start and end are logged. */
  #hasServed = false
  #level: 'debug' | 'info' = 'debug'

  constructor(options: RequestRelayOptions) {
    this.#options = options
    this.#targetPrefixes = [this.#anyHost]
    this.#forwarded = options.metrics.counter(
      'nats_requests_passed_on_total',
      'Requests of NATS clients that this host forwarded to other hosts because none of its own threads accepted them'
    )
    const { connection, requestPrefix, host, kinds } = options
    this.#progress = connection.subscribe(progressSubject(requestPrefix, host, kinds[0]!), {
      callback: () => void this.#reports++
    })
    void this.#watch()
  }

  /** Call when a thread is about to end. Forwarding starts at once, and lasts until a thread accepts requests again. */
  begin(): void {
    if (this.#state === 'watching') this.#startForwarding()
    this.#targetPrefixes = [this.#anyHost]
    this.#begins++
    this.#wake()
  }

  /**
   * Call when the threads are about to end for good. Forwarding starts at once, and lasts until `close`. Resolves once the server
   * has the subscriptions.
   */
  async hold(): Promise<void> {
    if (this.#state === 'watching') this.#state = 'holding'
    await this.#check()
    this.#wake()
    await this.#options.connection.flush().catch(() => {})
  }

  close(): void {
    this.#state = 'closed'
    this.#progress.unsubscribe()
    this.#stopForwarding()
    this.#wake()
  }

  get isForwarding(): boolean {
    return this.#subscriptions.length > 0
  }

  async #watch(): Promise<void> {
    while (this.#state !== 'closed')
      await this.#pause((await this.#check()) ? untilNextMs(performance.now(), checkMs) : checkAgainMs)
  }

  /** @returns whether threads of this host accept requests */
  async #check(): Promise<boolean> {
    const begins = this.#begins
    const reports = this.#reports
    const threadsAnswer = this.#state === 'watching' && ((await this.#threadsAnswer()) || this.#reports > reports)
    if (begins !== this.#begins) return false
    this.#hasServed ||= threadsAnswer
    const others = threadsAnswer ? undefined : await this.#otherHosts()
    if (others !== undefined && this.#state !== 'closed') this.#startForwarding()
    else this.#stopForwarding()
    // If the question went to a thread that hangs, the names are unknown, and the earlier prefixes still hold.
    if (others !== undefined && others.length > 0) this.#targetPrefixes = await this.#prefixesOf(others)
    return threadsAnswer
  }

  #startForwarding(): void {
    const { connection, cluster, requestPrefix, host, kinds, log } = this.#options
    if (this.isForwarding || connection.isClosed()) return
    this.#level = this.#hasServed && this.#state === 'watching' ? 'info' : 'debug'
    log[this.#level]({ kinds }, 'no thread of this host accepts requests of NATS clients: they are forwarded to other hosts')
    const own = ownRequests(requestPrefix, host)
    const callback = (error: Error | null, message: Msg): void => {
      if (error === null) this.#forward(message.subject.slice(own.length), message)
    }
    // A thread that hangs keeps its subscription. The relay subscribes many times, which leaves that thread a small share.
    this.#subscriptions = kinds.flatMap(kind =>
      Array.from({ length: substituteShares }, () =>
        connection.subscribe(requestWildcard(own, kind), { queue: requestGroup(cluster, requestPrefix, kind), callback })
      )
    )
  }

  #stopForwarding(): void {
    if (!this.isForwarding) return
    const subscriptions = this.#subscriptions
    this.#subscriptions = []
    for (const subscription of subscriptions) void subscription.drain().catch(() => {})
    this.#options.log[this.#level]({ kinds: this.#options.kinds }, 'requests of NATS clients are no longer forwarded')
  }

  /** @param request the subject without its first tokens */
  #forward(request: string, message: Msg): void {
    this.#forwarded.add()
    const { connection, cluster, host, log } = this.#options
    const { data, reply = '' } = message
    const headers = headersOf(message)
    // Another host could not read these headers either.
    if (isFault(headers)) return sendReply(connection, replySubject(cluster, reply), faultReply(headers), log)
    const prefix =
      headers?.has(forwardedHeader) === true
        ? undefined
        : this.#targetPrefixes[Math.floor(Math.random() * this.#targetPrefixes.length)]
    const marked = headers ?? emptyHeaders()
    marked.set(forwardedHeader, host)
    const heldMs = Math.floor(this.#options.pulse?.passed(performance.now()) ?? 0)
    if (heldMs > Number(marked.get(heldHeader))) marked.set(heldHeader, String(heldMs))
    try {
      connection.publish((prefix ?? this.#anyHost) + request, data, { reply, headers: marked })
    } catch (error) {
      log.debug({ error: String(error) }, 'a request could not be forwarded')
    }
  }

  get #anyHost(): string {
    return passedOnRequests(this.#options.requestPrefix)
  }

  async #threadsAnswer(host = this.#options.host): Promise<boolean> {
    const { requestPrefix, kinds } = this.#options
    const answer = await this.#ask(presenceSubject(requestPrefix, host, kinds[0]!))
    return typeof answer === 'object'
  }

  /**
   * Other hosts that can be reached, if their names are known. Undefined if there is none: NATS itself then tells clients that
   * nothing listens, which is faster than a timeout.
   */
  async #otherHosts(): Promise<readonly string[] | undefined> {
    const answer = await this.#ask(ringSubject(this.#anyHost))
    if (typeof answer !== 'object') return answer === 'silent' ? [] : undefined
    // A host that does not know the ring yet reports that in a header, and cannot serve requests.
    if (answer.headers?.has('Nats-Service-Error') === true) return undefined
    const others = answer.json<RingView>().hosts.filter(host => host.name !== this.#options.host && isReachable(host))
    if (others.length === 0) return undefined
    return (others.some(isServing) ? others.filter(isServing) : others).map(({ name }) => name)
  }

  /**
   * Chooses the hosts that get forwarded requests. A request to any host might reach the threads here, which may hang. So requests
   * go to named hosts whose threads answer. Threads of earlier releases never answer; if none does, requests go to any host.
   */
  async #prefixesOf(others: readonly string[]): Promise<readonly string[]> {
    const { requestPrefix } = this.#options
    const first = Math.floor(Math.random() * others.length)
    const asked = [...others.slice(first), ...others.slice(0, first)].slice(0, targetsMax)
    const answers = await Promise.all(asked.map(async host => ((await this.#threadsAnswer(host)) ? host : undefined)))
    const present = answers.filter(host => host !== undefined)
    return present.length === 0 ? [this.#anyHost] : present.map(host => ownRequests(requestPrefix, host))
  }

  async #ask(subject: string): Promise<Msg | 'silent' | 'no responders'> {
    try {
      return await this.#options.connection.request(subject, '', { timeout: answerMsMax })
    } catch (error) {
      // The error of a request wraps its cause.
      const hasResponders = ![error, (error as Error).cause].some(each => each instanceof errors.NoRespondersError)
      return hasResponders ? 'silent' : 'no responders'
    }
  }

  async #pause(ms: number): Promise<void> {
    await new Promise<void>(resolve => {
      const timer = setTimeout(resolve, ms)
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}
