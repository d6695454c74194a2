import { createContext } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { ClusterShown } from '../ops/cluster/cluster.ts'
import { absentNames, awayNames } from '../ops/cluster/host-states.ts'
import type { Finding } from '../ops/findings/finding.ts'
import type { HostHistoryShown } from '../ops/history/history.ts'
import type { ReachOfHosts } from '../ops/reach/reach.ts'
import { useHistories } from './histories.ts'
import { useHostChanges } from './host-events.ts'
import { type Health, healthOf } from './model/attention.ts'
import { diskConcerns, limitConcerns } from './model/host-figures.ts'
import { reachConcerns } from './model/reach-table.ts'
import { reachableHosts } from './model/ring-layout.ts'
import { reachPath, reachPolling } from './parts/reach-view.tsx'
import { findingsPath } from './paths.ts'
import { refresh, usePoll } from './polling.ts'

const figuresMinutes = 5
const findingsPolling = { everyMs: 15_000, timeoutMs: 15_000 }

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
  const figures = useHistories(names, figuresMinutes).flatMap(({ value }) => value ?? [])
  const reach = usePoll<ReachOfHosts>(reachPath, reachPolling)
  const findings = usePoll<{ readonly findings: readonly Finding[] }>(findingsPath, findingsPolling).value?.findings ?? []
  const away = awayNames(cluster?.hosts ?? []).join()
  const awayBefore = useRef(away)
  useEffect(() => {
    if (away !== awayBefore.current) refresh(findingsPath)
    awayBefore.current = away
  }, [away])
  if (cluster === undefined) return undefined
  const others = [...diskConcerns(figures, absentNames(cluster.hosts)), ...limitConcerns(figures), ...reachConcerns(reach.value)]
  return { health: healthOf(cluster, changes, others, findings), figures }
}
