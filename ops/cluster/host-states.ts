// What the states of hosts mean, for the commands and the console. It runs in a browser, too.
import type { ClusterShown, HostShown } from './cluster.ts'
import type { HealthReason } from './cluster-health.ts'

export const isUp = ({ state }: Pick<HostShown, 'state'>): boolean => state === 'up' || state === 'leaving' || state === 'joining'
export const isAway = ({ state }: Pick<HostShown, 'state'>): boolean => state === 'down' || state === 'suspect'

export function awayNames(hosts: readonly HostShown[]): string[] {
  return hosts.filter(isAway).map(({ name }) => name)
}

/** The state for a table: `degraded` instead of `up` if the host's disk or network is slow. Early releases report no health. */
export function stateWord({ name, state }: HostShown, { health }: Partial<Pick<ClusterShown, 'health'>>): string {
  const isSlow = ({ code, host }: HealthReason): boolean => host === name && (code === 'host_degraded' || code === 'network_slow')
  return state === 'up' && health?.reasons.some(isSlow) === true ? 'degraded' : state
}

/** The hosts whose absence explains a reason; none if it has a cause of its own. */
export function causesOf({ code, detail }: HealthReason, hosts: readonly HostShown[]): string[] {
  if (code === 'no_quorum' || code === 'join_blocked') return awayNames(hosts)
  if (code !== 'datacenter_behind') return []
  // While any of its hosts is up, the link may be the cause.
  const behind = hosts.filter(({ dc }) => detail.startsWith(`datacenter ${dc} is `))
  return behind.some(isUp) ? [] : awayNames(behind)
}
