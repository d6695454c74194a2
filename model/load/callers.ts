import { limits } from '../limits.ts'

/** Time in which a caller's recent load fades to about a third. So that load is roughly its rate per second. */
const memoryMs = 1_000
/** A caller is always quiet below this recent load. */
const quietLoad = 32
/** Above that, it is quiet if the usual request comes from a caller with at least this many times its load. */
const quietFactor = 4
/** The load over which the usual caller is averaged. */
const loadAveraged = 256
/** A full table forgets the callers that have sent nothing for this long. */
const idleMs = 2 * memoryMs

/** One source of requests. `Callers` manages the fields. */
export class Caller {
  /** What it has asked for recently, in the unit of `loadOf`, as of `seenMs`. */
  load = 0
  seenMs = 0
  /** Number of its requests that wait. It is not forgotten while there are any. */
  size = 0
}

/**
 * Tells the callers of a door apart, and says which of them are quiet. A name gets an entry only with its second request. Until
 * then it shares one with all other strangers, so a client that changes its name for each request counts as one caller.
 */
export class Callers<C extends Caller> {
  readonly #newCaller: () => C
  readonly #known = new Map<string, C>()
  readonly #seenOnce = new Set<string>()
  readonly strangers: C
  /** The recent load of the caller of an average request. A flood dominates it, however many quiet callers there are. */
  #usualLoad = 0
  /** The caller that was last asked for, and when a different one was. */
  readonly #last = { name: '', isStranger: true, atMs: Number.NEGATIVE_INFINITY }
  #otherMs = Number.NEGATIVE_INFINITY
  #prunedMs = Number.NEGATIVE_INFINITY

  constructor(newCaller: () => C) {
    this.#newCaller = newCaller
    this.strangers = newCaller()
  }

  get size(): number {
    return this.#known.size
  }

  named(name: string, nowMs: number): C {
    const caller = this.#entryOf(name, nowMs)
    const last = this.#last
    const isStranger = caller === this.strangers
    if (name !== last.name && !(isStranger && last.isStranger)) this.#otherMs = last.atMs
    last.name = name
    last.isStranger = isStranger
    last.atMs = nowMs
    return caller
  }

  #entryOf(name: string, nowMs: number): C {
    const known = this.#known.get(name)
    if (known !== undefined) return known
    if (!this.#seenOnce.has(name) || !this.#makeRoom(nowMs)) {
      if (this.#seenOnce.size >= limits.strangersMax) this.#seenOnce.clear()
      this.#seenOnce.add(name)
      return this.strangers
    }
    const caller = this.#newCaller()
    caller.seenMs = nowMs
    this.#known.set(name, caller)
    return caller
  }

  /** Adds to what a caller has asked for, whether it is served or not. */
  count(caller: C, load: number, nowMs: number): void {
    caller.load = loadAt(caller, nowMs) + load
    caller.seenMs = nowMs
    this.#usualLoad += (caller.load - this.#usualLoad) * Math.min(1, load / loadAveraged)
  }

  /** Whether more than one caller has been asked for recently. */
  areSeveral(nowMs: number): boolean {
    return nowMs - this.#otherMs < memoryMs
  }

  /** Whether refusing this caller would hardly relieve the hosts. */
  isQuiet({ load }: C): boolean {
    return load < quietLoad || load * quietFactor < this.#usualLoad
  }

  #makeRoom(nowMs: number): boolean {
    if (this.#known.size >= limits.callersMax && nowMs - this.#prunedMs >= memoryMs) {
      this.#prunedMs = nowMs
      for (const [name, { seenMs, size }] of this.#known) if (size === 0 && nowMs - seenMs >= idleMs) this.#known.delete(name)
    }
    return this.#known.size < limits.callersMax
  }
}

function loadAt({ load, seenMs }: Caller, nowMs: number): number {
  return nowMs <= seenMs ? load : load * Math.exp((seenMs - nowMs) / memoryMs)
}
