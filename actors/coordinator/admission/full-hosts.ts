import { ampleRoom, type HostRoom } from '../../../model/load/room-gauge.ts'
import { ringLeaseMs } from '../../membership/ring-keeper-protocol.ts'

/** A host repeats `disk-full` while its disk is above the mark. After this long without one, it is assumed to have room. */
export const reportExpiryMs = 2.5 * ringLeaseMs

export type FullDisk = Readonly<Pick<HostRoom, 'fullShare' | 'blocksPuts'>>

/** Other hosts whose disks are above their high-water mark. */
export class FullHosts {
  readonly #hosts = new Map<string, FullDisk & { readonly untilMs: number }>()
  /** This host's own room when the others were last told of it. */
  announced = ampleRoom

  get isAny(): boolean {
    return this.#hosts.size > 0
  }

  heard(host: string, disk: FullDisk, nowMs: number): void {
    this.#hosts.set(host, { untilMs: nowMs + reportExpiryMs, ...disk })
  }

  diskOf(host: string, nowMs: number): FullDisk {
    const known = this.#hosts.get(host)
    if (known !== undefined && nowMs < known.untilMs) return known
    this.#hosts.delete(host)
    return ampleRoom
  }
}
