import type { Counter, Metrics } from '../../../runtime/metrics/metrics.ts'
import type { HintFigures } from './hint-ledger.ts'
import { NoteCount } from './note-count.ts'

/** Owed notes of one partition for one datacenter. */
interface Debt {
  pending: number
  /** Number of keys, by the second in which their oldest missing write was minted. */
  readonly seconds: Map<number, number>
}

/**
 * After an outage of more than this many seconds, further notes count towards the oldest second. This bounds memory, and the age
 * of the oldest note stays exact.
 */
const secondsMax = 4_096

/**
 * Counts the owed notes of one data thread since it started: created = delivered + superseded + pending, once each has settled.
 * Notes found on disk at the start count as created. The ledger outlives the vnodes, so counts survive their restarts.
 */
export class OwedLedger {
  /** What each datacenter is owed, by partition and by the datacenter's tag. */
  readonly #partitions = new Map<number, Map<number, Debt>>()
  readonly #counts = new Map<number, NoteCount>()
  #created = 0
  #superseded = 0
  #delivered = 0
  #counters: { readonly created: Counter; readonly superseded: Counter; readonly delivered: Counter } | undefined

  /** Registers the metrics. Later calls do nothing. */
  report(metrics: Metrics, now: () => number): void {
    if (this.#counters !== undefined) return
    this.#counters = {
      created: metrics.counter(
        'owed_created_total',
        'Writes noted as missing in another datacenter, including notes found on disk at the start'
      ),
      superseded: metrics.counter(
        'owed_superseded_total',
        'Notes of pending writes that were replaced by a later write of the key, had nothing left to deliver, belonged to a removed datacenter, or were counted again after a restart'
      ),
      delivered: metrics.counter(
        'owed_delivered_total',
        'Notes of pending writes that were erased because the other datacenter has the write'
      )
    }
    const pending = (): number => this.figures.pending
    const endsIn = 'owed_superseded_total'
    metrics.observe('owed_keys', 'Keys whose latest write another datacenter lacks', pending, {}, { endsIn })
    const ageSeconds = (): number => {
      const oldestMs = this.oldestMs(undefined)
      return oldestMs === undefined ? 0 : Math.max(0, (now() - oldestMs) / 1000)
    }
    metrics.observe('owed_age_seconds', 'Age of the oldest write that another datacenter lacks', ageSeconds, {}, { over: 'max' })
  }

  isOpen(partition: number): boolean {
    return this.#partitions.has(partition)
  }

  /** How far the notes of an open partition have been counted. */
  countOf(partition: number): NoteCount {
    return this.#counts.get(partition)!
  }

  /** Replaces any earlier count of the partition. */
  open(partition: number, count = new NoteCount()): void {
    const before = this.pendingIn(partition)
    this.#superseded += before
    this.#counters?.superseded.add(before)
    this.#partitions.set(partition, new Map())
    this.#counts.set(partition, count)
  }

  /**
   * A note has been written or found.
   * @param sinceMs undefined if it is only assumed
   * @param replaced whether there was one for the same datacenter and key; the note keeps its time
   */
  kept(partition: number, tag: number, sinceMs: number | undefined, replaced: boolean): void {
    this.#created++
    this.#counters?.created.add()
    if (replaced) {
      this.#superseded++
      this.#counters?.superseded.add()
    } else this.#count(partition, tag, sinceMs, 1)
  }

  /** A note has been erased. @param isDelivered false if there was nothing left to deliver, or the datacenter was removed */
  settled(partition: number, tag: number, sinceMs: number | undefined, isDelivered: boolean): void {
    if (isDelivered) this.#delivered++
    else this.#superseded++
    this.#counters?.[isDelivered ? 'delivered' : 'superseded'].add()
    this.#count(partition, tag, sinceMs, -1)
  }

  /** A note has got a later time. */
  redated(partition: number, tag: number, beforeMs: number, sinceMs: number): void {
    this.#count(partition, tag, beforeMs, -1)
    this.#count(partition, tag, sinceMs, 1)
  }

  #count(partition: number, tag: number, sinceMs: number | undefined, by: number): void {
    const tags = this.#partitions.get(partition)
    if (tags === undefined) return
    let debt = tags.get(tag)
    if (debt === undefined) tags.set(tag, (debt = { pending: 0, seconds: new Map() }))
    debt.pending += by
    if (debt.pending === 0) return void tags.delete(tag)
    if (sinceMs === undefined) return
    let second = Math.floor(sinceMs / 1000)
    if (!debt.seconds.has(second) && debt.seconds.size >= secondsMax) second = Math.min(...debt.seconds.keys())
    const count = (debt.seconds.get(second) ?? 0) + by
    if (count === 0) debt.seconds.delete(second)
    else debt.seconds.set(second, count)
  }

  get figures(): HintFigures {
    let pending = 0
    for (const partition of this.#partitions.keys()) pending += this.pendingIn(partition)
    return { created: this.#created, superseded: this.#superseded, delivered: this.#delivered, pending }
  }

  /**
   * Wall-clock time of the oldest missing write, to the second; undefined if none is missing.
   * @param tag the datacenter; undefined: all of them
   */
  oldestMs(tag: number | undefined): number | undefined {
    let oldest: number | undefined
    for (const tags of this.#partitions.values()) {
      for (const [each, { seconds }] of tags) {
        if (tag !== undefined && each !== tag) continue
        for (const second of seconds.keys()) if (oldest === undefined || second < oldest) oldest = second
      }
    }
    return oldest === undefined ? undefined : oldest * 1000
  }

  pendingIn(partition: number): number {
    let pending = 0
    for (const debt of this.#partitions.get(partition)?.values() ?? []) pending += debt.pending
    return pending
  }

  /** Number of pending notes, by partition and the datacenter's tag. */
  *pending(): Generator<{ readonly partition: number; readonly tag: number; readonly pending: number }> {
    for (const [partition, tags] of this.#partitions) {
      for (const [tag, { pending }] of tags) yield { partition, tag, pending }
    }
  }
}
