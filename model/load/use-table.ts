import { hash53 } from '../hash.ts'

/** The memory of a `UseTable`. It is a plain value, so that it can be sent to threads. */
export interface UseMemory {
  readonly buffer: SharedArrayBuffer
  readonly rows: number
  readonly threads: number
}

/** One thread's access to a table. */
export interface UseShare {
  readonly memory: UseMemory
  readonly thread: number
  /** What to add to the thread's clock to get one that all threads have in common. */
  readonly clockOffsetMs: number
}

export type Rate = 'requests' | 'bytes'

const nameColumn = 0
/** A rate's token bucket is a single number: the time at which it is full again, in nanoseconds. */
const fullAtColumn = Object.freeze({ requests: 1, bytes: 2 })
/** The limit under which that time was computed. */
const limitColumn = Object.freeze({ requests: 3, bytes: 4 })
const commonColumns = 5
/** Each thread has a column for the number of its requests in flight, and one for the latest of their deadlines. */
const countColumn = (thread: number): number => commonColumns + 2 * thread
const deadlineColumn = (thread: number): number => countColumn(thread) + 1

/** Names that find no row share this one. So a client cannot evade its limit by inventing new names. */
const overflowRow = 0
const probesMax = 32
const nsPerMs = 1e6
const nsPerSecond = 1e9
/** After a pause, a burst may use the tokens of this much time. */
const burstNs = nsPerSecond
/** These keep times within 64 bits: 146 years, and 13 days. */
const timeNsMax = 2 ** 62
const costNsMax = 2 ** 50

/** @param namesMax how many names can be busy at once, and still be counted separately */
export function useMemory(namesMax: number, threads: number): UseMemory {
  const rows = 1 + 2 * namesMax
  return { buffer: new SharedArrayBuffer(rows * countColumn(threads) * BigInt64Array.BYTES_PER_ELEMENT), rows, threads }
}

/** A table for a single thread. */
export function soleShare(namesMax: number): UseShare {
  return { memory: useMemory(namesMax, 1), thread: 0, clockOffsetMs: 0 }
}

/**
 * What each client or bucket uses of a host: a hash table that all its data threads share. A thread may be killed at any point, so
 * there is no lock, and each change is one atomic operation. If a row changes hands just as a thread has found it, one request
 * counts for the wrong name.
 */
export class UseTable {
  readonly #cells: BigInt64Array
  readonly #share: UseShare

  constructor(share: UseShare) {
    this.#share = share
    this.#cells = new BigInt64Array(share.memory.buffer)
    // The requests of the thread that this one replaces have ended with it.
    const counts = this.#cells.subarray(this.#at(0, countColumn(share.thread)), this.#at(0, deadlineColumn(share.thread)))
    counts.fill(0n)
  }

  /** Finds the name's row, or takes an idle one. */
  rowOf(name: string, nowMs: number): number {
    const hash = hash53(Buffer.from(name))
    const id = BigInt(hash)
    const rows = this.#share.memory.rows - 1
    const rowAt = (probe: number): number => 1 + (((hash % rows) + probe) % rows)
    for (let probe = 0; probe < probesMax; probe++) if (this.#load(rowAt(probe), nameColumn) === id) return rowAt(probe)
    for (let probe = 0; probe < probesMax; probe++) {
      const row = rowAt(probe)
      const holder = this.#load(row, nameColumn)
      if (this.#isIdle(row, nowMs)) Atomics.compareExchange(this.#cells, this.#at(row, nameColumn), holder, id)
      if (this.#load(row, nameColumn) === id) return row
    }
    return overflowRow
  }

  /**
   * Takes tokens if there is at least one. If there are too few, later requests wait for the rest.
   * @param perSecond the current limit, > 0; if it has changed, the bucket starts over
   * @returns 0 if the request may pass; else the milliseconds until the next token
   */
  take(row: number, rate: Rate, perSecond: number, tokens: number, nowMs: number): number {
    const at = this.#at(row, fullAtColumn[rate])
    const limit = BigInt(Math.ceil(perSecond))
    const before = Atomics.exchange(this.#cells, this.#at(row, limitColumn[rate]), limit)
    if (before !== limit && before !== 0n) Atomics.store(this.#cells, at, 0n)
    const now = this.#timeOf(nowMs)
    const slackNs = Math.max(0, burstNs - Math.floor(nsPerSecond / perSecond))
    // This repeats only if another thread has just succeeded.
    for (;;) {
      const fullAt = Atomics.load(this.#cells, at)
      const waitNs = Number(fullAt - now) - slackNs
      if (waitNs > 0) return Math.ceil(waitNs / nsPerMs)
      const next = (fullAt > now ? fullAt : now) + costOf(tokens, perSecond)
      if (Atomics.compareExchange(this.#cells, at, fullAt, next) === fullAt) return 0
    }
  }

  /** Takes further tokens for a request that `take` has let through. */
  spend(row: number, rate: Rate, perSecond: number, tokens: number): void {
    Atomics.add(this.#cells, this.#at(row, fullAtColumn[rate]), costOf(tokens, perSecond))
  }

  /** Counts a request as in flight. The thread's count lapses with its last deadline, since it may never call `leave`. */
  enter(row: number, deadlineMs: number): void {
    Atomics.add(this.#cells, this.#at(row, countColumn(this.#share.thread)), 1n)
    const [at, deadline] = [this.#at(row, deadlineColumn(this.#share.thread)), this.#timeOf(deadlineMs)]
    if (deadline > Atomics.load(this.#cells, at)) Atomics.store(this.#cells, at, deadline)
  }

  leave(row: number): void {
    const { thread } = this.#share
    if (Atomics.sub(this.#cells, this.#at(row, countColumn(thread)), 1n) === 1n)
      Atomics.store(this.#cells, this.#at(row, deadlineColumn(thread)), 0n)
  }

  /** The requests in flight on all threads. */
  inFlight(row: number, nowMs: number): number {
    const now = this.#timeOf(nowMs)
    let sum = 0
    for (let thread = 0; thread < this.#share.memory.threads; thread++)
      if (this.#load(row, deadlineColumn(thread)) > now) sum += Number(this.#load(row, countColumn(thread)))
    return sum
  }

  #isIdle(row: number, nowMs: number): boolean {
    const now = this.#timeOf(nowMs)
    const isFull = this.#load(row, fullAtColumn.requests) <= now && this.#load(row, fullAtColumn.bytes) <= now
    return isFull && this.inFlight(row, nowMs) === 0
  }

  #timeOf(ms: number): bigint {
    return BigInt(Math.min(timeNsMax, Math.round((ms + this.#share.clockOffsetMs) * nsPerMs)))
  }

  #load(row: number, column: number): bigint {
    return Atomics.load(this.#cells, this.#at(row, column))
  }

  #at(row: number, column: number): number {
    return column * this.#share.memory.rows + row
  }
}

function costOf(tokens: number, perSecond: number): bigint {
  return BigInt(Math.min(costNsMax, Math.floor((tokens * nsPerSecond) / perSecond)))
}
