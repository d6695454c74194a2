import { keyRetries, RatePace, withRetries } from '../../ops/retries.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { Cluster, Found, RequestOptions } from '../connection/cluster.ts'
import { InFlight } from './in-flight.ts'
import { until } from '../interruption.ts'
import { keyPages, pageTimeoutMsDefault } from './key-pages.ts'
import { LineQueue } from './line-queue.ts'
import { keyText } from '../text/pair-text.ts'
import { lineOfPair } from './pair-line.ts'
import { faultOf, faultSentence } from '../text/sentence.ts'

export interface ExportOptions {
  readonly bucket: string
  readonly prefix: string
  /** Export every version of a key that has several, not just the newest. */
  readonly withSiblings: boolean
  readonly isStrict: boolean
  readonly inFlightMax: number
  readonly pageMax: number
  readonly request: RequestOptions
}

export interface ExportCounts {
  exported: number
  /** Keys that could not be read. */
  failed: number
  /** Exported keys that had concurrent versions. */
  withSiblings: number
  bytesWritten: number
}

/**
 * One export: lists keys page by page, reads their values concurrently at quorum, and writes lines in the order of the listing.
 */
export class PairExport {
  readonly counts: ExportCounts = { exported: 0, failed: 0, withSiblings: 0, bytesWritten: 0 }
  readonly #cluster: Cluster
  readonly #options: ExportOptions
  readonly #clock: Clock
  readonly #write: (line: string) => Promise<void>
  readonly #onFailure: (key: string, why: string) => void
  #coverage = 1
  #hasBucketTtl = false

  /** @param write resolves once the output accepts more */
  constructor(
    cluster: Cluster,
    options: ExportOptions,
    clock: Clock,
    write: (line: string) => Promise<void>,
    onFailure: (key: string, why: string) => void
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#clock = clock
    this.#write = write
    this.#onFailure = onFailure
  }

  /** Share of the partitions that answered the listing, 0..1. */
  get coverage(): number {
    return this.#coverage
  }

  async run(stop: AbortSignal): Promise<void> {
    const { bucket, prefix, pageMax, isStrict, inFlightMax, request } = this.#options
    const properties = await this.#cluster.admin('bucket-get', { bucket }, Math.max(request.timeoutMs, pageTimeoutMsDefault))
    this.#hasBucketTtl = ((properties as { readonly ttl?: number }).ttl ?? 0) > 0
    const pace = new RatePace(this.#clock, stop)
    const pages = keyPages(this.#cluster, pace, {
      bucket,
      prefix,
      pageMax,
      isStrict,
      // One owner may lack keys that a read of several would find.
      isQuorum: request.replicas === undefined ? request.level !== 'one' : request.replicas > 1,
      timeoutMs: Math.max(request.timeoutMs, pageTimeoutMsDefault)
    })
    const inFlight = new InFlight(inFlightMax, this.#clock)
    const lines = new LineQueue(async text => {
      this.counts.bytesWritten += Buffer.byteLength(text)
      await this.#write(text)
    })
    try {
      for await (const { keys, coverage } of until(stop, pages)) {
        this.#coverage = Math.min(this.#coverage, coverage)
        for (const key of keys) {
          if (stop.aborted) break
          const put = lines.place()
          await inFlight.add(async () => put((await this.#line(key, pace, stop)) ?? ''))
          await lines.advance()
          while (lines.isFull) {
            await inFlight.oneEnded()
            await lines.advance()
          }
        }
      }
    } finally {
      await inFlight.drained()
      await lines.advance(true)
    }
  }

  /** Undefined if the key was deleted after it was listed, or cannot be read. */
  async #line(key: Uint8Array, pace: RatePace, stop: AbortSignal): Promise<string | undefined> {
    const { bucket, withSiblings, request } = this.#options
    let found: Found | undefined
    try {
      found = await withRetries(this.#clock, () => pace.run(() => this.#cluster.get(bucket, key, request)), keyRetries(stop))
    } catch (error) {
      const fault = faultOf(error)
      if (fault === undefined) throw error
      // The key was only waiting for its turn, like those that were not asked for yet.
      if (stop.aborted && fault.code === 'rate_limited') return undefined
      this.counts.failed += 1
      this.#onFailure(keyText(key), faultSentence(fault))
      return undefined
    }
    if (found === undefined) return undefined
    this.counts.exported += 1
    if (found.versions.length > 1) this.counts.withSiblings += 1
    return lineOfPair(bucket, key, found, withSiblings, found.atMs ?? this.#clock.wallMs(), this.#hasBucketTtl)
  }
}
