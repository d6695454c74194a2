/** What the reading of a segment's file has shown: see `SegmentContent`. */
export interface SegmentEvidence {
  readonly flaws: readonly string[]
  readonly damage: readonly string[]
  readonly isMissing?: boolean
}

/** A running thread has the records of its segments in memory. Once it has ended, its log waits for recovery. */
export type ThreadState = 'running' | 'ended' | 'recovering'

export interface SegmentVerdict {
  /** Where the table gets the records from. `later`: this segment and the thread's following ones are left to recovery. */
  readonly records: 'file' | 'memory' | 'later'
  /** The method of `DamageListener` to call. */
  readonly report?: 'repaired' | 'lost'
  /**
   * What becomes of the file.
   * - `reuse`: it may become a spare
   * - `delete`: it may lie on a bad part of the disk, or no thread wants it
   * - `keep`: it is renamed, as evidence of the loss
   * - `leave`: recovery reads it again
   * - `substitute`: a damaged file takes its place, since recovery would not notice that it is missing
   */
  readonly file: 'reuse' | 'delete' | 'keep' | 'leave' | 'substitute'
}

const verdicts: Record<ThreadState, Record<'whole' | 'flawed' | 'damaged' | 'missing', SegmentVerdict>> = {
  running: {
    whole: { records: 'file', file: 'reuse' },
    flawed: { records: 'file', file: 'delete', report: 'repaired' },
    damaged: { records: 'memory', file: 'delete', report: 'repaired' },
    missing: { records: 'memory', file: 'delete', report: 'repaired' }
  },
  ended: {
    whole: { records: 'file', file: 'delete' },
    flawed: { records: 'file', file: 'delete', report: 'repaired' },
    damaged: { records: 'later', file: 'leave' },
    missing: { records: 'later', file: 'substitute' }
  },
  recovering: {
    whole: { records: 'file', file: 'delete' },
    flawed: { records: 'file', file: 'delete', report: 'repaired' },
    damaged: { records: 'file', file: 'keep', report: 'lost' },
    missing: { records: 'file', file: 'keep', report: 'lost' }
  }
}

/** Decides what the table writer does with a segment. */
export function segmentVerdict({ flaws, damage, isMissing }: SegmentEvidence, thread: ThreadState): SegmentVerdict {
  if (isMissing === true) return verdicts[thread].missing
  return verdicts[thread][damage.length > 0 ? 'damaged' : flaws.length > 0 ? 'flawed' : 'whole']
}
