import type { Fault } from '../../model/fault.ts'
import type { FileOperations } from '../file-operations.ts'
import type { Section } from '../memory-table.ts'
import type { RecordFormat } from '../records/record.ts'

export interface CommitLogOptions {
  /** Folder of the segments. */
  readonly directory: string
  readonly thread: number
  readonly generation: number
  /** The number before that of the first segment. */
  readonly lastSegment: number
  readonly batchBytesMax: number
  /** A segment that contains anything is sealed after this long, unless its owner `postponesSeal`. */
  readonly sealAfterMs: number
  /** Committed data is flushed after this long, even if no write waits for it. A log that is idle this long gets an end mark. */
  readonly lazyFlushMs: number
  readonly files: FileOperations
  readonly format: RecordFormat
}

/** A completed segment, ready to be moved to the table. */
export interface SealedSegment {
  readonly path: string
  readonly number: number
  /** Size of header and batches. Anything after that is left from an earlier use of the file. */
  readonly bytes: number
  /** Encodes the segment again from the memory table, in case its file is damaged. */
  readonly copy: () => Uint8Array
}

export interface CommitLogOwner {
  /** Size at which the open segment is sealed. It may change at any time. */
  readonly segmentBytes: number
  /** Whether the open segment should gather further writes, although its time is over. */
  postponesSeal(): boolean
  /** Entries appended from now on go to segment `number`: start a section of the memory table. */
  begun(number: number): Section
  sealed(segment: SealedSegment): void
  /** The disk rejected a write. In this turn, everything unsettled is refused and removed from the memory table. */
  failed(fault: Fault): void
  /** Section `number` and newer ones will never be sealed. They are empty. */
  abandoned(number: number): void
}
