// The console makes these findings from its own, more frequent polls, so this runs in a browser, too.
import type { ClusterShown } from '../cluster/cluster.ts'
import { awayNames } from '../cluster/host-states.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'

/** What waits for an operator, but leaves the health of the cluster as it is. */
export function outlookFindings(cluster: ClusterShown): Finding[] {
  const { hosts, healing } = cluster
  const spares = hosts.filter(({ state, waiting }) => state === 'joining' && waiting === true)
  return [
    ...(healing?.state === 'blocked'
      ? found('healing_blocked', { what: 'the cluster cannot heal itself', why: healing.detail, away: awayNames(hosts) })
      : []),
    ...spares.flatMap(({ name }) =>
      found('host_waiting', { what: 'waiting for a plan that lets it join', hosts: [name] }, { host: name, cluster })
    )
  ]
}
