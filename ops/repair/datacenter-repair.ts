import type { DatacentersCompared } from '../datacenters/datacenters.ts'
import { repairPatienceMs } from './repair-piece.ts'

/** Follows the second part of a repair, which compares this datacenter with the others. */
export class DatacenterRepair {
  /** `skipped` if some host was away from the start, and `failed` if one has gone away since, and stays away. */
  state: 'open' | 'complete' | 'skipped' | 'failed' = 'open'
  waitsFor: readonly string[] = []
  cursor = ''
  #unhinderedMs = 0

  follow({ waits_for: waitsFor, cursor }: DatacentersCompared, nowMs: number): void {
    this.waitsFor = waitsFor
    if (cursor !== null) {
      this.cursor = cursor
      this.#unhinderedMs = nowMs
    } else if (waitsFor.length === 0) this.state = 'complete'
    else if (this.cursor === '') this.state = 'skipped'
    else if (nowMs - this.#unhinderedMs >= repairPatienceMs) this.state = 'failed'
  }
}
