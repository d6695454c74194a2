import { limits } from '../limits.ts'
import { budgetBytesOf, type MemoryBudget } from '../memory-budget.ts'
import { capacityConstants as known } from './capacity-constants.ts'
import type { CapacityPlan } from './capacity-plan.ts'

export type KeyHolder = 'keyIndexes' | 'expiryLists' | 'tombstoneLists'

/** Memory of a host for keys that are listed, will expire or were deleted. */
export interface KeyMemory {
  readonly bytes: Readonly<Record<KeyHolder, number>>
  /** Those that need more than their default budget. The host then scans instead. */
  readonly overBudget: readonly KeyHolder[]
}

/** One list is for erasing, and the other for feeds. */
const expiryLists = 2

export function keyMemoryOf(plan: CapacityPlan, pairs: number, threads: number): KeyMemory {
  const overBudget: KeyHolder[] = []
  const held = (holder: KeyHolder, budget: MemoryBudget, wantedBytes: number): number => {
    const bytesMax = threads * budgetBytesOf(budget, threads, plan.hostMemory)
    if (wantedBytes > bytesMax) overBudget.push(holder)
    return Math.min(bytesMax, wantedBytes)
  }
  const listBytes = 2 * (plan.keyBytes + known.listEntryBytes.value)
  const expiring = pairs * plan.expiringShare
  const expiries = Math.min(expiring, Math.max(threads * limits.expiriesHeldMin, expiring * limits.expiriesHeldShare))
  const indexBytes = pairs * plan.listedShare * plan.keyBytes * known.indexByteBytes.value
  const bytes = {
    keyIndexes: held('keyIndexes', limits.keyIndexBudget, indexBytes),
    expiryLists: expiryLists * held('expiryLists', limits.keyListBudget, expiries * listBytes),
    tombstoneLists: held('tombstoneLists', limits.keyListBudget, pairs * plan.deletedShare * listBytes)
  }
  return { bytes, overBudget }
}
