import { type Key, systemKeysEnd } from '../../model/key.ts'
import { tableRange } from '../table/spacers.ts'
import { tablePrefix, tablePrefixCharacters } from '../table/table.ts'
import { Turn } from '../table/turn.ts'
import type { WrittenTable } from '../table/written-table.ts'
import type { NewRecord, TablePacking } from './table-packing.ts'

/** Records of one step. Higher: segments wait longer. Lower: more flushes. */
const stepRecords = 1_024

/** What a repacking needs from the table writer. */
export interface RepackedTable {
  readonly packing: TablePacking
  readonly table: WrittenTable
  /** Resolves when no thread has a snapshot from before this call. */
  renewReaders(): Promise<unknown>
  /** Runs `work` as an attempt between two segments. */
  step<T>(work: () => Promise<T>): Promise<T>
  /** Resolves when they are committed. @param records in key order */
  write(partition: number, records: ReadonlyMap<Key, NewRecord>): Promise<void>
}

/**
 * Turns packing on or off, and rewrites the stored records in place. Their payloads stay the same, so readers need not know of it.
 * It can end after any step, and be repeated.
 * @param progress called with the share that is done; it may throw to end the work
 */
export async function repack(source: RepackedTable, isOn: boolean, progress: (share: number) => void): Promise<void> {
  const { packing } = source
  const { dictionaries } = packing
  // A pass skips the records that it cannot read, and their dictionary is then removed.
  await source.step(() => packing.repair())
  await source.step(() => packing.turn(isOn))
  // This pass finds the dictionaries. The next one applies them to the records that came before.
  if (isOn) await pass(source, share => progress(share / 2))
  // No record is packed with these any more, so none needs them after a whole pass.
  const unwanted = await source.step(async () => (isOn ? dictionaries.superseded() : dictionaries.names()))
  if (dictionaries.names().length > 0) await pass(source, share => progress(isOn ? (1 + share) / 2 : share))
  await source.renewReaders()
  await source.step(() => dictionaries.remove(unwanted))
  if (!isOn) await source.step(() => packing.lowerVersion())
}

async function pass(source: RepackedTable, progress: (share: number) => void): Promise<void> {
  const partitions = await source.step(async () => [...source.table.partitions()])
  for (const [index, partition] of partitions.entries()) {
    for (let after: Key | undefined = systemKeysEnd; after !== undefined; ) {
      progress(index / partitions.length)
      const from: Key = after
      after = await source.step(() => rewriteNext(source, partition, from))
    }
  }
}

/** @returns the key to continue after; undefined at the end of the partition */
async function rewriteNext(source: RepackedTable, partition: number, after: Key): Promise<Key | undefined> {
  const { table } = source.table.fileOf(partition)
  const turn = new Turn()
  await turn.next()
  const range = { limit: stepRecords, ...tableRange(partition, after, undefined, false) }
  const keys = [...table.getKeys(range)].map(key => key.slice(tablePrefixCharacters) as Key)
  const records = new Map<Key, NewRecord>()
  for (const key of keys) {
    const stored = table.getBinary(tablePrefix(partition) + key)
    const record = stored && source.packing.repacked(stored, partition, key)
    if (record !== undefined) records.set(key, record)
    if (turn.isOver) await turn.next()
  }
  await source.write(partition, records)
  await source.packing.learn()
  return keys[stepRecords - 1]
}
