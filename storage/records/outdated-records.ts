import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { endOfPairs } from '../table/spacers.ts'
import type { RecordFormat } from './record.ts'
import { summariesStart } from '../table/table-summaries.ts'
import { tablePrefix, tablePrefixCharacters, type Table } from '../table/table.ts'

export interface OutdatedPage {
  readonly keys: readonly Key[]
  /** Key to continue after; undefined at the end of the partition. */
  readonly next: Key | undefined
}

/** Maximum number of records read for one page, outdated or not. */
export const outdatedRecordsMax = 500

/** Partitions that have records, ascending. */
export function* partitionsIn(table: Table): Generator<number> {
  for (let from = 0; from < limits.partitionsMax; ) {
    const [key] = table.getKeys({ start: tablePrefix(from), end: summariesStart, limit: 1 })
    if (key === undefined) return
    const partition = key.charCodeAt(0) * 256 + key.charCodeAt(1)
    yield partition
    from = partition + 1
  }
}

/** Finds records that are not in the current encoding, such as after a key change. Reads only their first bytes. */
export function outdatedPage(
  table: Table,
  partition: number,
  after: Key | undefined,
  keysMax: number,
  format: RecordFormat
): OutdatedPage {
  const prefix = tablePrefix(partition)
  const start = after === undefined ? prefix : `${prefix}${after}\0`
  const keys: Key[] = []
  let records = 0
  for (const { key, value } of table.getRange({ start, end: endOfPairs(partition) })) {
    const own = key.slice(tablePrefixCharacters) as Key
    if (!format.isCurrent(value)) keys.push(own)
    if (++records >= outdatedRecordsMax || keys.length >= keysMax) return { keys, next: own }
  }
  return { keys, next: undefined }
}
