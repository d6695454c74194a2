import { type Fault, fault } from '../fault.ts'
import { limits } from '../limits.ts'
import { type UseShare, UseTable } from './use-table.ts'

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

interface OpenRequest {
  readonly row: number
  readonly deadlineMs: number
  readonly bytesPerSecond: number
}

const sweepMs = 50

/** Enforces limits by name: for clients at a door, or for buckets at a coordinator. All threads of a table have one allowance. */
export class UseLimits {
  readonly #table: UseTable
  /** A request ends with its answer, or else at its deadline, since the answer may be sent from another place or not at all. */
  readonly #open = new Map<string, OpenRequest>()
  #nextSweepMs = Number.NEGATIVE_INFINITY

  constructor(share: UseShare) {
    this.#table = new UseTable(share)
  }

  /** Whether any request still needs a call to `end`. */
  get isHolding(): boolean {
    return this.#open.size > 0
  }

  /** Counts a request, unless it exceeds a limit. It replaces one in flight that has the same id. */
  begin(name: string, allowance: Allowance, request: LimitedRequest, nowMs: number): Excess | undefined {
    const { bytesPerSecond = 0, requestsInFlight = 0 } = allowance
    const { id, bytes, deadlineMs } = request
    const row = this.#table.rowOf(name, nowMs)
    if (bytesPerSecond === 0 && requestsInFlight === 0) return this.#charge(row, allowance, bytes, nowMs)
    this.#sweep(nowMs)
    // It is counted before the check, so that two threads cannot both take the last place.
    this.#table.enter(row, deadlineMs)
    const excess = this.#charge(row, allowance, bytes, nowMs)
    if (excess !== undefined) this.#table.leave(row)
    else {
      this.end(id, 0)
      this.#open.set(id, { row, deadlineMs, bytesPerSecond })
    }
    return excess
  }

  /** Notes that the request was answered. Idempotent. @param bytes size of the answer */
  end(id: string, bytes: number): void {
    const open = this.#open.get(id)
    if (open === undefined) return
    this.#open.delete(id)
    if (open.bytesPerSecond > 0) this.#table.spend(open.row, 'bytes', open.bytesPerSecond, bytes)
    this.#table.leave(open.row)
  }

  /** Ends all requests of this thread. */
  endAll(): void {
    for (const id of this.#open.keys()) this.end(id, 0)
  }

  #charge(row: number, allowance: Allowance, bytes: number, nowMs: number): Excess | undefined {
    const { requestsPerSecond = 0, bytesPerSecond = 0, requestsInFlight = 0 } = allowance
    const table = this.#table
    if (requestsInFlight > 0 && table.inFlight(row, nowMs) > requestsInFlight)
      return { kind: 'in_flight', limit: requestsInFlight, retryAfterMs: limits.overloadRetryMs }
    const bytesWaitMs = bytesPerSecond > 0 ? table.take(row, 'bytes', bytesPerSecond, 0, nowMs) : 0
    if (bytesWaitMs > 0) return { kind: 'bytes', limit: bytesPerSecond, retryAfterMs: bytesWaitMs }
    const waitMs = requestsPerSecond > 0 ? table.take(row, 'requests', requestsPerSecond, 1, nowMs) : 0
    if (waitMs > 0) return { kind: 'requests', limit: requestsPerSecond, retryAfterMs: waitMs }
    if (bytesPerSecond > 0) table.spend(row, 'bytes', bytesPerSecond, bytes)
    return undefined
  }

  /** Runs at most once every `sweepMs`, since it scans all requests. */
  #sweep(nowMs: number): void {
    if (nowMs < this.#nextSweepMs) return
    this.#nextSweepMs = nowMs + sweepMs
    for (const [id, { deadlineMs }] of this.#open) if (deadlineMs <= nowMs) this.end(id, 0)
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
  const detail = `${subject} is limited to ${limit} ${limit === 1 ? one : many} at this host (${setting}): retry in ${retryAfterMs} ms`
  return fault('rate_limited', detail, { limit, retryAfterMs, outcome: 'refused' })
}
