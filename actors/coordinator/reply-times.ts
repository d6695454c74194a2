import { limits } from '../../model/limits.ts'
import type { Replica } from '../ring/ring-index.ts'

const share = 0.95
const hedgeMsMin = 10
const hedgeMsMax = 500
/** How far one reply may move the estimate, as a fraction of it. */
const step = 0.05

/**
 * Estimates how long replicas take to answer a read: a running 95th percentile in a single number. A slower reply raises it by
 * 19 times as much as a faster one lowers it, so it settles where one reply in 20 is slower.
 * @see Dean, Barroso: The Tail at Scale (CACM 2013): hedged requests; Robbins, Monro: A Stochastic Approximation Method (1951)
 */
export class ReplyTimes {
  #usualMs: number

  /** @param usualMs initial estimate */
  constructor(usualMs: number) {
    this.#usualMs = usualMs
  }

  record(tookMs: number): void {
    const usual = this.#usualMs
    this.#usualMs =
      tookMs > usual ? Math.min(hedgeMsMax, usual * (1 + step * share)) : Math.max(0.1, usual * (1 - step * (1 - share)))
  }

  /** 95 of 100 reads take less than this. */
  get usualMs(): number {
    return this.#usualMs
  }

  /** If a read has not completed after this time, it asks further replicas. */
  get hedgeMs(): number {
    return Math.max(hedgeMsMin, this.#usualMs)
  }

  /** A list waits longer. All its gets would start over and ask every owner, which a busy host cannot afford for one list in 20. */
  get listHedgeMs(): number {
    return Math.max(hedgeMsMin, 2 * this.#usualMs)
  }
}

const quickStep = 1.1
/** An owner is late only if it takes this many times as long as a quick one. */
const lateFactor = 8

/**
 * Estimates how long the quickest quarter of replicas take to store a list. Single slow hosts do not move that. If it is long, the
 * whole cluster is busy: a stand-in would be no quicker than an owner, and its hint would add work.
 */
export class WriteTimes {
  #quickMs = 1

  record(tookMs: number): void {
    this.#quickMs = tookMs > this.#quickMs ? this.#quickMs * quickStep : Math.max(1, this.#quickMs / quickStep ** 3)
  }

  /** How long a write waits for its owners at least. Stand-ins keep half of its time. */
  patienceMs(leftMs: number): number {
    return Math.min(lateFactor * this.#quickMs, leftMs / 2)
  }
}

/**
 * Threads of other hosts whose latest answer to a read was late. Reads avoid them, except those that ask all owners: these find
 * out at no cost when a thread is quick again.
 */
export class LateThreads {
  /** Addresses of their list servers. */
  readonly #late = new Set<string>()

  note({ address }: Replica['lists'], isLate: boolean): void {
    if (this.#late.size >= limits.hostsMax) this.#late.clear()
    if (isLate) this.#late.add(address)
    else if (this.#late.size > 0) this.#late.delete(address)
  }

  /** Whether to ask the replica only if the others are too few. */
  avoids({ host, lists }: Replica): boolean {
    return host.isAside === true || (this.#late.size > 0 && this.#late.has(lists.address))
  }
}
