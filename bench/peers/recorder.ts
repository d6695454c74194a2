import { build, type Histogram } from 'hdr-histogram-js'

export interface LoadResult {
  readonly operations: number
  readonly seconds: number
  /** Latencies of successful operations, in microseconds. */
  readonly latencies: Histogram
  readonly errors: ReadonlyMap<string, number>
}

/** Receives the operations of one load as they are counted. */
export interface LoadObserver {
  /** @param atMs time since the start of the load */
  succeeded(tookMs: number, atMs: number): void
  failed(error: unknown, atMs: number): void
}

const latencyMicrosecondsMax = 120_000_000

/** The name under which a failure is counted. */
export function codeOf(error: unknown): string {
  const code = (error as { code?: unknown } | null)?.code
  return typeof code === 'string' || typeof code === 'number' ? String(code) : error instanceof Error ? error.name : 'unknown'
}

/** Counts the operations of one load, and their latencies. */
export class Recorder implements LoadObserver {
  readonly latencies = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: latencyMicrosecondsMax,
    numberOfSignificantValueDigits: 3,
    bitBucketSize: 32
  })
  readonly errors = new Map<string, number>()
  readonly #observer: LoadObserver | undefined
  operations = 0

  constructor(observer?: LoadObserver) {
    this.#observer = observer
  }

  succeeded(tookMs: number, atMs: number): void {
    this.operations += 1
    this.took(tookMs)
    this.#observer?.succeeded(tookMs, atMs)
  }

  /** Records a latency without counting the operation. */
  took(tookMs: number): void {
    this.latencies.recordValue(Math.min(Math.max(1, Math.round(tookMs * 1000)), latencyMicrosecondsMax))
  }

  failed(error: unknown, atMs: number): void {
    const name = codeOf(error)
    this.errors.set(name, (this.errors.get(name) ?? 0) + 1)
    this.#observer?.failed(error, atMs)
  }

  result(seconds: number): LoadResult {
    return { operations: this.operations, seconds, latencies: this.latencies, errors: this.errors }
  }
}
