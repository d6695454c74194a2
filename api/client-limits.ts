import { LimitNotes } from '../actors/ring/limit-notes.ts'
import type { Fault } from '../model/fault.ts'
import { limits } from '../model/limits.ts'
import {
  type Allowance,
  excessFault,
  isLimited,
  type LimitedRequest,
  type LimitKind,
  UseLimits
} from '../model/load/use-limits.ts'
import { soleShare, type UseShare } from '../model/load/use-table.ts'
import type { Log } from '../runtime/log.ts'
import type { Metrics } from '../runtime/metrics/metrics.ts'

export interface ClientLimitsOptions {
  readonly allowance: Allowance
  /** Set if the doors of other threads draw on the same allowances. */
  readonly share?: UseShare | undefined
  /** How errors describe a client that has no user name, such as `one address`. */
  readonly place: string
  readonly metrics: Metrics
  readonly log: Log
}

const settingOf: Readonly<Record<LimitKind, string>> = Object.freeze({
  requests: 'limits.requestsPerSecond',
  bytes: 'limits.bytesPerSecond',
  in_flight: 'limits.requestsInFlight',
  watchers: 'limits.watchers'
})

/** The name under which a client is counted. A place never contains a space, so it cannot collide with `user NAME`. */
export function clientNameOf(user: string | undefined, place: string): string {
  return user === undefined ? place : `user ${user}`
}

/** Enforces the limits of each client at one door. A user has one allowance, however it connects. */
export class ClientLimits {
  /** Whether there is any limit. If not, callers can skip all other methods. */
  readonly isAny: boolean
  readonly #options: ClientLimitsOptions
  readonly #use: UseLimits
  readonly #notes: LimitNotes

  constructor(options: ClientLimitsOptions) {
    this.#options = options
    this.isAny = isLimited(options.allowance)
    this.#use = new UseLimits(options.share ?? soleShare(this.isAny ? limits.ratedClientsMax : 1))
    this.#notes = new LimitNotes('client', options.metrics, options.log)
  }

  /**
   * Counts a request, unless its client is over a limit.
   * @param user undefined for the cluster's token, or without credentials
   * @param place connection or address, which names a client without a user
   */
  charge(user: string | undefined, place: string, request: LimitedRequest, nowMs: number): Fault | undefined {
    return this.#check(this.#options.allowance, user, place, request, nowMs)
  }

  /** Counts another operation of a message that was accepted, such as a batch. */
  chargeMore(user: string | undefined, place: string, nowMs: number): Fault | undefined {
    const { requestsPerSecond } = this.#options.allowance
    return this.#check({ requestsPerSecond }, user, place, { id: '', bytes: 0, deadlineMs: 0 }, nowMs)
  }

  #check(
    allowance: Allowance,
    user: string | undefined,
    place: string,
    request: LimitedRequest,
    nowMs: number
  ): Fault | undefined {
    if (!this.isAny) return undefined
    const name = clientNameOf(user, place)
    const excess = this.#use.begin(name, allowance, request, nowMs)
    if (excess === undefined) return undefined
    this.#notes.refused(excess.kind, name, nowMs)
    return excessFault(excess, user === undefined ? this.#options.place : `the user ${user}`, settingOf[excess.kind])
  }

  /**
   * Call when a request has been answered. Idempotent.
   * @param bytes size of the answer
   */
  end(id: string, bytes: number): void {
    if (this.#use.isHolding) this.#use.end(id, bytes)
  }
}
