/** A default that follows the memory: the share of all data threads together, and the bounds for each. */
export interface MemoryBudget {
  readonly memoryShare: number
  readonly bytesMin: number
  readonly bytesMax: number
}

/** What one of the data threads gets of a budget. */
export function budgetBytesOf(budget: MemoryBudget, threads: number, memoryBytes: number): number {
  return Math.min(budget.bytesMax, Math.max(budget.bytesMin, Math.floor((memoryBytes * budget.memoryShare) / threads)))
}
