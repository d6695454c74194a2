/** Number of bytes that count as the same load as one request. */
const bytesPerRequest = 4_096

export interface Load {
  readonly requests: number
  /** Bytes of the values that were sent and received. */
  readonly bytes: number
  /** Requests that failed or were refused. */
  readonly errors: number
}

/** One figure by which requests of all sizes can be compared. */
export function loadOf({ requests, bytes }: Load): number {
  return requests + bytes / bytesPerRequest
}

/** What one name caused since the last collection. */
export class LoadCount implements Load {
  requests = 0
  bytes = 0
  errors = 0
  /** Where the requests come from, unless that is clear from the name. */
  place = ''

  add(requests: number, bytes: number): void {
    this.requests += requests
    this.bytes += bytes
  }
}

export interface LoadsTaken {
  readonly named: readonly (readonly [name: string, load: LoadCount])[]
  /** The load of all names that are not listed. */
  readonly others: Load
}

/**
 * Counts load by name, for any number of names in bounded memory. The table holds up to twice `namesKept` names. When it is full,
 * the busiest half stays, so a busy name is not lost among many quiet ones.
 */
export class LoadCounts {
  readonly #namesKept: number
  #counts = new Map<string, LoadCount>()
  #others = new LoadCount()
  /** Successive requests often have the same name. */
  #lastName: string | undefined
  #last = this.#others

  constructor(namesKept: number) {
    this.#namesKept = namesKept
  }

  /** @returns the count for a name. Use it immediately: the next call to `take` removes it */
  countOf(name: string): LoadCount {
    if (name === this.#lastName) return this.#last
    let count = this.#counts.get(name)
    if (count === undefined) {
      if (this.#counts.size >= 2 * this.#namesKept) this.#prune()
      this.#counts.set(name, (count = new LoadCount()))
    }
    this.#lastName = name
    this.#last = count
    return count
  }

  /** Returns the counts since the last call, and resets them. */
  take(): LoadsTaken {
    if (this.#counts.size > this.#namesKept) this.#prune()
    const taken = { named: [...this.#counts], others: this.#others }
    this.#counts = new Map()
    this.#others = new LoadCount()
    this.#lastName = undefined
    return taken
  }

  #prune(): void {
    const ranked = [...this.#counts].sort(([, one], [, other]) => loadOf(other) - loadOf(one))
    for (const [, count] of ranked.splice(this.#namesKept)) {
      this.#others.add(count.requests, count.bytes)
      this.#others.errors += count.errors
    }
    this.#counts = new Map(ranked)
    this.#lastName = undefined
  }
}
