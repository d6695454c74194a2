import { type Fault, fault } from '../fault.ts'
import { InFlight } from './in-flight.ts'
import { limits } from '../limits.ts'
import { RateLimits } from './rate-limits.ts'

/** Limits on how much of a host one client, or all clients of a bucket, may use. 0 or undefined means no limit. */
export interface Allowance {
  readonly requestsPerSecond?: number | undefined
  /** Bytes of keys and values in requests and replies. */
  readonly bytesPerSecond?: number | undefined
  readonly requestsInFlight?: number | undefined
}

export type LimitKind = 'requests' | 'bytes' | 'in_flight' | 'watchers'

export interface LimitedRequest {
  /** Unique among the requests in flight. */
  readonly id: string
  /** Size of its key and value. */
  readonly bytes: number
  readonly deadlineMs: number
}

/** A limit that a request exceeds. */
export interface Excess {
  readonly kind: LimitKind
  readonly limit: number
  readonly retryAfterMs: number
}

export function isLimited({ requestsPerSecond = 0, bytesPerSecond = 0, requestsInFlight = 0 }: Allowance): boolean {
  return requestsPerSecond > 0 || bytesPerSecond > 0 || requestsInFlight > 0
}

/** Enforces limits by name: for clients at a door, or for buckets at a coordinator. */
export class UseLimits {
  readonly #requests: RateLimits
  readonly #bytes: RateLimits
  readonly #inFlight = new InFlight()

  /** @param namesMax maximum number of names that are tracked separately */
  constructor(namesMax: number) {
    this.#requests = new RateLimits(namesMax)
    this.#bytes = new RateLimits(namesMax)
  }

  /** Whether any request still needs a call to `end`. */
  get isHolding(): boolean {
    return this.#inFlight.size > 0
  }

  /**
   * Counts a request, unless it exceeds a limit.
   * @param threads number of threads that enforce the limits; each enforces an equal share
   */
  begin(name: string, allowance: Allowance, threads: number, request: LimitedRequest, nowMs: number): Excess | undefined {
    const { requestsPerSecond = 0, bytesPerSecond = 0, requestsInFlight = 0 } = allowance
    if (requestsInFlight > 0 && !this.#inFlight.isBelow(Math.ceil(requestsInFlight / threads), name, nowMs))
      return { kind: 'in_flight', limit: requestsInFlight, retryAfterMs: limits.overloadRetryMs }
    const bytesWaitMs = bytesPerSecond > 0 ? this.#bytes.wait(name, bytesPerSecond / threads, nowMs) : 0
    if (bytesWaitMs > 0) return { kind: 'bytes', limit: bytesPerSecond, retryAfterMs: bytesWaitMs }
    const waitMs = requestsPerSecond > 0 ? this.#requests.take(name, requestsPerSecond / threads, nowMs) : 0
    if (waitMs > 0) return { kind: 'requests', limit: requestsPerSecond, retryAfterMs: waitMs }
    if (bytesPerSecond > 0) this.#bytes.spend(name, request.bytes)
    if (bytesPerSecond > 0 || requestsInFlight > 0) this.#inFlight.begin(request.id, name, request.deadlineMs)
    return undefined
  }

  /** Notes that the request was answered. @param bytes size of the answer */
  end(id: string, bytes: number): void {
    const name = this.#inFlight.end(id)
    if (name !== undefined && bytes > 0) this.#bytes.spend(name, bytes)
  }
}

const units: Readonly<Record<LimitKind, readonly [one: string, many: string]>> = Object.freeze({
  requests: ['request per second', 'requests per second'],
  bytes: ['byte per second', 'bytes per second'],
  in_flight: ['request in flight', 'requests in flight'],
  watchers: ['open feed', 'open feeds']
})

/**
 * @param subject what is limited, such as `bucket orders` or `one address`
 * @param setting where the limit is set
 */
export function excessFault({ kind, limit, retryAfterMs }: Excess, subject: string, setting: string): Fault {
  const [one, many] = units[kind]
  const detail = `${subject} may have ${limit} ${limit === 1 ? one : many} at this host (${setting}): retry in ${retryAfterMs} ms`
  return fault('rate_limited', detail, { limit, retryAfterMs, outcome: 'refused' })
}
