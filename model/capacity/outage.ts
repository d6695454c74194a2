import { keptFreeBytes } from '../load/high-water.ts'
import { capacityConstants as known } from './capacity-constants.ts'
import type { CapacityPlan } from './capacity-plan.ts'

/** How the fullest disk grows while one host is away. */
export interface Outage {
  /** At the start of the outage. */
  readonly bytesPerSecond: number
  /** Until the disk refuses writes; undefined if it never does. */
  readonly seconds: number | undefined
}

/** The fullest host before the outage. */
export interface HostBefore {
  /** Keys of which it holds a replica, and writes of them a second. */
  readonly pairs: number
  readonly writes: number
  readonly usedBytes: number
  /** What a further pair takes in the table. */
  readonly pairBytes: number
}

/**
 * While a host is away, nothing is erased or purged, so each short-lived key stays. It counts with its value, which a delete would
 * free. With more than n hosts, the fallbacks also keep one hint for each key of the absent host that is written.
 */
export function outageOf(plan: CapacityPlan, hosts: number, { pairs, writes, usedBytes, pairBytes }: HostBefore): Outage {
  const hintShare = hosts > plan.n ? Math.min(1, known.loadFactor.value / (hosts - plan.n)) : 0
  const piling = writes * plan.shortLivedShare * (1 + hintShare) * pairBytes
  const hinting = writes * (1 - plan.shortLivedShare) * hintShare * pairBytes
  const room = Math.max(0, plan.hostDisk - keptFreeBytes(0, plan.hostDisk) - usedBytes)
  // The hints of lasting keys stop growing once each key has one.
  const roomBeyondHints = room - pairs * hintShare * pairBytes
  const seconds = room === 0 ? 0 : Math.max(room / (piling + hinting), roomBeyondHints > 0 ? roomBeyondHints / piling : 0)
  return { bytesPerSecond: piling + hinting, seconds: Number.isFinite(seconds) ? seconds : undefined }
}
