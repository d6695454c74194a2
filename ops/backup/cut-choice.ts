import { basename } from 'node:path'
import { WorkFailure } from '../work-failure.ts'
import { type BackupDirectory, cutIdOf } from './backup-directory.ts'
import { BadManifest, type Manifest } from './manifest.ts'

/** Clocks that differ by less than this are not reported. */
const skewMsMax = 60_000

/** An id that sorts after all others in the directory, so that the order of cuts depends on no clock. */
export async function nextCutId(directory: BackupDirectory, beganMs: number, say: (line: string) => void): Promise<string> {
  const id = cutIdOf(beganMs)
  const journals = (await directory.journals()).map(path => basename(path).slice(0, id.length))
  const last = [...(await directory.cuts()), ...journals].sort().at(-1)
  if (last === undefined || id > last) return id
  const lastMs = Date.parse(last.replace(/^(....)(..)(..)T(..)(..)(..)Z.*/, '$1-$2-$3T$4:$5:$6Z'))
  if (Number.isNaN(lastMs)) return id
  if (lastMs > beganMs + skewMsMax)
    say(
      `warning: the id of backup ${last} is ahead of this machine’s clock, so the new backup gets an id that is also in the future`
    )
  return cutIdOf(lastMs + 1_000 + (beganMs % 1_000))
}

/** If so, a clock is or was wrong. Earlier releases gave lower ids to the cuts that followed such a one. */
export function isFromFuture({ began }: Pick<Manifest, 'began'>, nowMs: number): boolean {
  return Date.parse(began) > nowMs + skewMsMax
}

export interface CutWanted {
  readonly bucket: string | undefined
  readonly isMirror: boolean
  readonly nowMs: number
}

/**
 * The cut for a restore that names none: the latest one that holds the bucket, or all buckets. If none does, the latest one.
 * @returns with warnings about other cuts that the operator may have meant
 * @throws {WorkFailure} a later manifest is damaged, or the wrong cut would do harm and the right one is in doubt
 */
export async function chooseCut(
  directory: BackupDirectory,
  { bucket, isMirror, nowMs }: CutWanted
): Promise<{ readonly cut: Manifest; readonly warnings: readonly string[] }> {
  const fitting: Omit<Manifest, 'parts'>[] = []
  const warnings: string[] = []
  for (const id of (await directory.cuts()).toReversed()) {
    try {
      const { parts: _, ...cut } = await directory.manifest(id)
      if (cut.bucket === null || cut.bucket === bucket) fitting.push(cut)
      else if (bucket === undefined && fitting.length + warnings.length === 0)
        warnings.push(`the latest backup, ${id}, holds only the bucket ${cut.bucket}: restore it with --bucket ${cut.bucket}`)
    } catch (error) {
      if (fitting.length === 0 || !(error instanceof BadManifest)) throw error
    }
  }
  const cut = await directory.manifest(fitting[0]?.id)
  if (fitting.length === 0) warnings.length = 0
  if (isFromFuture(cut, nowMs)) {
    const doubt = `backup ${cut.id} has a start time that is ahead of this machine’s clock, so it may not be the latest: choose one with --cut`
    if (isMirror && fitting.length > 1) throw new WorkFailure(doubt)
    warnings.push(doubt)
  }
  const foreign = fitting.find(({ cluster_id }) => cluster_id !== cut.cluster_id)
  if (foreign !== undefined) {
    const doubt = `the directory also contains backups of another cluster: to use that cluster’s latest backup, pass --cut ${foreign.id}`
    // A cluster that has lost all its disks comes back as a new, empty one, and its timer goes on making cuts.
    if (isMirror || cut.parts.every(({ records }) => records === 0))
      throw new WorkFailure(`${doubt}; to use the most recent backup in the directory, pass --cut ${cut.id}`)
    warnings.push(doubt)
  }
  const complete = fitting.find(({ cluster_id, isPartial }) => cluster_id === cut.cluster_id && !isPartial)
  if (cut.isPartial && complete !== undefined)
    warnings.push(`to use the latest backup that is not partial, pass --cut ${complete.id}`)
  return { cut, warnings }
}
