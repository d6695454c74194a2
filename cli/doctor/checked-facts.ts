import { StoreError } from '../../api/requests/errors.ts'
import type { CheckupShown } from '../../ops/cluster/checkup.ts'
import type { ClusterFacts } from '../../ops/findings/cluster-findings.ts'
import { asUnread } from '../../ops/findings/program-findings.ts'
import type { GroupsShown } from '../../ops/groups/groups.ts'
import type { JobsShown } from '../../ops/jobs/job-words.ts'
import type { ReachOfHosts } from '../../ops/reach/reach.ts'
import { shaped } from '../../ops/reply-shape.ts'
import type { Cluster } from '../connection/cluster.ts'

/** Counting jobs takes longest when there are many to report. */
const jobsMsMin = 8_000

/** Commands ask for the facts instead of the findings, so that these are fresh, and hosts of earlier releases are checked too. */
export async function checkedFacts(cluster: Cluster, timeoutMs: number): Promise<Omit<ClusterFacts, 'about' | 'ring'>> {
  /** @returns undefined if the host runs an earlier release */
  const ask = async <T>(name: string, member: string, request = {}, ms = timeoutMs): Promise<T | undefined> => {
    try {
      return shaped(await cluster.admin(name, request, ms), member, name)
    } catch (error) {
      if (error instanceof StoreError && error.code === 'not_found') return undefined
      throw error
    }
  }
  const [checkup, reach, jobs, groups] = await Promise.all([
    ask<CheckupShown>('checkup', 'hosts'),
    ask<ReachOfHosts>('reach', 'hosts'),
    ask<JobsShown>('jobs', 'jobs', { limit: 1 }, Math.max(timeoutMs, jobsMsMin)).catch(asUnread),
    ask<GroupsShown>('groups', 'groups').catch(asUnread)
  ])
  return { checkup, reach, jobs, groups }
}
