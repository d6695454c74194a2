/** Round trips within a datacenter are slow from this time on. Lower: busy machines and far zones are reported too. */
export const slowRoundTripMs = 100
/** Round trips in a row that must be slow; gossip makes about two a second. */
const windowSize = 20
/** A round trip passes this many threads of a host, each of which may run as late as its gossip agent. */
const threadsPassed = 4
/** Without a new round trip, the old ones count for this long. */
const freshMs = 30_000

/**
 * Judges a host's own network by its round trips to the other hosts of its datacenter. It is slow if even the quickest recent one
 * is. A busy machine has quick ones in between, or runs its own timers late as well. One slow peer proves nothing, since the fault
 * may be on either side.
 */
export class NetworkHealth {
  readonly #trips: { readonly peer: number; readonly tookMs: number; readonly lateMs: number }[] = []
  #lateMs = 0
  #measuredMs = 0

  /** A timer of the measuring thread has fired this late. */
  ranLate(lateMs: number): void {
    this.#lateMs = Math.max(0, lateMs)
  }

  measured(peer: number, tookMs: number, nowMs: number): void {
    if (this.#trips.push({ peer, tookMs, lateMs: this.#lateMs }) > windowSize) this.#trips.shift()
    this.#measuredMs = nowMs
  }

  isSlow(nowMs: number): boolean {
    const trips = this.#trips
    if (trips.length < windowSize || nowMs - this.#measuredMs > freshMs) return false
    const busyMs = (threadsPassed * trips.reduce((sum, { lateMs }) => sum + lateMs, 0)) / windowSize
    return trips.every(({ tookMs }) => tookMs - busyMs >= slowRoundTripMs) && trips.some(({ peer }) => peer !== trips[0]!.peer)
  }
}
