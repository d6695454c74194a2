import { type ClusterFacts, clusterFindings } from './cluster-findings.ts'
import type { Finding } from './finding.ts'
import { type LocalFacts, localFindings } from './local-findings.ts'
import { machineFindings } from './machine-findings.ts'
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

const severities = ['problem', 'warning'] as const

/** Decides what is wrong. Problems come first; within a severity, the checks with the widest impact come first. */
export function findingsOf({ nowMs, cluster, silent, local }: DoctorFacts): readonly Finding[] {
  const hasCluster = 'about' in cluster
  const found = hasCluster
    ? [
        ...clusterFindings(cluster, silent, nowMs),
        ...(cluster.checkup?.hosts ?? []).flatMap(({ host, machine }) =>
          machine === null ? [] : machineFindings(machine, nowMs, host).map(finding => ({ ...finding, hosts: [host] }))
        )
      ]
    : [unansweredFinding(cluster)]
  const here = local === undefined ? [] : localFindings(local, nowMs, hasCluster)
  const all = merged([...found, ...here])
  return severities.flatMap(severity => all.filter(finding => finding.severity === severity))
}

function unansweredFinding({ code, error }: Unanswered): Finding {
  const isRefused = code === 'unauthorized' || code === 'forbidden'
  return {
    severity: 'problem',
    code: 'no_cluster',
    hosts: [],
    detail: error,
    remedy: isRefused
      ? 'give the cluster’s token with --token-file, or in CARILLON_TOKEN'
      : 'start the hosts, or name others with --servers nats://HOST:PORT'
  }
}

/** Combines findings that differ only in their hosts, such as those of hosts that share a disk. */
function merged(findings: readonly Finding[]): Finding[] {
  const byText = new Map<string, Finding>()
  for (const finding of findings) {
    const text = JSON.stringify([finding.severity, finding.code, finding.detail, finding.remedy])
    const same = byText.get(text)
    byText.set(text, same === undefined ? finding : { ...same, hosts: [...new Set([...same.hosts, ...finding.hosts])] })
  }
  return [...byText.values()]
}
