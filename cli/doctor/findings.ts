import { type ClusterFacts, clusterFindings } from '../../ops/findings/cluster-findings.ts'
import { type Finding, ranked } from '../../ops/findings/finding.ts'
import { found } from '../../ops/findings/health-table.ts'
import { type LocalFacts, localFindings } from './local-findings.ts'
import type { SilentHost } from '../text/silent-host.ts'

/** Everything that the findings are derived from, as plain data. */
export interface DoctorFacts {
  /** Milliseconds since 1970. */
  readonly nowMs: number
  /** Facts about the cluster, or why it could not be queried. */
  readonly cluster: ClusterFacts | Unanswered
  /** Hosts that accept connections but do not answer. */
  readonly silent: readonly SilentHost[]
  /** Facts about the local machine; undefined if one of the cluster's hosts runs on it and reports the same facts. */
  readonly local: LocalFacts | undefined
}

/** Why the cluster could not be queried. */
export interface Unanswered {
  /** Code of the fault. */
  readonly code: string
  readonly error: string
}

/** Decides what is wrong. Problems come first; within a severity, the checks with the widest impact come first. */
export function findingsOf({ nowMs, cluster, silent, local }: DoctorFacts): readonly Finding[] {
  const hasCluster = 'about' in cluster
  const there = hasCluster ? clusterFindings(cluster, silent, nowMs) : unansweredFindings(cluster)
  const here = local === undefined ? [] : localFindings(local, nowMs, hasCluster)
  return ranked([...there, ...here])
}

function unansweredFindings({ code, error }: Unanswered): Finding[] {
  return found('no_cluster', error, { isRefused: code === 'unauthorized' || code === 'forbidden' })
}
