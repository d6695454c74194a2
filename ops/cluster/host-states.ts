// What the states of hosts mean, for the commands and the console. It runs in a browser, too.
import { counted } from '../../api/wording.ts'
import type { ClusterOutline, HostOutline } from './host-remedies.ts'

export const isUp = ({ state }: Pick<HostOutline, 'state'>): boolean =>
  state === 'up' || state === 'leaving' || state === 'joining'
export const isAway = ({ state }: Pick<HostOutline, 'state'>): boolean => state === 'down' || state === 'suspect'

export function awayNames(hosts: readonly HostOutline[]): string[] {
  return hosts.filter(isAway).map(({ name }) => name)
}

/**
 * Whether all members of one of several datacenters are down. Only a running member that has finished joining could replace or
 * remove one of them. If each of them has returned under a new identity, none is missing.
 */
export function isDatacenterDown({ hosts }: ClusterOutline, dc: string): boolean {
  const members = hosts.filter(host => isPresent(host) && !host.waiting && host.state !== 'joining')
  const own = members.filter(host => host.dc === dc)
  const isOneMissing = own.some(({ successor }) => successor === undefined)
  return isOneMissing && own.length < members.length && own.every(({ state }) => state === 'down')
}

/** The hosts that keep all others from erasing, until they return or an operator acts. */
export function absentNames(hosts: readonly HostOutline[]): string[] {
  return hosts.flatMap(({ name, state, waiting, successor }) => (state === 'down' && !waiting && !successor ? name : []))
}

/** Whether a host belongs to the cluster. */
export const isPresent = ({ state }: Pick<HostOutline, 'state'>): boolean => state !== 'removed' && state !== 'left'

/**
 * The count of hosts in every view: `3 of 4 hosts up, 1 joining`.
 * @param form `label` leaves out the noun, and `sentence` adds verbs
 */
export function hostCountText(hosts: readonly HostOutline[], form: 'label' | 'headline' | 'sentence'): string {
  const states = hosts.filter(isPresent).map(({ state, waiting }) => (state === 'joining' && waiting ? 'waiting to join' : state))
  const parts = ['up', 'joining', 'leaving', 'waiting to join'].flatMap(state => {
    const count = states.filter(each => each === state).length
    const words = form === 'sentence' ? `${count === 1 ? 'is' : 'are'} ${state}` : state
    if (state === 'up') return `${count} of ${form === 'label' ? states.length : counted(states.length, 'host')} ${words}`
    return count === 0 ? [] : `${count} ${words}`
  })
  return parts.join(', ')
}

/** The size of the data directories, and how many hosts have reported theirs. */
export function filesOf(hosts: readonly { readonly data_bytes?: number }[]): Readonly<Record<'bytes' | 'sized', number>> {
  const sizes = hosts.flatMap(({ data_bytes: bytes }) => bytes ?? [])
  return { bytes: sizes.reduce((sum, each) => sum + each, 0), sized: sizes.length }
}

/** What the size of the data directories includes. Even a store with two keys has megabytes of them. */
export const filesText = (hosts: number): string => `on ${counted(hosts, 'host')}, including logs and reserved space`

type Reasoned = Pick<ClusterOutline, 'health'>

/** Whether a host is away after it has announced a stop. */
export function hasStopped(name: string, { health }: Reasoned): boolean {
  return health?.reasons.some(({ host, stopped }) => host === name && stopped === true) === true
}

/** Whether a newcomer is held back, and does not wait on purpose. */
export function isHeld({ health }: Reasoned, name: string): boolean {
  const reasons = health?.reasons ?? []
  const codes = ['host_misplaced', 'join_lacks_room', 'host_replacing', 'successor_refused']
  return reasons.some(({ code, host }) => host === name && codes.includes(code))
}

/** The reason of the successor that is replacing a dead host, or is waiting to do so. */
export function successionOf({ health }: Reasoned, dead: string) {
  return health?.reasons.find(({ code, replaces }) => code === 'host_replacing' && replaces === dead)
}

/** Whether a newcomer waits on purpose, until a plan or healing needs it. */
export function isSpare({ name, state, waiting }: HostOutline, cluster: Reasoned): boolean {
  return state === 'joining' && waiting === true && !isHeld(cluster, name)
}

/**
 * The state for a table: `degraded` instead of `up` if the host's disk or network is slow, and `spare` or `waiting` instead of
 * `joining` if it has not begun to join. Early releases report no health.
 */
export function stateWord(host: HostOutline, cluster: Reasoned): string {
  const [{ name, state, waiting }, { health }] = [host, cluster]
  if (state === 'joining' && waiting === true) return isSpare(host, cluster) ? 'spare' : 'waiting'
  const isSlow = health?.reasons.some(({ code, host }) => host === name && (code === 'host_degraded' || code === 'network_slow'))
  return state === 'up' && isSlow === true ? 'degraded' : state
}
