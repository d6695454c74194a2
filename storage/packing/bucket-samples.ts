import type { Key } from '../../model/key.ts'
import { deflateSaving } from '../table/table-compression.ts'

/** Different keys in a sample. A bucket with fewer would not win back the two pages of a dictionary. */
export const sampleKeys = 256
/** Writes of a bucket before its first sample. The gap doubles after each one. Higher: a new shape is noticed later. */
const gapWritesMin = 768
const gapWritesMax = 65_536
/** Buckets whose writes are counted. */
const bucketsMax = 1_024
/**
 * Writes to further buckets, after which one of them replaces the bucket that was added first. Lower: buckets that are written in
 * turn replace each other before any has a sample. The number is prime, so that such a turn does not always pick the same ones.
 */
const uncountedWritesMax = 8_191

/** Keys with their partitions. */
export type Sample = Map<Key, number>

/** Now and then, collects the next keys that are written to a bucket. It keeps no values, so deleted ones are never sampled. */
export class BucketSamples {
  readonly #buckets = new Map<string, { gap: number; skipped: number; sample: Sample }>()
  #uncounted = 0
  /** Complete samples by bucket. The caller removes them. */
  readonly complete = new Map<string, Sample>()

  note(bucket: string, partition: number, key: Key, payload: Uint8Array): void {
    let counted = this.#buckets.get(bucket)
    if (counted === undefined) {
      if (this.#buckets.size >= bucketsMax) {
        if (++this.#uncounted % uncountedWritesMax !== 0) return
        this.#buckets.delete(this.#buckets.keys().next().value!)
      }
      this.#buckets.set(bucket, (counted = { gap: gapWritesMin, skipped: 0, sample: new Map() }))
    }
    // A value that is deflated already shares nothing with others.
    if (counted.skipped++ < counted.gap || deflateSaving(payload) > 0) return
    if (counted.sample.set(key, partition).size < sampleKeys) return
    this.complete.set(bucket, counted.sample)
    this.#buckets.set(bucket, { gap: Math.min(gapWritesMax, 2 * counted.gap), skipped: 0, sample: new Map() })
  }
}
