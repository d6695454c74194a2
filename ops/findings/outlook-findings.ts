// The console makes these findings from its own, more frequent polls, so this runs in a browser, too.
import { misplacementText } from '../../model/membership/misplacement-words.ts'
import type { ClusterShown, HostShown } from '../cluster/cluster.ts'
import { awayNames, isSpare } from '../cluster/host-states.ts'
import { cannotHeal, obstacleOf } from '../plans/healing-text.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'
import { hasOutage } from './host-ways.ts'

/** What waits for an operator, but leaves the health of the cluster as it is. */
export function outlookFindings(cluster: ClusterShown): Finding[] {
  const { hosts, healing } = cluster
  const spares = hosts.filter(host => isSpare(host, cluster) && !hasOutage(cluster, host.dc))
  return [
    ...(healing?.state === 'blocked'
      ? found('healing_blocked', { what: cannotHeal, why: obstacleOf(healing), away: awayNames(hosts) })
      : []),
    ...spares.flatMap(({ name }) =>
      found('host_waiting', { what: 'waiting for a plan that lets it join', hosts: [name] }, { host: name, cluster })
    ),
    ...hosts.flatMap(zoneFindings)
  ]
}

function zoneFindings({ name: host, zone: value, zones_expected: expected }: HostShown): Finding[] {
  if (expected === undefined) return []
  const misplacement = { kind: 'zone_missing', host, stage: 'owner', setting: 'zone', value, expected } as const
  return found('zone_missing', { what: misplacementText({ ...misplacement, host: 'it' }).detail, hosts: [host] }, misplacement)
}
