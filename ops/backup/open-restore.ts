import { limits } from '../../model/limits.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { JobRepair } from '../jobs/job-repair.ts'
import { withRetries } from '../retries.ts'
import type { CutBegun } from './backup.ts'
import type { CutRequests } from './cut-requests.ts'
import type { Manifest } from './manifest.ts'

/**
 * Ends a restore, complete or not. Floors may be raised again.
 * @param cut undefined ends all restores, whatever their backups
 * @returns hosts that did not learn of it
 * @throws {WorkFailure} jobs may lack their pointers
 */
export async function endRestore(requests: CutRequests, clock: Clock, cut: Manifest | undefined): Promise<readonly string[]> {
  const begun = await withRetries(clock, () => requests.begin())
  const jobs = new JobRepair(requests, clock)
  await repairJobs(jobs, cut === undefined ? [begun] : [cut, begun], cut?.bucket ?? undefined)
  const unreached = await closeOpenRestores(requests, clock, begun, cut?.cluster_id)
  jobs.check()
  return unreached
}

/** It goes by the cluster's records, so it also covers those of an earlier run that was interrupted. */
export async function repairJobs(
  jobs: JobRepair,
  sides: readonly (Manifest | CutBegun)[],
  only: string | undefined,
  signal?: AbortSignal
): Promise<void> {
  if (!sides.some(({ buckets }) => Object.values(buckets).some(properties => properties.jobs === 'on'))) return
  const buckets = (await jobs.buckets()).filter(({ bucket }) => bucket === (only ?? bucket))
  await jobs.run(buckets, signal)
}

/** @param id of the cluster that was backed up; undefined for all @returns hosts that could not be reached */
export async function closeOpenRestores(
  requests: CutRequests,
  clock: Clock,
  begun: CutBegun,
  id: string | undefined
): Promise<string[]> {
  const unreached = new Set<string>()
  await everywhere(clock, begun, async (from, count) => {
    for (const host of await requests.closeRestore(id, from, count)) unreached.add(host)
  })
  return [...unreached].sort()
}

/** Sends one request for each range of partitions. */
export async function everywhere(
  clock: Clock,
  { partitions }: CutBegun,
  ask: (from: number, count: number) => Promise<void>
): Promise<void> {
  const count = Math.min(limits.restorePartitionsMax, partitions)
  for (let from = 0; from < partitions; from += count)
    await withRetries(clock, () => ask(from, Math.min(count, partitions - from)))
}
