import { getHeapStatistics } from 'node:v8'
import type { ResourceLimits } from 'node:worker_threads'
import { limits } from '../../model/limits.ts'

const mb = 1024 * 1024

/** Threads that serve few requests collect garbage early, which keeps an idle host small. */
const smallYoungMb = 6
/** Young generations of an embedded store. V8 keeps two thirds of each in use, even under a light load. */
const embeddedYoungMb = { main: 12, data: 24, system: smallYoungMb } as const
/**
 * If an old generation may reach 2,048 MB, V8 lets it grow to four times its live size between collections. Below that limit, it
 * only doubles. A host has a flag for this (`tuneV8`), but flags would apply to the program's own heap as well.
 */
const doublingOldMbMax = 2_047
/** The entries of the hot cache are on the heap, so a larger cache may need all that Node allows. */
const doublingCacheBytesMax = 256 * mb

/** The heap of a thread in a host that serves a network. */
export function hostHeapOf(thread: 'data' | 'system' | 'api'): ResourceLimits {
  return { maxYoungGenerationSizeMb: thread === 'data' ? limits.youngHeapMbMax : smallYoungMb }
}

/**
 * The heap of a thread in an embedded store. Node's `--max-old-space-size` and `--max-semi-space-size` take precedence.
 * @param ownBytesMax limit of the calling thread's heap. On a small machine, Node's own limit is lower than ours, and stays
 */
export function embeddedHeapOf(
  thread: keyof typeof embeddedYoungMb,
  hotCacheBytes: number,
  ownBytesMax = getHeapStatistics().heap_size_limit
): ResourceLimits {
  const young = { maxYoungGenerationSizeMb: embeddedYoungMb[thread] }
  const keepsLimit = ownBytesMax <= doublingOldMbMax * mb || hotCacheBytes > doublingCacheBytesMax
  return keepsLimit ? young : { maxOldGenerationSizeMb: doublingOldMbMax, ...young }
}
