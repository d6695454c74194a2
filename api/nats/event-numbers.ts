/** Most buckets whose events one publisher numbers. Beyond it, the bucket that was added first is forgotten. */
const bucketsMax = 10_000

/**
 * Numbers the events of each bucket from 1. A forgotten bucket continues with a higher number than it ever had. Watchers report
 * the gap as lost events, which is a false alarm but never a missed loss.
 */
export class EventNumbers {
  readonly #max: number
  readonly #buckets = new Map<string, { last: number }>()
  #total = 0
  #hasForgotten = false

  constructor(max = bucketsMax) {
    this.#max = max
  }

  /** Number of events in all buckets. */
  get total(): number {
    return this.#total
  }

  next(bucket: string): number {
    this.#total += 1
    const known = this.#buckets.get(bucket)
    if (known !== undefined) return (known.last += 1)
    const last = this.#hasForgotten ? this.#total : 1
    this.#add(bucket, { last })
    return last
  }

  /**
   * Number of the bucket's last event; 0 if it had none, undefined if it is unknown. This also makes the bucket the last to be
   * forgotten.
   */
  lastOf(bucket: string): number | undefined {
    const known = this.#buckets.get(bucket)
    if (known === undefined) return this.#hasForgotten ? undefined : 0
    this.#buckets.delete(bucket)
    this.#buckets.set(bucket, known)
    return known.last
  }

  #add(bucket: string, first: { last: number }): void {
    if (this.#buckets.size >= this.#max) {
      const [oldest] = this.#buckets.keys()
      if (oldest !== undefined) this.#buckets.delete(oldest)
      this.#hasForgotten = true
    }
    this.#buckets.set(bucket, first)
  }
}
