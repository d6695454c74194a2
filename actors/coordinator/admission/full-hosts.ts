import { ringLeaseMs } from '../../membership/ring-keeper-protocol.ts'

/** A host repeats `disk-full` while its disk is above the mark. After this long without one, it is assumed to have room. */
export const reportExpiryMs = 2.5 * ringLeaseMs

/** Other hosts whose disks are above their high-water mark. */
export class FullHosts {
  readonly #hosts = new Map<string, { readonly share: number; readonly untilMs: number }>()

  get isAny(): boolean {
    return this.#hosts.size > 0
  }

  /** @param share fraction of the host's disk that is in use */
  heard(host: string, share: number, nowMs: number): void {
    this.#hosts.set(host, { share, untilMs: nowMs + reportExpiryMs })
  }

  /** @returns the fraction of the host's disk that is in use; 0 if the host accepts new values */
  shareOf(host: string, nowMs: number): number {
    const known = this.#hosts.get(host)
    if (known === undefined) return 0
    if (nowMs < known.untilMs) return known.share
    this.#hosts.delete(host)
    return 0
  }
}
