import { createContext } from 'preact'
import type { ClusterShown } from '../ops/cluster/cluster.ts'
import type { Finding } from '../ops/findings/finding.ts'
import type { HostHistoryShown } from '../ops/history/history.ts'
import type { ReachOfHosts } from '../ops/reach/reach.ts'
import { useHostAnswers } from './host-answers.ts'
import { useHostChanges } from './host-events.ts'
import { findingConcerns, type Health, healthOf } from './model/attention.ts'
import { diskConcerns, limitConcerns } from './model/host-figures.ts'
import { reachConcerns } from './model/reach-table.ts'
import { reachableHosts } from './model/ring-layout.ts'
import { reachPath, reachPolling } from './parts/reach-view.tsx'
import { findingsPath } from './paths.ts'
import { usePoll } from './polling.ts'

/** Hosts record their figures at this interval. */
const figuresRoundMs = 10_000

const findingsPolling = { everyMs: 15_000, timeoutMs: 15_000 }

const figuresPath = (host: string): string => `api/v1/history?samples=30&host=${encodeURIComponent(host)}`

/** What every page knows about the state of the cluster. */
export interface Watched {
  readonly health: Health
  /** The figures of the last five minutes of each host that is up, joining or leaving. */
  readonly figures: readonly HostHistoryShown[]
}

/** Undefined until the host has answered. */
export const WatchedCluster = createContext<Watched | undefined>(undefined)

export function useWatched(cluster: ClusterShown | undefined): Watched | undefined {
  const changes = useHostChanges()
  const names = cluster === undefined ? [] : [...reachableHosts(cluster)]
  const figures = useHostAnswers<HostHistoryShown>(names, figuresPath, figuresRoundMs).flatMap(({ value }) => value ?? [])
  const reach = usePoll<ReachOfHosts>(reachPath, reachPolling)
  const findings = usePoll<{ readonly findings: readonly Finding[] }>(findingsPath, findingsPolling).value?.findings ?? []
  if (cluster === undefined) return undefined
  const others = [
    ...diskConcerns(figures),
    ...limitConcerns(figures),
    ...reachConcerns(reach.value),
    ...findingConcerns(findings)
  ]
  return { health: healthOf(cluster, changes, others), figures }
}
