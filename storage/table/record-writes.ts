import { setTimeout as wait } from 'node:timers/promises'
import { assert } from '../../model/assertion.ts'
import { addToGroup, groupedBy } from '../../model/grouping.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { placeLength, placeStart, type SegmentContent } from '../log/segment-reader.ts'
import type { NewRecord, TablePacking } from '../packing/table-packing.ts'
import type { AttemptCommits } from './attempt-commits.ts'
import type { DiskBudget } from './disk-budget.ts'
import { commitLanes, inLanes } from './pool-lanes.ts'
import { type Layout, layoutAfter, layoutEntries, labelEntry } from './table-layout.ts'
import { mapProblem, type TableFigures } from './table-map.ts'
import type { SummaryWriter, TableChange } from './table-summaries.ts'
import { tablePrefix } from './table.ts'
import { Turn } from './turn.ts'
import type { WrittenFile, WrittenTable } from './written-table.ts'

/** Bytes passed to LMDB before waiting for the commit. Bounds the memory of one transaction. */
const commitBytesMax = 32 * 1024 * 1024
/**
 * Under a light load, a segment is moved in small commits with pauses. In a large table each pair has a page of its own, and the
 * logs' flushes would wait behind thousands of them.
 */
const spread = Object.freeze({ usedBytesMin: 8 * 1024 * 1024, commitsMax: 100, pairsMin: 16, pauseMs: 20 })

/** What the writes of one attempt need from the table writer. */
export interface WriteTerms {
  readonly table: WrittenTable
  readonly commits: AttemptCommits
  readonly summaries: SummaryWriter
  readonly packing: TablePacking
  readonly budget: DiskBudget
  /** A pair was passed to the table. */
  counted(): void
  /** The number of segments that wait, this one included, if all of them may be spread. Otherwise 0. */
  unhurried(): number
  /** Whether other work waits for the table writer. */
  isAwaited(): boolean
}

/** The records of one partition that are to be written. */
interface Batch {
  readonly partition: number
  readonly keys: readonly Key[]
  bytesOf(this: void, key: Key): number
  recordOf(this: void, key: Key): NewRecord
}

/** Writes records to the table, with the changes of their summaries. Each object serves one attempt. */
export class RecordWrites {
  readonly #terms: WriteTerms
  readonly #turn = new Turn()
  #pairs = 0
  /** Bytes passed since the last wait for a commit. */
  #bytes = 0

  constructor(terms: WriteTerms) {
    this.#terms = terms
  }

  /** Resolves when all records of a segment are durable. */
  async segment(content: SegmentContent, compresses: boolean): Promise<void> {
    const { table, packing } = this.#terms
    const shrunkBuckets = new Set<string>()
    const byFile = new Map<WrittenFile, Batch[]>()
    let total = 0
    for (const [partition, places] of [...content.partitions].sort(([a], [b]) => a - b)) {
      const recordOf = (key: Key): NewRecord => {
        const place = places.get(key)!
        const framed = content.bytes.subarray(placeStart(place), placeStart(place) + placeLength(place))
        if (framed.length === 0) shrunkBuckets.add(bucketOf(key))
        return compresses ? packing.toStore(framed, partition, key) : { framed }
      }
      const bytesOf = (key: Key): number => key.length + placeLength(places.get(key)!)
      addToGroup(byFile, table.fileOf(partition), { partition, keys: [...places.keys()], bytesOf, recordOf })
      total += places.size
    }
    const pause = this.#pauses(total)
    // A segment grows beyond its usual size only while the table is busy.
    const isBehind = content.bytes.length > limits.logSegmentBytes || this.#terms.isAwaited()
    await this.#step([...byFile.keys()], isBehind, async file => {
      const batches = byFile.get(file)!
      checkMap(file, batches)
      // A single file commits some partitions while it is given the next. A part waits for each commit, so it gets all at once.
      for (const together of file.part === undefined ? groupsOf(batches, total) : [batches]) {
        await this.#write(file, together)
        await pause(file)
      }
    })
    assert(this.#pairs === total, 'each pair of a segment is written once')
    for (const bucket of shrunkBuckets) await packing.releaseIfEmpty(bucket)
  }

  /** Replaces records of the table by other forms of themselves. */
  async rewrite(partition: number, records: ReadonlyMap<Key, NewRecord>): Promise<void> {
    const file = this.#terms.table.fileOf(partition)
    const recordOf = (key: Key): NewRecord => records.get(key)!
    const batch = {
      partition,
      keys: [...records.keys()],
      bytesOf: (key: Key) => key.length + recordOf(key).framed.length,
      recordOf
    }
    checkMap(file, [batch])
    await this.#step([file], false, () => this.#write(file, [batch]))
  }

  /**
   * Changes files so that a start notices if one of them is of another time. In a divided table, each of these is durable before
   * the next: the root's note that the step has begun; the records, each part's ending with its label; the root's list of labels.
   */
  async #step(files: readonly WrittenFile[], isBehind: boolean, write: (file: WrittenFile) => Promise<void>): Promise<void> {
    const { table, commits, budget } = this.#terms
    const { layout, root } = table
    const save = async (next: Layout): Promise<void> => {
      await commits.of(root).write(layoutEntries(root.table, next))
      await commits.durable([root])
      table.layout = next
    }
    if (layout !== undefined) await save({ ...layout, isBegun: true })
    budget.writerLanes = Math.min(files.length, isBehind ? commitLanes.hurried : commitLanes.calm)
    try {
      await inLanes(files, budget.writerLanes, async file => {
        try {
          await write(file)
        } finally {
          await commits.of(file).finished()
        }
      })
    } finally {
      budget.writerLanes = 0
    }
    await commits.durable()
    if (layout !== undefined) await save(layoutAfter(layout, new Set(files.map(({ part }) => part!))))
  }

  /** @returns what to await after each group of a single file's partitions, or after each part */
  #pauses(total: number): (file: WrittenFile) => Promise<void> {
    const { table, commits } = this.#terms
    const isLarge = table.sum(file => file.sizes.usedBytes) >= spread.usedBytesMin
    let pausedAt = 0
    return async file => {
      const waiting = isLarge ? this.#terms.unhurried() : 0
      // The more segments wait, the fewer pauses each of them gets.
      if (waiting === 0 || this.#pairs - pausedAt < Math.max(spread.pairsMin, (total * waiting) / spread.commitsMax)) return
      pausedAt = this.#pairs
      await commits.of(file).committed()
      await wait(spread.pauseMs)
    }
  }

  /** A part gets all batches of a step in one call, since its label is committed with their last records. */
  async #write(file: WrittenFile, batches: readonly Batch[]): Promise<void> {
    const commits = this.#terms.commits.of(file)
    const { layout } = this.#terms.table
    const label = layout === undefined ? [] : [labelEntry(layout, file.part!, layout.step + 1)]
    const pairs = batches.flatMap(batch => batch.keys.toSorted().map(key => ({ batch, key })))
    let left = pairs.length
    if (left === 0) return await commits.write(label)
    const slices = commits.slices(
      pairs,
      ({ batch, key }) => batch.bytesOf(key),
      ({ batch, key }) => tablePrefix(batch.partition) + key
    )
    for (const slice of slices) {
      let changes: TableChange[] = []
      for (const [batch, own] of groupedBy(slice, pair => pair.batch)) {
        const keys = own.map(({ key }) => key)
        changes = changes.concat(file.spacers.missing(batch.partition), await this.#changesOf(file, batch, keys))
      }
      left -= slice.length
      await commits.write(left === 0 ? changes.concat(label) : changes)
      await this.#terms.packing.learn()
      // The rest of the partition builds on the summary of this slice, so this slice must not fail after it.
      if (this.#bytes <= commitBytesMax && left === 0) continue
      this.#bytes = 0
      await commits.committed()
    }
  }

  /** The writes of some keys of a partition, and of its summary. */
  async #changesOf({ table }: WrittenFile, { partition, recordOf }: Batch, keys: readonly Key[]): Promise<TableChange[]> {
    const prefix = tablePrefix(partition)
    const summary = this.#terms.summaries.begin(table, partition, keys)
    const changes: TableChange[] = []
    for (const key of keys) {
      const { framed: record, payload } = recordOf(key)
      summary.count(key, record, payload)
      changes.push([prefix + key, record.length === 0 ? undefined : record])
      this.#bytes += record.length
      this.#terms.counted()
      const isDue = (++this.#pairs & 0x3f) === 0 || record.length >= limits.deflatedBytesMin
      if (isDue && this.#turn.isOver) await this.#turn.next()
    }
    return changes.concat(summary.changes())
  }
}

/** Joins partitions until they have enough pairs for a commit, since each write checks the room on the disk. */
function groupsOf(batches: readonly Batch[], total: number): Batch[][] {
  const groups: Batch[][] = []
  let lacking = 0
  for (const batch of batches) {
    if (lacking <= 0) {
      groups.push([])
      lacking = Math.max(spread.pairsMin, total / spread.commitsMax)
    }
    groups.at(-1)!.push(batch)
    lacking -= batch.keys.length
  }
  return groups
}

/** @throws {Error} see `mapProblem` */
function checkMap({ table, part }: WrittenFile, batches: readonly Batch[]): void {
  let [pairs, bytes] = [0, 0]
  for (const { keys, bytesOf } of batches) {
    pairs += keys.length
    for (const key of keys) bytes += bytesOf(key)
  }
  const problem = mapProblem(table.getStats() as unknown as TableFigures, pairs, bytes, part !== undefined)
  if (problem !== undefined) throw new Error(problem)
}
