import { type Compression, deflated, isDeflatable, type TypedValue } from '../../../model/versions/value-coding.ts'
import type { Counter, Histogram, Metrics } from '../../../runtime/metrics/metrics.ts'

/** Histogram bounds for compressing one value, in seconds: 10 µs to 5 ms. */
const secondsBounds: readonly number[] = Object.freeze([
  0.00001, 0.000025, 0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005
])

/**
 * Compresses values before they are minted, so that all replicas hold the same bytes. They are decompressed where they leave the
 * cluster. Counts the bytes saved and the time spent.
 */
export class ValueCompression {
  readonly #stored: Counter
  readonly #plain: Counter
  readonly #compressed: Counter
  readonly #uncompressed: Counter
  readonly #seconds: Histogram

  constructor(metrics: Metrics) {
    const values = (outcome: string): Counter =>
      metrics.counter('values_compressed_total', 'Values written to buckets with compression', { outcome })
    const bytes = (form: string): Counter =>
      metrics.counter('compressed_bytes_total', 'Bytes of compressed values, before and after compression', { form })
    this.#stored = bytes('stored')
    this.#plain = bytes('plain')
    this.#compressed = values('smaller')
    this.#uncompressed = values('left')
    const about = 'Time to compress one value'
    this.#seconds = metrics.histogram('compression_seconds', about, secondsBounds)
  }

  /** @param clock the thread's clock, in ms @returns `given` itself if the value is stored uncompressed */
  toStore(given: TypedValue, compression: Compression | undefined, clock: { now(): number }): TypedValue {
    if (compression !== 'deflate') return given
    if (!isDeflatable(given.value)) {
      this.#uncompressed.add()
      return given
    }
    const startedMs = clock.now()
    const smaller = deflated(given)
    this.#seconds.record((clock.now() - startedMs) / 1000)
    if (smaller === undefined) {
      this.#uncompressed.add()
      return given
    }
    this.#compressed.add()
    this.#plain.add(given.value.length)
    this.#stored.add(smaller.value.length)
    return smaller
  }
}
