import { keyOfText, type Key } from '../../model/key.ts'
import type { Fault } from '../../model/fault.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { Completion, RecordStore } from '../../storage/record-store.ts'
import { recordOf } from '../actors/records.ts'
import { isSummaryRight } from '../contract/store-harness.ts'

export const writerPartitions = 8
export const writerKeys = 500

/** Options of the table writer. Its clock stands still, so nothing is deflated, and records are read as they were written. */
export const packingOnly = {
  compression: 'deflate',
  now: () => 0,
  packing: { restateVersion: () => Promise.resolve(), repaired: console.error, postponed: console.error }
} as const

export function writerKey(number: number): Key {
  return keyOfText('kill', `key-${number % writerKeys}`)
}

export function writerPartition(number: number): number {
  return (number % writerKeys) % writerPartitions
}

/** A version with this counter and a value of varying length. Some are tombstones, and some expire. */
export function writerRecord(number: number): Buffer {
  const value = Buffer.alloc(20 + ((number * 37) % 1500), 97 + (number % 26))
  value.write('what all values share')
  return Buffer.from(recordOf(1, number + 1, { value, tombstone: number % 7 === 0, expiresMs: number % 11 === 0 ? number : 0 }))
}

/** @returns the number from which `writerRecord` made this record */
export function numberOf(record: Uint8Array): number {
  const number = decodeSiblings(record).versions[0]!.counter - 1
  if (!writerRecord(number).equals(record)) throw new Error(`the record of number ${number} differs from what was written`)
  return number
}

/** Writes increasing numbers to a few keys as fast as it can, with `inFlight` writes at a time. */
export class ContinuousWriter {
  readonly #store: RecordStore
  readonly #acknowledged: (number: number) => void
  #number: number

  constructor(store: RecordStore, first: number, inFlight: number, acknowledged: (number: number) => void) {
    this.#store = store
    this.#number = first
    this.#acknowledged = acknowledged
    for (let at = 0; at < inFlight; at++) this.#next()
  }

  #next(): void {
    const number = this.#number++
    const completion: Completion = { settled: fault => this.#settled(number, fault) }
    this.#store.write(
      writerPartition(number),
      writerKey(number),
      writerRecord(number),
      number % 3 === 0 ? 'committed' : 'flushed',
      completion
    )
  }

  #settled(number: number, fault: Fault | undefined): void {
    if (fault === undefined) this.#acknowledged(number)
    else if (fault.code !== 'overloaded') throw new Error(fault.detail)
    this.#next()
  }
}

/**
 * Checks that a store holds all acknowledged writes, and that its summaries match its records without a recount.
 * @param acknowledged the highest acknowledged number of each key
 * @returns how many pairs the store holds
 */
export function verifyWrites(store: RecordStore, acknowledged: ReadonlyMap<Key, number>): number {
  const held = new Map<Key, number>()
  for (let partition = 0; partition < writerPartitions; partition++) {
    let after: Key | undefined
    do {
      const page = store.scan(partition, after, 100)
      if (page.corrupt.length > 0) throw new Error(`corrupt: ${page.corrupt.join(' ')}`)
      for (const pair of page.pairs) held.set(pair.key, numberOf(pair.record))
      after = page.next
    } while (after !== undefined)
    if (!isSummaryRight(store, partition)) throw new Error(`the summary of partition ${partition} is missing or wrong`)
  }
  for (const [key, number] of acknowledged) {
    const kept = held.get(key)
    if (kept === undefined || kept < number) throw new Error(`${key}: ${number} was acknowledged, the store holds ${kept}`)
  }
  return held.size
}
