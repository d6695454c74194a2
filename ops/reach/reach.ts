import type { HostConnections } from '../../actors/membership/host-protocol.ts'
import type { ProbesReach, ReachedMember } from '../../actors/membership/reach-protocol.ts'
import type { HostView } from '../../actors/ring/ring-view.ts'
import { limits } from '../../model/limits.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { answered, askHost } from '../host-questions.ts'

/** State of one kind of connection, and since when. */
interface Connected<State> {
  readonly state: State
  /** When the connection entered this state; null if unknown. */
  readonly since: string | null
}

/** How one host reaches another one. */
export interface ReachShown {
  readonly from: string
  readonly to: string
  /** State of the probes that decide whether a host is up. */
  readonly probes: Connected<ProbesReach>
  /** State of the route between their nats-servers; null if unknown, or if there can be none, as between datacenters. */
  readonly route: Connected<'open' | 'missing'> | null
  /** State of the direct links between their threads; null if the hosts rarely communicate. */
  readonly links: Connected<'open' | 'failing'> | null
}

export interface ReachOfHosts {
  /** Hosts that answered. */
  readonly hosts: readonly string[]
  /** Hosts that did not answer; hosts of earlier releases never do. */
  readonly silent: readonly string[]
  /** Hosts that no answering host can reach. */
  readonly unreached: readonly string[]
  /** Pairs with at least one broken connection, except those to unreached hosts. If one host was named, all of its pairs. */
  readonly pairs: readonly ReachShown[]
}

/** Whether one of the connections does not work. */
export function isBroken({ probes, route, links }: ReachShown): boolean {
  return probes.state !== 'directly' || route?.state === 'missing' || links?.state === 'failing'
}

interface HostReport {
  readonly host: string
  readonly members: readonly ReachedMember[]
  readonly connections: HostConnections
}

/** @param only the host whose connections are all listed; if undefined, the broken connections of all hosts are listed */
export async function reachOfHosts(
  core: StoreCore,
  hosts: readonly HostView[],
  only: string | undefined,
  timeoutMs: number,
  wallMs: number
): Promise<ReachOfHosts> {
  const asked = hosts.map(({ name }) => name).filter(name => only === undefined || name === only)
  const listsAll = asked.length <= limits.reachWholeHostsMax
  const replies = await Promise.all(asked.map(host => reportOf(core, host, listsAll, timeoutMs)))
  const reports = replies.filter(each => each !== undefined)
  const answering = reports.map(({ host }) => host)
  const unreached = only === undefined ? unreachedBy(reports) : []
  const pairs = reports.flatMap(each => pairsOf(each, wallMs)).filter(pair => only !== undefined || isBroken(pair))
  return {
    hosts: answering,
    silent: asked.filter(host => !answering.includes(host)),
    unreached,
    pairs: pairs.filter(({ to }) => !unreached.includes(to))
  }
}

async function reportOf(core: StoreCore, host: string, listsAll: boolean, timeoutMs: number): Promise<HostReport | undefined> {
  const [reach, connections] = await Promise.all([
    answered(askHost(core, host, { kind: 'describe-reach', isWhole: listsAll }, 'reach', timeoutMs)),
    answered(askHost(core, host, { kind: 'describe-connections', isWhole: listsAll }, 'host-connections', timeoutMs))
  ])
  if (reach === undefined) return undefined
  const { routes = null, links = [] } = connections ?? {}
  return { host, members: reach.members, connections: { routes, links } }
}

/** Hosts that all others report as not reached. A host that is down would otherwise be listed once for every other host. */
function unreachedBy(reports: readonly HostReport[]): readonly string[] {
  const counts = new Map<string, number>()
  for (const { members } of reports) {
    // A host that has returned with an empty disk shares its name with its former identity.
    const names = new Set(members.flatMap(({ name, probes }) => (probes === 'not' ? name : [])))
    for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  }
  const answering = new Set(reports.map(({ host }) => host))
  return [...counts].filter(([name, count]) => !answering.has(name) && count === reports.length).map(([name]) => name)
}

function pairsOf({ host, members, connections }: HostReport, wallMs: number): readonly ReachShown[] {
  const probes = new Map(members.map(member => [member.name, member]))
  const find = (list: readonly PeerConnection[] | null, peer: string) => list?.find(each => each.peer === peer)
  const since = (forMs: number | null): string | null => (forMs === null ? null : new Date(wallMs - forMs).toISOString())
  const peers = [members.map(({ name }) => name), connections.routes, connections.links].flatMap(
    list => list?.map(each => (typeof each === 'string' ? each : each.peer)) ?? []
  )
  return [...new Set(peers)]
    .filter(peer => peer !== host)
    .map(to => {
      const route = find(connections.routes, to)
      const link = find(connections.links, to)
      // Members that are reached directly are only listed on request.
      const { probes: state, forMs } = probes.get(to) ?? { probes: 'directly' as const, forMs: null }
      return {
        from: host,
        to,
        probes: { state, since: since(forMs) },
        route: route === undefined ? null : { state: route.isOpen ? 'open' : 'missing', since: since(route.forMs) },
        links: link === undefined ? null : { state: link.isOpen ? 'open' : 'failing', since: since(link.forMs) }
      }
    })
}
