import { rm } from 'node:fs/promises'
import type { BackupDirectory } from './backup-directory.ts'
import type { PartCut } from './manifest.ts'
import { recordsOfPart } from './part-records.ts'
import { segmentBytesOf } from './segment-format.ts'
import { SegmentWriter } from './segment-writer.ts'

/** A restore opens all segments of a partition at once. */
const segmentsMax = 16
/** Segments may take this many times the size of their current records. Lower: a backup writes more. Higher: a prune frees less. */
const growthMax = 2

/**
 * Writes a partition as one segment, if it has too many, or if at least half of their bytes are outdated. This reads only files.
 * @param draft hash of a segment that this backup has added to the directory, which no other cut can need
 */
export async function folded(directory: BackupDirectory, part: PartCut, partitions: number, draft?: string): Promise<PartCut> {
  const { partition, segments, records, bytes } = part
  const storedBytes = segments.reduce((sum, segment) => sum + segment.bytes, 0)
  if (segments.length < 2 || (segments.length <= segmentsMax && storedBytes < growthMax * segmentBytesOf(records, bytes)))
    return part
  const writer = new SegmentWriter(directory, { partition, partitions, isDelta: false })
  try {
    for await (const pair of recordsOfPart(directory, part, partitions)) await writer.add(pair)
    const whole = writer.entries === 0 ? [] : [await writer.finish()]
    if (draft !== undefined) await rm(directory.segmentPath(draft), { force: true })
    return { ...part, segments: whole }
  } finally {
    await writer.abandon()
  }
}
