import { capacityConstants as known } from './capacity-constants.ts'
import { partCommitBytes } from '../table-parts.ts'

/** Order in which the keys of a partition were first written. */
export const keyOrders = ['any', 'ascending'] as const
export type KeyOrder = (typeof keyOrders)[number]

export interface TablePages {
  /** Pages of pairs, plus the branch pages above them. */
  readonly used: number
  /** Pages waiting to be reused, since LMDB never overwrites a page in place. */
  readonly waiting: number
  readonly pairs: number
  /** Leaves that hold pairs, the pairs in each, and the children of a branch page. */
  readonly leaves: number
  readonly leafPairs: number
  readonly fanOut: number
  /** Partitions that hold pairs. */
  readonly ends: number
  /** Pages of a record that is too long for its leaf; otherwise 0. */
  readonly ownPages: number
}

/**
 * Number of LMDB pages that pairs of one size take on a host.
 *
 * A leaf has room for `k` pairs. Keys that arrive in order fill it. Keys in any other order split full leaves in half. A leaf
 * then holds (k + 1) × (H(k + 1) − H((k + 1) ÷ 2)) pairs on average, which is 70 % for large k. A record of more than half a page
 * has pages of its own, and its leaf holds only the key.
 * @param partitions partitions on the host; each ends in its own leaf, half full, and a page of spacers
 * @param batchPairs pairs moved from the log to the table in one batch
 * @see Yao, On random 2-3 trees, Acta Informatica 9, 1978
 */
export function tablePages(
  pairs: number,
  keyBytes: number,
  recordBytes: number,
  order: KeyOrder,
  partitions: number,
  batchPairs: number
): TablePages {
  const room = known.pageBytes.value - known.pageHeaderBytes.value
  const whole = known.nodeBytes.value + keyBytes + recordBytes
  const isLong = whole > room / 2
  const ownPages = isLong ? Math.ceil((recordBytes + known.pageHeaderBytes.value) / known.pageBytes.value) : 0
  const leaf = perLeaf(isLong ? known.nodeBytes.value + keyBytes + pageNumberBytes : whole, room, order)
  const ends = Math.min(partitions, pairs)
  const leaves = pairs / leaf + ends * (1 / 2 + known.fencePages.value)
  const fanOut = Math.max(2, perLeaf(known.nodeBytes.value + keyBytes, room, order))
  const branches = leaves / (fanOut - 1)
  const used = leaves + branches + pairs * ownPages
  // In random order, each key of a batch hits a random leaf. In ascending order, they share the last leaf of each partition.
  const chance = order === 'ascending' ? ends : pagesHit(pairs / leaf, batchPairs)
  // Rounded up to pages, a record of at least half a page takes at most twice its size.
  const touchedOwn = isLong ? (2 * Math.min(batchPairs, pairs) * recordBytes) / known.pageBytes.value : 0
  const touched = Math.min(leaves, chance) + touchedOwn
  return {
    used,
    waiting: known.copiesOfTouched.value * touched,
    pairs,
    leaves: pairs / leaf + ends / 2,
    leafPairs: leaf,
    fanOut,
    ends,
    ownPages
  }
}

/**
 * Pages that are written to move a batch to the table. Its keys are sorted, so each leaf and branch is written once, however many
 * of them it holds. In a small table they share pages. In a large one, each has a leaf and a branch to itself. The pages of
 * a long record lie together, and count as one.
 * @param scatteredShare share of the batch that goes to random leaves; the rest goes to the ends of the partitions
 * @param segments number of segments that make up the batch
 * @param parts those in use; 0 if the table is one file
 */
export function writtenPages(table: TablePages, batchPairs: number, scatteredShare: number, segments: number, parts = 0): number {
  const scattered = batchPairs * scatteredShare
  const appended = batchPairs - scattered
  const ends = pagesHit(table.ends, appended)
  let pages = table.ownPages > 0 ? pagesHit(table.pairs, batchPairs) : 0
  for (let level = table.leaves, pagePairs = table.leafPairs; level > 1; level /= table.fanOut, pagePairs *= table.fanOut)
    pages += pagesHit(level, scattered + Math.max(ends, appended / pagePairs))
  if (parts > 0) {
    const growth = partCommitBytes(parts, (table.used * known.pageBytes.value) / parts) / partCommitBytes(parts, 0)
    const commits = Math.max(
      pagesHit(parts, batchPairs),
      scattered / (growth * known.partCommitPairs.value) + pagesHit(parts, batchPairs) / 2
    )
    return pages + commits * known.partCommitPages.value + Math.min(segments, batchPairs) * known.commitPages.value
  }
  const spread = Math.min(
    segments * known.commitsMax.value,
    known.segmentSeconds.value / known.commitPauseSeconds.value,
    batchPairs / known.commitPairsMin.value,
    table.ends
  )
  const commits = Math.max(Math.min(segments, batchPairs), table.used < known.spreadLeavesMin.value ? 0 : spread)
  return pages + commits * known.commitPages.value
}

/** How many of the pages get at least one of the random keys. */
function pagesHit(pages: number, keys: number): number {
  return pages * -Math.expm1(-keys / Math.max(1, pages))
}

const pageNumberBytes = 8

function perLeaf(bytes: number, room: number, order: KeyOrder): number {
  // Nodes start at even offsets.
  const full = Math.floor(room / (2 * Math.ceil(bytes / 2)))
  const held = order === 'ascending' ? full * known.ascendingFill.value : afterSplits(full) * known.splitFill.value
  return Math.max(1, held)
}

/** Average pairs in a leaf after splits. The formula needs an odd capacity, so an even one is interpolated. */
function afterSplits(full: number): number {
  return full % 2 === 1 ? ofOdd(full) : (ofOdd(Math.max(1, full - 1)) + ofOdd(full + 1)) / 2
}

function ofOdd(k: number): number {
  return (k + 1) * (harmonic[k + 1]! - harmonic[(k + 1) / 2]!)
}

/** Harmonic numbers H(0), H(1), … up to the number of places on a page, plus one. */
const harmonic = [0]
for (let at = 1; at <= known.pageBytes.value / known.nodeBytes.value + 2; at++) harmonic.push(harmonic[at - 1]! + 1 / at)
