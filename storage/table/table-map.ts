import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** How LMDB maps its file. */
export interface TableMap {
  /**
   * Address space of the map, which is also the maximum size of the table. It uses neither memory nor disk space: the file grows
   * as it is filled.
   */
  readonly bytes: number
  /**
   * Pieces of 64 KB are mapped on demand, about 0.5 GB at a time. Reads are slower, and many times slower if the table is larger
   * than that.
   */
  readonly inPieces: boolean
}

const usualBytes = 2 ** 40
const smallestBytes = 2 ** 32
const smallestPartBytes = 2 ** 30
/** The map of a part has room for this multiple of its share of the disk, since a host may use only a few of its parts. */
const partSkew = 32
/** A process has 128 TiB of address space, but no free stretch that is much longer than this. */
const largestBytes = 2 ** 45
/** Limit on a map that follows its disk. A compaction needs a second map, and some file systems report exabytes. */
const diskBytesMax = 2 ** 44
/** Maps follow their disks only while this much address space stays, since a process may open many stores. */
const addressesBesideDisks = 3 * 2 ** 45
/** Room for growth that is enough for a table of any size. */
const growthBytesMax = 2 ** 42

/** Address space reserved for V8 and the allocator of a host with many threads. */
export const addressesBesideMap = 2 ** 36

/** A map must have room for this multiple of the current data. */
const growthMin = 4

/**
 * Chooses the map for the available address space, because LMDB crashes if it requests more than there is.
 * @param left address space still available to the process
 * @param dataBytes size of the table and of the log that will be moved to it
 * @param diskBytes size of the file system
 */
export function tableMapFor(left: number, dataBytes: number, diskBytes = 0): TableMap {
  const needed = Math.min(growthMin * dataBytes, dataBytes + growthBytesMax)
  const forDisk = Number.isFinite(left) ? Math.min(diskBytes, diskBytesMax, left - addressesBesideDisks) : 0
  const wanted = usualBytes * Math.ceil(Math.max(usualBytes, needed, forDisk) / usualBytes)
  if (wanted <= Math.min(largestBytes, left - addressesBesideMap)) return { bytes: wanted, inPieces: false }
  const bytes = Math.min(largestBytes, 2 ** Math.floor(Math.log2(Math.max(1, left / 2))))
  if (bytes >= Math.max(smallestBytes, needed)) return { bytes, inPieces: false }
  return { bytes: wanted, inPieces: true }
}

/**
 * As `tableMapFor`, for each part of a divided table. Together they take as much as a single file, and more while there is plenty.
 * @param partBytes size of the largest one
 */
export function partMapFor(left: number, partBytes: number, parts: number, diskBytes: number): TableMap {
  const forDisk = Math.min(Math.min(parts, partSkew) * diskBytes, diskBytesMax, left - addressesBesideDisks)
  const share = 2 ** Math.floor(Math.log2(Math.max(1, Math.max(Math.min(usualBytes, left / 4), forDisk) / parts)))
  const needed = smallestPartBytes * Math.ceil(Math.max(1, growthMin * partBytes) / smallestPartBytes)
  return { bytes: Math.max(share, needed), inPieces: needed > share && parts * needed > left - addressesBesideMap }
}

/** The root of a divided table holds no records. */
export function rootMapFor(left: number): TableMap {
  return { bytes: smallestPartBytes, inPieces: left < addressesBesideMap }
}

/** Total size of all files in the folders, and of further files. */
export function bytesIn(folders: readonly string[], files: readonly string[] = []): number {
  const inFolders = folders.flatMap(folder => (existsSync(folder) ? readdirSync(folder) : []).map(name => join(folder, name)))
  return [...inFolders, ...files].reduce((total, path) => total + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)
}

/** Size figures reported by LMDB. */
export interface TableFigures {
  readonly mapSize: number
  readonly lastPageNumber: number
  readonly pageSize: number
}

/**
 * Checks that a segment fits in the map before it is written. LMDB would otherwise request a larger map, and crash if there is
 * none.
 * @param pairs number of pairs in the segment
 * @param bytes size of the segment
 * @returns a sentence about the problem; undefined if there is room
 */
export function mapProblem(
  { mapSize, lastPageNumber, pageSize }: TableFigures,
  pairs: number,
  bytes: number,
  isPart = false
): string | undefined {
  const used = (lastPageNumber + 1) * pageSize
  // In the worst case, each pair is on a page of its own, which is copied along with the page above it.
  const copied = Math.min(used, 2 * pairs * pageSize)
  if (used + copied + 3 * bytes < mapSize) return undefined
  const gigabytes = (size: number): string => `${(size / 2 ** 30).toFixed(1)} GiB`
  const sizes = `${isPart ? 'a part of the table' : 'the table'} uses ${gigabytes(used)} of its memory map of ${gigabytes(mapSize)}`
  if (mapSize >= usualBytes || isPart) return `${sizes}: restart the host, which then creates a larger map`
  return `${sizes}, because address space is limited: restart the host, which then maps the table in pieces, or raise the limit (ulimit -v)`
}

/** Page counts of one of LMDB's two trees: the tree of records, or the tree of free pages. */
interface TreePages {
  readonly treeBranchPageCount: number
  readonly treeLeafPageCount: number
  readonly overflowPages: number
}

/** Bytes that are free inside the table's file. New records go there first; only a compaction returns them to the disk. */
export function reusableBytes(figures: TableFigures & TreePages & { readonly free: TreePages }): number {
  const pagesOf = (tree: TreePages): number => tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages
  const free = figures.lastPageNumber + 1 - metaPages - pagesOf(figures) - pagesOf(figures.free)
  return Math.max(0, free) * figures.pageSize
}

const metaPages = 2
