/*
 * Node's thread pool flushes the logs, commits the table and prefetches its pages. A lane is one thread of it. The table writer
 * leaves one to the logs, and prefetches get the rest. Each data thread may always prefetch in one, even if the logs then wait.
 */
const poolThreads = Number(process.env['UV_THREADPOOL_SIZE']) || 4

/** Files that are flushed at once: usually, and while the table is behind. */
export const commitLanes = Object.freeze({ calm: 2, hurried: Math.max(2, Math.floor(poolThreads / 2) + 1) })

/** Lanes for the prefetches of one data thread. @param writerLanes see `DiskBudget.writerLanes` */
export function prefetchLanes(threads: number, writerLanes: number): number {
  return Math.max(1, Math.floor((poolThreads - 1 - Math.max(1, writerLanes)) / threads))
}

/** After a failure, no further item is begun. It ends when all that were begun have ended. */
export async function inLanes<T>(given: readonly T[], lanes: number, work: (item: T) => Promise<void>): Promise<void> {
  const items = [...given]
  const lane = async (): Promise<void> => {
    try {
      while (items.length > 0) await work(items.shift()!)
    } finally {
      items.length = 0
    }
  }
  const all = Array.from({ length: lanes }, lane)
  await Promise.allSettled(all)
  await Promise.all(all)
}
