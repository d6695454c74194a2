import type { Fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { BucketTable } from '../../ring/bucket-table.ts'
import { closedFault, handoverIn } from '../../ring/handover.ts'
import type { RingView } from '../../ring/ring-view.ts'

/** Closes a coordinator to writes while its datacenter hands over, and knows when the earlier ones have ended. */
export class WriteGate {
  /** The reply to writes; undefined while the datacenter is open. */
  refusal: Fault | undefined
  #version: number | undefined
  #drainedByMs = 0

  takeRing(table: BucketTable, view: RingView, nowMs: number): void {
    this.refusal = closedFault(table, view)
    const version = this.refusal && handoverIn(table, view)?.version
    if (version !== this.#version) this.#drainedByMs = nowMs + limits.requestTimeoutMsMax
    this.#version = version
  }

  /**
   * @param isIdle whether no request is in flight. Reads may keep a coordinator busy, but no write outlasts the longest timeout
   * @returns the version of the handover, once no write can be acknowledged here any more
   */
  drainedFor(isIdle: boolean, nowMs: number): number | undefined {
    if (isIdle) this.#drainedByMs = nowMs
    return nowMs >= this.#drainedByMs ? this.#version : undefined
  }
}
