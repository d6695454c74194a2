import type { RangeOptions } from 'lmdb'
import type { Key } from '../../model/key.ts'
import { tablePrefix, tablePrefixCharacters, type Table, type TableKey } from './table.ts'

/**
 * The byte after the partition in every spacer's key. It cannot clash with a pair, whose key begins with a bucket's name or a zero
 * byte.
 */
export const spacerMark = '\xff'

/** Two spacers fill a page of 4 KB, so that nothing else fits on it. */
const spacerBytes = 2_000
const spacersOfPartition = ['0', '1']

/**
 * Spacer before all partitions, because the first one also needs a separate page before it. The key is shorter than a partition's
 * prefix, so no scan reads it.
 */
const base: TableKey = '\0'
export const baseSpacer: [TableKey, Buffer] = [base, Buffer.alloc(spacerBytes)]

/**
 * Gives each partition a last page of its own. LMDB fills a leaf if pairs are appended at its end, but halves it if they are
 * inserted in the middle. Keys in ascending order (numbers, times) are appended at the end of their partition. Without a spacer,
 * the next partition starts on the same page, and each split leaves a half-empty page behind. A pair of 100 bytes then takes 300
 * bytes of the file instead of 210.
 */
export class Spacers {
  readonly #table: Table
  readonly #checked = new Set<number>()
  #hasBase = false

  constructor(table: Table) {
    this.#table = table
  }

  /**
   * Call before the first pair of a partition is written. A partition that already has pairs is left alone, because a spacer in
   * the middle of a page does harm.
   * @returns the spacers that the caller must write
   */
  missing(partition: number): [TableKey, Buffer][] {
    if (this.#checked.has(partition)) return []
    this.#checked.add(partition)
    const prefix = tablePrefix(partition)
    for (const _ of this.#table.getKeys({ start: prefix, end: `${prefix}${spacerMark}${spacerMark}`, limit: 1 })) return []
    const keys = spacersOf(prefix)
    if (!this.#hasBase && !this.#table.doesExist(base)) keys.unshift(base)
    this.#hasBase = true
    return keys.map(key => [key, Buffer.alloc(spacerBytes)])
  }

  /** A commit failed that may have included spacers. */
  forget(): void {
    this.#checked.clear()
    this.#hasBase = false
  }
}

/** Key after the last pair of a partition in the table. */
export function endOfPairs(partition: number): TableKey {
  return `${tablePrefix(partition)}${spacerMark}`
}

/** Selects the pairs of a partition after `after` and before `end`. */
export function tableRange(
  partition: number,
  after: Key | undefined,
  end: Key | undefined,
  reverse: boolean
): RangeOptions & { readonly start: TableKey } {
  const prefix = tablePrefix(partition)
  const low = prefix + (after ?? '')
  const high = end === undefined ? endOfPairs(partition) : prefix + end
  return { start: reverse ? high : low, end: reverse ? low : high, exclusiveStart: true, reverse }
}

function spacersOf(prefix: TableKey): TableKey[] {
  return spacersOfPartition.map(name => `${prefix}${spacerMark}${name}`)
}

/** If `key` is the first of its partition, the keys of that partition's spacers. @param previous the key before it */
export function spacersBetween(previous: TableKey, key: TableKey): readonly TableKey[] {
  const prefix = key.slice(0, tablePrefixCharacters)
  return key === base || previous.startsWith(prefix) ? [] : spacersOf(prefix)
}
