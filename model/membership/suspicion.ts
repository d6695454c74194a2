const worst = 8

/**
 * How much a host trusts its own observations. 0 is healthy. Each failure that may be its own raises the score, and each success
 * lowers it. A slow host sees others as dead, so it probes less often and waits longer, by the factor 1 + score.
 * @see Dadgar et al.: Lifeguard (DSN 2018), section IV-A
 */
export class LocalHealth {
  #score = 0

  get score(): number {
    return this.#score
  }

  add(points: number): void {
    this.#score = Math.max(0, Math.min(worst, this.#score + points))
  }

  scale(ms: number): number {
    return ms * (1 + this.#score)
  }
}

/**
 * How long a suspected member has to refute, in milliseconds: `maxMs` at first, down to `minMs` as other members confirm the
 * suspicion.
 */
export interface SuspicionTimes {
  readonly minMs: number
  readonly maxMs: number
  /** Number of independent confirmations that reduce the time to `minMs`. */
  readonly confirmations: number
}

/** Shortest suspicion in a cluster of ten, in probe periods. */
const suspicionFactor = 4
/** Longest suspicion, as a multiple of the shortest. */
const patienceFactor = 6
const confirmationsMax = 3
/** How long signs of life keep a suspicion open, as a multiple of the shortest suspicion. */
const deafFactor = 15

/**
 * Suspicion times for a cluster of `members`. Gossip takes about log n periods to arrive, and so does a refutation. Small
 * clusters need fewer confirmations, because few members can give one.
 * @see Dadgar et al.: Lifeguard (DSN 2018), section IV-B
 */
export function suspicionTimes(members: number, periodMs: number): SuspicionTimes {
  const minMs = suspicionFactor * Math.max(1, Math.log10(Math.max(1, members))) * periodMs
  const confirmations = Math.max(0, Math.min(confirmationsMax, members - 3))
  return { minMs, maxMs: confirmations === 0 ? minMs : patienceFactor * minMs, confirmations }
}

/**
 * Suspicion of one member in one incarnation. The more members suspect it independently, the sooner it is considered down. A
 * single accuser may just as well be the faulty one.
 * @see Das, Gupta, Motivala: SWIM (DSN 2002), section 4.2; Dadgar et al.: Lifeguard (DSN 2018), section IV-B
 */
export class Suspicion {
  readonly incarnation: number
  readonly #times: SuspicionTimes
  readonly #accusers: Set<number>
  #startMs: number
  #latestStartMs: number

  /** @param accuser uid of the first member that suspects it */
  constructor(incarnation: number, accuser: number, nowMs: number, times: SuspicionTimes) {
    this.incarnation = incarnation
    this.#times = times
    this.#accusers = new Set([accuser])
    this.#startMs = nowMs
    this.#latestStartMs = nowMs + deafFactor * times.minMs
  }

  get startMs(): number {
    return this.#startMs
  }

  /** @returns whether the confirmation counts: the accuser is new, and more confirmations are needed */
  confirm(accuser: number): boolean {
    if (this.#accusers.size > this.#times.confirmations || this.#accusers.has(accuser)) return false
    this.#accusers.add(accuser)
    return true
  }

  /** Extends the suspicion by time in which this host was suspended, since that proves nothing. */
  postpone(ms: number): void {
    this.#startMs += ms
    this.#latestStartMs += ms
  }

  /** The member showed a sign of life: start over. But a member that keeps sending and never refutes hears nothing, and is of no use. */
  restart(nowMs: number): void {
    this.#startMs = Math.min(nowMs, this.#latestStartMs)
  }

  /** When the member is considered down. */
  get deadlineMs(): number {
    const { minMs, maxMs, confirmations } = this.#times
    if (confirmations === 0) return this.#startMs + minMs
    const share = Math.log(this.#accusers.size) / Math.log(confirmations + 1)
    return this.#startMs + Math.max(minMs, maxMs - (maxMs - minMs) * share)
  }
}
