import { limits } from '../../model/limits.ts'

/** Milliseconds since 1970. */
interface Timed {
  readonly atMs: number
}

/** How often a line was repeated since it was last written. */
export interface Repetition<L extends Timed> {
  readonly count: number
  readonly firstAtMs: number
  /** The latest occurrence. */
  readonly last: L
}

interface Known<L extends Timed> extends Repetition<L> {
  /** When the count is due to be written. If the count is still 0 then, the line is forgotten. */
  readonly endMs: number
}

/**
 * Counts repeated lines. The first line of a kind is written immediately. After that, only a count is written: first after
 * `logRepeatMsMin`, then every `logRepeatMsMax`, until an interval passes without a repeat.
 */
export class RepeatedLines<L extends Timed> {
  readonly #kinds = new Map<string, Known<L>>()
  readonly #write: (repetition: Repetition<L>) => void

  /** @param write is called with each count that has to be written */
  constructor(write: (repetition: Repetition<L>) => void) {
    this.#write = write
  }

  /**
   * @param nowMs time on a monotonic clock
   * @returns whether the line is the first of its kind, and has to be written
   */
  isNew(kind: string, line: L, nowMs: number): boolean {
    const old = this.#kinds.get(kind)
    if (old !== undefined && nowMs >= old.endMs) this.#end(kind, old, nowMs)
    const known = this.#kinds.get(kind)
    if (known !== undefined) {
      const firstAtMs = known.count === 0 ? line.atMs : known.firstAtMs
      this.#kinds.set(kind, { count: known.count + 1, firstAtMs, last: line, endMs: known.endMs })
      return false
    }
    this.#kinds.set(kind, { count: 0, firstAtMs: line.atMs, last: line, endMs: nowMs + limits.logRepeatMsMin })
    if (this.#kinds.size > limits.logKindsMax) this.#forgetOldest()
    return true
  }

  /** Time at which the next count has to be written; undefined if nothing was repeated. */
  get nextMs(): number | undefined {
    const ends = [...this.#kinds.values()].filter(({ count }) => count > 0).map(({ endMs }) => endMs)
    return ends.length === 0 ? undefined : Math.min(...ends)
  }

  /** Writes the counts whose interval is over. */
  endIntervals(nowMs: number): void {
    for (const [kind, known] of [...this.#kinds]) if (nowMs >= known.endMs) this.#end(kind, known, nowMs)
  }

  #end(kind: string, known: Known<L>, nowMs: number): void {
    if (known.count === 0) this.#kinds.delete(kind)
    else {
      this.#kinds.set(kind, { ...known, count: 0, endMs: nowMs + limits.logRepeatMsMax })
      this.#write(known)
    }
  }

  /** Forgets the kind that was seen first. */
  #forgetOldest(): void {
    const [[kind, known] = []] = this.#kinds
    if (kind === undefined || known === undefined) return
    this.#kinds.delete(kind)
    if (known.count > 0) this.#write(known)
  }
}
