import { overruledSettings } from '../../model/kept-settings.ts'
import type { HostCheckup } from '../cluster/checkup.ts'
import type { HostShown, RingShown } from '../cluster/cluster.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'

/** The settings of a host that the ring does not follow. */
export function settingFindings({ host, machine }: HostCheckup, hosts: readonly HostShown[], ring: RingShown): Finding[] {
  // A host that joins or leaves could not follow the remedies.
  const shown = hosts.find(({ name, state }) => name === host && state === 'up')
  if (shown === undefined) return []
  const { partitions, replicas, placement = 'spread' } = ring
  const kept = { zone: shown.zone, weight: shown.weight, partitions, replicas, placement }
  return overruledSettings(host, machine?.settings ?? {}, kept).flatMap(({ detail, ...advice }) =>
    found('setting_kept', { what: detail, hosts: [host] }, advice)
  )
}
