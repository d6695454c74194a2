import { HotKeys } from '../../model/hot-keys.ts'
import { type Key, keyText } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { GetRequest, QuorumOptions } from './coordinator-protocol.ts'
import type { ReplicaSlots } from './replica-slots.ts'

/** A key becomes hot when this many reads of it would otherwise be in flight at once. */
const overlapMin = 4
/**
 * A key stays hot until its rate falls by this factor. Shared reads take up to twice as long, so a client that reads in a loop
 * sends half as many.
 */
const coolingFactor = 4
/** Number of keys in the summary. */
const shownMax = 8
const shownCharactersMax = 80

/** A get and its client. */
export interface Reader {
  readonly request: GetRequest
  readonly startedMs: number
  readonly deadlineMs: number
  /** Whether this get counts as unanswered on its own. False while an operation is counted in its place. */
  isCounted: boolean
}

/** Progress of a read in flight. */
export interface SharedOperation {
  readonly needed: number
  readonly answers: number
  /** What each replica did; undefined if none was asked yet. */
  readonly slots: ReplicaSlots | undefined
}

/** One read for all clients that were waiting when it started. Clients that arrive later wait for the next one. */
export class Round {
  readonly queue: ReadQueue
  readonly startedMs: number
  readers: readonly Reader[]
  operation: SharedOperation | undefined

  constructor(queue: ReadQueue, readers: readonly Reader[], startedMs: number) {
    this.queue = queue
    this.readers = readers
    this.startedMs = startedMs
  }
}

/** Reads of one hot key with the same quorum requirements. */
export class ReadQueue {
  readonly options: QuorumOptions
  /** The latest round in flight. If there is none, no reader is waiting. */
  round: Round | undefined
  waiting: Reader[] = []

  constructor(options: QuorumOptions) {
    this.options = options
  }
}

interface HotKey {
  readonly key: Key
  readonly position: number
  queues: ReadQueue[]
  /** Reads since the sketch was last aged. */
  reads: number
  perSecond: number
}

/** A reader that has timed out, and the progress of its read. */
export interface LateReader {
  readonly reader: Reader
  readonly read: SharedOperation
}

/**
 * Tracks which keys are hot at this coordinator, and which reads of them are in flight or waiting. A get that arrives during a
 * read waits for it to end, then shares the next read with all others that wait. Replicas are therefore always asked after the
 * get arrived.
 * @see docs/decisions/0015-hot-keys.md
 */
export class HotReads {
  readonly #sketch = new HotKeys()
  readonly #keys = new Map<Key, HotKey>()
  readonly #rounds = new Set<Round>()
  /** Reads per second at which a key becomes hot. */
  #hotReadsPerSecond: number
  /** Earliest deadline of all readers. */
  #earliestDeadlineMs = Number.POSITIVE_INFINITY
  #waiting = 0

  /** @param usualMs how long reads usually take */
  constructor(usualMs: number) {
    this.#hotReadsPerSecond = hotThreshold(usualMs)
  }

  get waiting(): number {
    return this.#waiting
  }

  get keys(): number {
    return this.#keys.size
  }

  /**
   * Counts a get of a client.
   * @param position hash of the key: its place on the ring
   * @returns the queue where it may wait; undefined if it needs a read of its own, because the key is not hot or there are too
   * many hot keys
   */
  queueOf(key: Key, position: number, options: QuorumOptions): ReadQueue | undefined {
    const reads = this.#sketch.note(position)
    if (reads * coolingFactor < this.#hotReadsPerSecond) return undefined
    let hot = this.#keys.get(key)
    if (hot === undefined) {
      if (reads < this.#hotReadsPerSecond || this.#keys.size >= limits.hotKeysMax) return undefined
      this.#keys.set(key, (hot = { key, position, queues: [], reads: 0, perSecond: 0 }))
    }
    hot.reads++
    for (const queue of hot.queues) if (haveSameQuorum(queue.options, options)) return queue
    if (hot.queues.length >= limits.hotQueuesMax) return undefined
    const queue = new ReadQueue(options)
    hot.queues.push(queue)
    return queue
  }

  /** @returns false if the queue is full; the get then needs a read of its own */
  wait(queue: ReadQueue, reader: Reader): boolean {
    if (queue.waiting.length >= limits.hotReadersMax) return false
    queue.waiting.push(reader)
    this.#waiting++
    this.#noteDeadline(reader)
    return true
  }

  /** Removes and returns all waiting readers, to be answered or put into a round. */
  take(queue: ReadQueue): readonly Reader[] {
    const readers = queue.waiting
    queue.waiting = []
    this.#waiting -= readers.length
    return readers
  }

  begin(queue: ReadQueue, readers: readonly Reader[], nowMs: number): Round {
    const round = new Round(queue, readers, nowMs)
    queue.round = round
    this.#rounds.add(round)
    for (const reader of readers) this.#noteDeadline(reader)
    return round
  }

  /** @returns whether the next round should start: readers are waiting, and no newer round has started meanwhile */
  end(round: Round): boolean {
    this.#rounds.delete(round)
    if (round.queue.round !== round) return false
    round.queue.round = undefined
    return round.queue.waiting.length > 0
  }

  /** Removes and returns the readers that have timed out. Their rounds continue for the others. */
  late(nowMs: number): readonly LateReader[] {
    if (nowMs < this.#earliestDeadlineMs) return noReaders
    this.#earliestDeadlineMs = Number.POSITIVE_INFINITY
    const late: LateReader[] = []
    for (const round of this.#rounds) {
      round.readers = this.#inTime(round.readers, nowMs, round.operation ?? notBegun, late)
    }
    for (const queue of this.#queues()) {
      const before = queue.waiting.length
      const next = { ...notBegun, needed: queue.round?.operation?.needed ?? 0 }
      queue.waiting = this.#inTime(queue.waiting, nowMs, next, late)
      this.#waiting -= before - queue.waiting.length
    }
    return late
  }

  /** Queues whose readers have waited for a round longer than `stuckMs`. That round may be stuck, so a new one should start. */
  stuck(nowMs: number, stuckMs: number): readonly ReadQueue[] {
    if (this.#waiting === 0) return noQueues
    return [...this.#queues()].filter(({ round, waiting }) => waiting.length > 0 && nowMs - round!.startedMs >= stuckMs)
  }

  /** Drops keys that are no longer hot. @param usualMs how long reads usually take now */
  age(nowMs: number, usualMs: number): void {
    const ms = this.#sketch.age(nowMs)
    if (ms === 0) return
    this.#hotReadsPerSecond = hotThreshold(usualMs)
    for (const hot of this.#keys.values()) {
      hot.perSecond = Math.round((hot.reads * 1_000) / ms)
      hot.reads = 0
      hot.queues = hot.queues.filter(({ round, waiting }) => round !== undefined || waiting.length > 0)
      const isHot = this.#sketch.readsOf(hot.position) * coolingFactor >= this.#hotReadsPerSecond
      if (!isHot && hot.queues.length === 0) this.#keys.delete(hot.key)
    }
  }

  /** The hottest keys, as `bucket/key`, with their reads per second. */
  summary(): Readonly<Record<string, number>> {
    const hottest = [...this.#keys.values()].sort((one, other) => other.perSecond - one.perSecond).slice(0, shownMax)
    return Object.fromEntries(hottest.map(({ key, perSecond }) => [shown(key), perSecond]))
  }

  *#queues(): Iterable<ReadQueue> {
    for (const { queues } of this.#keys.values()) yield* queues
  }

  #noteDeadline({ deadlineMs }: Reader): void {
    if (deadlineMs < this.#earliestDeadlineMs) this.#earliestDeadlineMs = deadlineMs
  }

  #inTime(readers: readonly Reader[], nowMs: number, read: SharedOperation, late: LateReader[]): Reader[] {
    const inTime: Reader[] = []
    for (const reader of readers) {
      if (reader.deadlineMs <= nowMs) late.push({ reader, read })
      else {
        inTime.push(reader)
        this.#noteDeadline(reader)
      }
    }
    return inTime
  }
}

const notBegun: SharedOperation = Object.freeze({ needed: 0, answers: 0, slots: undefined })
const noReaders: readonly LateReader[] = Object.freeze([])
const noQueues: readonly ReadQueue[] = Object.freeze([])

/** Little's law: reads per second times the duration of a read is the number in flight. */
function hotThreshold(usualMs: number): number {
  return Math.max(limits.hotReadsPerSecondMin, (overlapMin * 1_000) / usualMs)
}

/** Durability does not affect a read, and each reader gets its own receipt. */
function haveSameQuorum(one: QuorumOptions, other: QuorumOptions): boolean {
  return (
    one === other ||
    (one.level === other.level &&
      (one.replicas ?? 0) === (other.replicas ?? 0) &&
      (one.primaries ?? 0) === (other.primaries ?? 0) &&
      (one.durable ?? 0) === (other.durable ?? 0) &&
      (one.sloppy !== false) === (other.sloppy !== false))
  )
}

function shown(key: Key): string {
  const text = keyText(key)
  return text.length > shownCharactersMax ? `${text.slice(0, shownCharactersMax)}…` : text
}
