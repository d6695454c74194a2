import { limits } from '../../model/limits.ts'
import { ownLaunch } from '../../model/node-launch.ts'
import type { ProfileTable } from '../../runtime/inspection/cpu-profile.ts'
import { lazily } from '../../runtime/descriptors.ts'

const loadJobPool = lazily(() => import('../../runtime/threads/job-pool.ts'), 'fewModules')

/** A completed profile, as the host keeps it. */
export interface ThreadProfile {
  /** Contains as many functions as a table may list. */
  readonly table: ProfileTable
  /** File for Chrome DevTools, a `.cpuprofile`; undefined if it is over the size limit. */
  readonly file: Uint8Array | undefined
  readonly fileBytes: number
}

const summaryMsMax = 60_000

/**
 * Summarises a profile on a temporary thread, because the samples of a minute would block a thread that serves requests for too
 * long.
 * @param file result of `profileThread`
 * @throws {Error} it took too long, or memory ran out
 */
export async function summaryOf(file: Uint8Array): Promise<ThreadProfile> {
  // Loaded on demand, because most hosts are never profiled.
  const { JobPool } = await loadJobPool()
  const pool = new JobPool({ threadsMax: 1, queueMax: 0, launch: ownLaunch(process) })
  try {
    const job = new URL('./profile-job.js', import.meta.url)
    const result = await pool.run<ProfileTable>(job, 'tableOfFile', file, { timeoutMs: summaryMsMax })
    if (!result.ok) throw result.error
    return { table: result.value, file: file.length > limits.profileBytesMax ? undefined : file, fileBytes: file.length }
  } finally {
    await pool.close()
  }
}
