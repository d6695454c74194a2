// What the states of hosts mean, for the commands and the console. It runs in a browser, too.
import type { ClusterOutline, HostOutline } from './host-remedies.ts'

export const isUp = ({ state }: Pick<HostOutline, 'state'>): boolean =>
  state === 'up' || state === 'leaving' || state === 'joining'
export const isAway = ({ state }: Pick<HostOutline, 'state'>): boolean => state === 'down' || state === 'suspect'

export function awayNames(hosts: readonly HostOutline[]): string[] {
  return hosts.filter(isAway).map(({ name }) => name)
}

/** The hosts that keep all others from erasing, until they return or an operator acts. */
export function absentNames(hosts: readonly HostOutline[]): string[] {
  return hosts.flatMap(({ name, state, waiting, successor }) => (state === 'down' && !waiting && !successor ? name : []))
}

/** How many hosts are up, of those that belong to the cluster, and how many of the others wait for a plan. */
export function hostCounts(hosts: readonly HostOutline[]): Readonly<Record<'up' | 'present' | 'waiting', number>> {
  return {
    up: hosts.filter(({ state }) => state === 'up').length,
    present: hosts.filter(({ state }) => state !== 'removed' && state !== 'left').length,
    waiting: hosts.filter(({ state, waiting }) => state === 'joining' && waiting === true).length
  }
}

type Reasoned = Pick<ClusterOutline, 'health'>

/** Whether a host is away after it has announced a stop. */
export function hasStopped(name: string, { health }: Reasoned): boolean {
  return health?.reasons.some(({ host, stopped }) => host === name && stopped === true) === true
}

/** The state for a table: `degraded` instead of `up` if the host's disk or network is slow. Early releases report no health. */
export function stateWord({ name, state }: HostOutline, { health }: Reasoned): string {
  const isSlow = health?.reasons.some(({ code, host }) => host === name && (code === 'host_degraded' || code === 'network_slow'))
  return state === 'up' && isSlow === true ? 'degraded' : state
}
