import { isServing, type RingView } from '../../../actors/ring/ring-view.ts'
import { isToken } from '../../../bus/bus.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { Cancellable, Clock } from '../../../runtime/time/clock.ts'
import { textOfBytes } from '../../json-value.ts'
import { errorOf, type StoreError } from '../../requests/errors.ts'

/** Interval of routine refreshes of the ring. It is shorter while a host does not serve, so that its return is noticed. */
const routineIntervalMs = 15_000
const degradedIntervalMs = 1_000
const retryMsMin = 50
const retryMsMax = 1_000

/** @throws {StoreError} the data is not a ring */
export function ringOfJson(bytes: Uint8Array): RingView {
  let ring: Partial<RingView>
  try {
    ring = JSON.parse(textOfBytes(bytes)) as Partial<RingView>
  } catch {
    throw noRing('it is not JSON')
  }
  const { partitions, hosts, owners, epoch } = ring ?? {}
  if (typeof epoch !== 'string' || epoch === '') throw noRing('it has no epoch')
  if (
    typeof partitions !== 'number' ||
    !(partitions >= 1 && partitions <= limits.partitionsMax) ||
    (partitions & (partitions - 1)) !== 0
  ) {
    throw noRing(`partitions is ${JSON.stringify(partitions)}`)
  }
  if (!Array.isArray(hosts) || hosts.length > limits.hostsMax) throw noRing('it has no hosts')
  for (const host of hosts) {
    if (typeof host?.name !== 'string' || !isToken(host.name)) throw noRing('a host has no name')
    if (!Number.isInteger(host.threads) || host.threads < 1 || host.threads > 1024)
      throw noRing(`host ${host.name} has ${host.threads} threads`)
  }
  if (!Array.isArray(owners) || owners.length !== partitions || !owners.every(Array.isArray)) throw noRing('it has no owners')
  return ring as RingView
}

function noRing(why: string): StoreError {
  return errorOf(fault('unavailable', `the cluster returned an invalid ring (${why}): check that it runs a compatible version`))
}

/**
 * Keeps the ring up to date: at the start, when it may be outdated, and at regular intervals. Only one request runs at a time.
 */
export class RingSource {
  readonly #clock: Clock
  readonly #ask: () => Promise<RingView>
  readonly #onChanged: (view: RingView) => void
  #view: RingView | undefined = undefined
  #asking: Promise<void> | undefined = undefined
  #failures = 0
  #timer: Cancellable | undefined = undefined
  #closed = false

  /** @param onChanged called with each ring that differs from the previous one */
  constructor(clock: Clock, ask: () => Promise<RingView>, onChanged: (view: RingView) => void) {
    this.#clock = clock
    this.#ask = ask
    this.#onChanged = onChanged
  }

  /**
   * Requests the ring. If no host answers, it retries by itself a little later.
   * @throws {StoreError} this request was not answered
   */
  refresh(): Promise<void> {
    if (this.#closed) return Promise.resolve()
    this.#asking ??= this.#refresh()
    return this.#asking
  }

  close(): void {
    this.#closed = true
    this.#timer?.cancel()
  }

  async #refresh(): Promise<void> {
    this.#timer?.cancel()
    try {
      const view = await this.#ask()
      this.#failures = 0
      if (this.#closed) return
      const known = this.#view
      this.#view = view
      if (known === undefined || known.epoch !== view.epoch || known.revision !== view.revision || view.revision === undefined)
        this.#onChanged(view)
    } catch (error) {
      this.#failures += 1
      throw error
    } finally {
      this.#asking = undefined
      if (!this.#closed) this.#timer = this.#clock.after(this.#intervalMs(), () => void this.refresh().catch(() => {}))
    }
  }

  #intervalMs(): number {
    if (this.#failures > 0) return backoffMs(this.#failures - 1, retryMsMin, retryMsMax)
    return this.#view?.hosts.every(isServing) === true ? routineIntervalMs : degradedIntervalMs
  }
}
