import type { Clock } from '../../runtime/time/clock.ts'

/**
 * Initial number in flight; it grows while work completes quickly. Higher: more initial load on a slow cluster. Lower: a fast
 * cluster takes longer to saturate.
 */
export const inFlightAtFirst = 64
/**
 * Work that takes longer than this, in milliseconds, reduces the number in flight. Higher: more load on a busy cluster. Lower:
 * less in flight to a distant one.
 */
export const slowMs = 250
/**
 * Most bytes in flight, exceeded by at most one piece of work. It keeps a few large values from causing the load of many small
 * ones.
 */
export const inFlightBytesMax = 32 * 1024 * 1024

/**
 * When the limit is reached, nothing is added until this share of the work has completed, so that new requests are sent in
 * batches.
 */
const shareAtOnce = 0.25

/** Runs work concurrently, as much as the cluster handles quickly, up to a limit. Callers that add more wait. */
export class InFlight {
  readonly #max: number
  readonly #least: number
  readonly #clock: Pick<Clock, 'now'>
  /** Current limit on the number in flight. */
  #width: number
  #count = 0
  #bytes = 0
  #failure: { readonly error: unknown } | undefined = undefined
  #wake: (() => void) | undefined = undefined

  /** @param max ≥ 1 */
  constructor(max: number, clock: Pick<Clock, 'now'>) {
    this.#max = max
    this.#least = Math.min(max, inFlightAtFirst)
    this.#width = this.#least
    this.#clock = clock
  }

  /**
   * Starts `work` once there is room. Resolves when it has started, not when it completes.
   * Rejects with the first error of earlier work; `work` is not started then.
   * @param bytes memory that it holds until it completes
   */
  async add(work: () => Promise<void>, bytes = 0): Promise<void> {
    if (!this.#hasRoom(this.#width - 1, bytes)) {
      do await this.#nextCompletion()
      while (!this.#hasRoom(this.#width * (1 - shareAtOnce), bytes))
    }
    this.#throwIfFailed()
    this.#count += 1
    this.#bytes += bytes
    void this.#run(work, bytes)
  }

  /** Resolves when some of the work in flight has completed. Rejects like `add`. */
  async oneEnded(): Promise<void> {
    if (this.#count > 0) await this.#nextCompletion()
    this.#throwIfFailed()
  }

  /** Resolves when all work has completed. Rejects with the first error of any of it. */
  async drained(): Promise<void> {
    while (this.#count > 0) await this.#nextCompletion()
    this.#throwIfFailed()
  }

  async #run(work: () => Promise<void>, bytes: number): Promise<void> {
    const beganMs = this.#clock.now()
    try {
      await work()
    } catch (error) {
      this.#failure ??= { error }
    }
    // Each quick completion adds one, which doubles the width every round. The width settles where half of the work is slow.
    const isSlow = this.#clock.now() - beganMs > slowMs
    this.#width = isSlow ? Math.max(this.#least, this.#width - 1) : Math.min(this.#max, this.#width + 1)
    this.#count -= 1
    this.#bytes -= bytes
    this.#wake?.()
  }

  /** Whether at most `countMax` are in flight, and there is room for the bytes of one more. */
  #hasRoom(countMax: number, bytes: number): boolean {
    return this.#count <= countMax && (this.#count === 0 || this.#bytes + bytes <= inFlightBytesMax)
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure.error
  }

  #nextCompletion(): Promise<void> {
    return new Promise(resolve => {
      this.#wake = resolve
    })
  }
}
