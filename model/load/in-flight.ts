interface Entry {
  readonly name: string
  readonly untilMs: number
}

/**
 * Requests in flight, counted by name. A request ends when its answer is sent, or else at its deadline, since the answer may be
 * sent from another place or not at all.
 */
export class InFlight {
  readonly #entries = new Map<string, Entry>()
  readonly #counts = new Map<string, number>()
  #nextSweepMs = Number.NEGATIVE_INFINITY

  get size(): number {
    return this.#entries.size
  }

  /** @param max the limit for this name. Expired requests are removed only when the limit appears to be reached */
  isBelow(max: number, name: string, nowMs: number): boolean {
    if (this.#countOf(name) >= max) this.#expire(nowMs)
    return this.#countOf(name) < max
  }

  /** @param id unique among the requests in flight; an earlier request with the same id is replaced */
  begin(id: string, name: string, untilMs: number): void {
    this.end(id)
    this.#entries.set(id, { name, untilMs })
    this.#counts.set(name, this.#countOf(name) + 1)
  }

  /** @returns the name of the request; undefined if it had already ended */
  end(id: string): string | undefined {
    const entry = this.#entries.get(id)
    if (entry === undefined) return undefined
    this.#entries.delete(id)
    const left = this.#countOf(entry.name) - 1
    if (left > 0) this.#counts.set(entry.name, left)
    else this.#counts.delete(entry.name)
    return entry.name
  }

  #countOf(name: string): number {
    return this.#counts.get(name) ?? 0
  }

  /** Runs at most once every `sweepMs`, since it scans all requests. */
  #expire(nowMs: number): void {
    if (nowMs < this.#nextSweepMs) return
    this.#nextSweepMs = nowMs + sweepMs
    for (const [id, { untilMs }] of this.#entries) if (untilMs <= nowMs) this.end(id)
  }
}

const sweepMs = 50
