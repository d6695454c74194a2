import type { Fault } from '../../model/fault.ts'
import type { LogFile } from './log-file.ts'
import { batchHeaderBytes, writeEntry } from './log-segment.ts'
import type { Entry } from '../memory-table.ts'
import type { RecordFormat } from '../records/record.ts'

/** Entries that are written together. */
export class Batch {
  readonly segment: LogFile
  readonly entries: Entry[] = []
  buffer: Buffer
  /** Used bytes of `buffer`, including the batch's header. */
  end = batchHeaderBytes
  /** Entries that are settled by the write. */
  committed = 0
  /** Entries that are settled by the flush. */
  flushed = 0
  /** The entries were settled earlier, and are written again because their segment failed. */
  carries = false

  constructor(segment: LogFile, buffer: Buffer) {
    this.segment = segment
    this.buffer = buffer
  }

  /** Whether one more entry of this size would exceed the limit. */
  isFull(bytes: number, bytesMax: number): boolean {
    return this.end + bytes > bytesMax
  }

  /** @param bytes the result of `entryBytes` */
  add(entry: Entry, bytes: number, format: RecordFormat): void {
    if (this.end + bytes > this.buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(this.buffer.length * 2, this.end + bytes))
      this.buffer.copy(larger, 0, 0, this.end)
      this.buffer = larger
    }
    this.end = writeEntry(this.buffer, this.end, entry.partition, entry.key, entry.record, format)
    this.segment.plannedBytes += bytes
    this.entries.push(entry)
  }
}

/** Removes unsettled entries from the memory table, newest first, which restores its earlier state. */
export function undoUnsettled(batches: readonly Batch[]): void {
  for (const { entries } of batches.toReversed()) {
    for (const entry of entries.toReversed()) if (entry.completion !== undefined) entry.section!.undo(entry)
  }
}

/** Reports the outcome to every entry that is not settled yet. */
export function settle(entries: readonly Entry[], fault: Fault | undefined): void {
  for (let at = 0; at < entries.length; at++) settleOne(entries[at]!, fault)
}

/** Settles the entries that do not wait for the flush. */
export function settleCommitted(entries: readonly Entry[]): void {
  for (let at = 0; at < entries.length; at++) if (!entries[at]!.flushed) settleOne(entries[at]!, undefined)
}

/** A completion that throws is a bug of its owner, and must not prevent the others of the batch from being called. */
function settleOne(entry: Entry, fault: Fault | undefined): void {
  const completion = entry.completion
  if (completion === undefined) return
  entry.completion = undefined
  entry.previous = undefined
  try {
    completion.settled(fault)
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}
