/*
 * How many parts a divided table gets, and what they cost. Partition p is in part p mod their number.
 * @see docs/decisions/0064-parts.md
 */

/** By default, a smaller table is not divided. */
export const largeTableBytes = 2 ** 30
/** Each part costs memory, and two flushes for each segment. With fewer, each compaction of one needs more room. */
const partsMin = 16
export const partsMax = 256
/** A partition that shares its part with more is not worth reading all of it. */
export const partPartitionsMax = 16
/** Share of the memory that the parts which are read in order may take of the page cache. */
export const sweptMemoryShare = 1 / 3
/** A table gets more than the fewest parts only while they take at most this share of the memory. */
const plannedMemoryShare = 1 / 5
/** Parts that would take more than this share of the memory no longer all compact themselves. */
export const compactedMemoryShare = 1 / 3
/** What LMDB allocates for each file that it writes. A compaction or the kernel's huge pages make all of it resident. */
export const fileMemoryBytes = 3.5 * 2 ** 20
/**
 * LMDB keeps the pages of each file's largest commit in memory, and as free space in the file. So one commit may change a share of
 * its part, within a limit for all parts together. Lower: more flushes.
 */
const commitBytes = Object.freeze({ least: 256 * 1024, partShare: 1 / 16, allParts: 64 * 2 ** 20 })

/** @param roomBytes the size to which the table can grow on its disk */
export function partsFor(partitions: number, roomBytes: number, memoryBytes: number): number {
  const wanted = Math.min(partsMax, Math.max(partitions / partPartitionsMax, roomBytes / (memoryBytes * sweptMemoryShare)))
  let parts = partsMin
  while (parts < wanted && partsMemoryBytes(2 * parts) <= memoryBytes * plannedMemoryShare) parts *= 2
  return Math.min(partitions, parts)
}

/** Size of the pages that one commit to a part may change. */
export function partCommitBytes(parts: number, partBytes = Number.POSITIVE_INFINITY): number {
  return Math.max(
    commitBytes.least,
    Math.min(partBytes * commitBytes.partShare, commitBytes.allParts / Math.max(parts, partsMin))
  )
}

/** Maximum memory of this number of parts. */
export function partsMemoryBytes(parts: number): number {
  return parts * (fileMemoryBytes + partCommitBytes(parts))
}

/** How many different parts may compact themselves in one run of a host. */
export function compactedPartsMax(memoryBytes: number): number {
  return Math.floor((memoryBytes * compactedMemoryShare) / fileMemoryBytes)
}

/** Partitions that share a part have the same number here, on any host. */
export function partGroupOf(partition: number): number {
  return partition % partsMin
}

/** Orders partitions so that those of one part follow each other, however many parts a host has. */
export function byPart(a: number, b: number): number {
  for (let parts = partsMin; parts <= partsMax; parts *= 2) if (a % parts !== b % parts) return (a % parts) - (b % parts)
  return a - b
}
