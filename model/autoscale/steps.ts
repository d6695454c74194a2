import { requestCost } from '../capacity/request-cost.ts'
import { limits } from '../limits.ts'
import type { Member } from '../membership/membership.ts'
import type { RingOptions } from '../ring/ring.ts'
import { teamingIn, rowsUnder, seated } from '../ring/teams.ts'
import { inOrder } from './host-order.ts'
import { burdenOf, type KnownLayouts, type Layout, layoutOf } from './layout.ts'
import { type AutoscaleTargets, effectOf, highestOf, type LoadedHost, peakOf, type Use, usesOf } from './pressure.ts'
import { spareFor } from './replacement.ts'

/** A cluster whose ring is at rest, with the load of each member. */
export interface Situation {
  readonly targets: AutoscaleTargets
  readonly shrinkBelow: number
  readonly shape: RingOptions
  readonly layouts: KnownLayouts
  /** The hosts of the ring. `hosts` has the same names. */
  readonly members: readonly Member[]
  readonly hosts: readonly LoadedHost[]
  /** The hosts that wait to join. */
  readonly waiting: readonly Member[]
}

/** A ring that could follow, and the use of each resource in it. All lists of uses have the same order. */
interface Forecast {
  readonly members: readonly Member[]
  readonly layout: Layout
  /** If a request costs what it does now, as for callers that ask the owners. So a leave never counts on hops that it saves. */
  readonly uses: readonly Use[]
  /** If all callers use plain NATS at any host, and pay the dearest hop. */
  readonly usesWithHops: readonly Use[]
}

function forecastOf(situation: Situation, members: readonly Member[]): Forecast {
  const { targets, shrinkBelow, shape, layouts, members: present, hosts } = situation
  const [before, layout] = [layoutOf(present, shape, layouts), layoutOf(members, shape, layouts)]
  const usesAt = (cost: number) => usesOf(targets, hosts, effectOf(before, layout, cost))
  // A larger allowance would add hosts that leave again at once if the callers need no hop.
  const allowance = Math.min(plainCostOf(members, shape) / plainCostOf(present, shape), 1 / shrinkBelow)
  return { members, layout, uses: usesAt(1), usesWithHops: usesAt(allowance) }
}

function plainCostOf(members: readonly Member[], { replicas: n }: RingOptions): number {
  const hosts = members.length
  return members.reduce((sum, { threads }) => sum + requestCost({ caller: 'nats', hosts, threads, n }), 0) / hosts
}

/** Whether hosts should be added for this use. */
export function isPressing({ pressure, excuse }: Use): boolean {
  return pressure > 1 && excuse === undefined
}

/**
 * The fewest newcomers with which every host would meet the targets. A step at most doubles the cluster for its load. If that is
 * not enough, it is the step that helps most.
 * @returns waiting hosts first, then imagined ones; none if no step would help
 */
export function newcomersFor(situation: Situation, least: number, most: number): readonly Member[] {
  const { members, shape } = situation
  const count = members.length
  const sizeMax = Math.min(most, Math.max(least, 2 * count), count + limits.planChangesMax)
  const now = forecastOf(situation, members)
  const hasSymptom = now.uses.some(use => use.isSymptom === true && isPressing(use))
  let best = now
  for (let next = now; next.members.length < sizeMax; ) {
    const newcomers = [...next.members.slice(count), nextNewcomer(situation, next)]
    next = forecastOf(situation, [...members, ...seated(members, newcomers, shape)])
    const size = next.members.length
    if (size <= least || mayHelpMore(next, best) || (hasSymptom && best === now)) best = next
    const meetsTargets = peakOf(next.usesWithHops.filter((use, at) => isSizing(use) && isPressing(now.uses[at]!))) <= 1
    if (size >= least && meetsTargets && (!hasSymptom || relievesAll(now, next))) return next.members.slice(count)
  }
  return best.members.slice(count)
}

function isSizing({ isSymptom, excuse }: Use): boolean {
  return isSymptom !== true && excuse === undefined
}

/** The kind of caller is unknown, so it is enough if a step helps one kind. */
function mayHelpMore(next: Forecast, best: Forecast): boolean {
  return excessOf(next.uses) < excessOf(best.uses) || excessOf(next.usesWithHops) < excessOf(best.usesWithHops)
}

/** The sum of the pressures of all resources that some host has too little of. Of the disks, the fullest counts. */
function excessOf(uses: readonly Use[]): number {
  const short = uses.filter(use => isSizing(use) && peakOf([use]) > 1).sort((a, b) => a.pressure - b.pressure)
  return [...new Map(short.map(use => [use.resource, use.pressure])).values()].reduce((sum, each) => sum + each, 0)
}

/** Whether the busiest host gets at least half the relief of the average one. In three zones, that takes a newcomer in each. */
function relievesAll(now: Forecast, next: Forecast): boolean {
  const [before, after] = [burdenOf(now.layout), burdenOf(next.layout)]
  return after.most / before.most <= (1 + after.mean / before.mean) / 2
}

/** A waiting host, if possible of the zone that needs one most. Otherwise an imagined host there, like the latest member. */
function nextNewcomer(situation: Situation, forecast: Forecast): Member {
  const { members } = forecast
  const zone = neediestZone(forecast, situation.shape)
  const waiting = inOrder(situation.waiting).filter(({ uid }) => members.every(member => member.uid !== uid))
  const spare = spareFor(inOrder(situation.members).at(-1)!)
  const imagined = { ...spare, zone, uid: spare.uid + members.length, name: `new ${members.length}` }
  const host = waiting.find(each => each.zone === zone) ?? waiting[0] ?? imagined
  return { ...host, state: 'up', standing: 'up', isWaiting: undefined }
}

/** The zone with the least weight. But if each zone holds one whole copy, only a newcomer in its own zone relieves a disk. */
function neediestZone({ members, uses }: Forecast, { replicas }: RingOptions): string {
  const weights = new Map<string, number>()
  for (const { zone, weight } of inOrder(members)) weights.set(zone, (weights.get(zone) ?? 0) + weight)
  const full = uses.filter(use => use.host !== undefined && isPressing(use))
  if (weights.size === replicas && full.length > 0) return members.find(({ name }) => name === highestOf(full).host)!.zone
  return [...weights].reduce((least, each) => (each[1] < least[1] ? each : least))[0]
}

/** A host that may leave, or why none may, as the end of a sentence. */
export type Leaver = { readonly host: string } | { readonly obstacle: string }

/** Limit on the leaves whose ring is computed. */
const leaversMax = 8

/**
 * The best host whose leave keeps the zones safe, and the load acceptable.
 * @param isLastOnly only the host with the highest number can be stopped
 * @param objection why the uses after a leave are too high; undefined if they are not
 */
export function leaverFor(
  situation: Situation,
  isLastOnly: boolean,
  objection: (uses: readonly Use[]) => string | undefined
): Leaver {
  const { members, shape, layouts } = situation
  const isAlone = (host: Member): boolean => members.every(other => other === host || other.zone !== host.zone)
  const candidates = isLastOnly ? inOrder(members).slice(-1) : leaversInOrder(situation)
  const { quorumZones } = layoutOf(members, shape, layouts)
  let obstacle: string | undefined
  for (const host of candidates.filter(each => !isAlone(each)).slice(0, leaversMax)) {
    const rest = members.filter(each => each !== host)
    const { layout, uses } = forecastOf(situation, rest)
    const zone = layout.quorumZones.find(each => !quorumZones.includes(each))
    const why = zone === undefined ? objection(uses) : `zone ${zone} would hold a majority of the replicas of some keys`
    if (why === undefined) return { host: host.name }
    obstacle ??= `without ${host.name}, ${why}`
  }
  return { obstacle: obstacle ?? `${candidates[0]!.name} is the last host of zone ${candidates[0]!.zone}` }
}

/**
 * The best host of each zone and weight, best first. The smallest team goes first, and of equal ones the latest, which leaves no
 * gap in the seats. The first host runs the autoscaler and stays, so its team comes last.
 */
function leaversInOrder({ members, shape }: Situation): readonly Member[] {
  const all = inOrder(members).map(host => ({ host, ...teamOf(host, members, shape) }))
  const sizes = new Map<string, number>()
  for (const { team } of all) sizes.set(team, (sizes.get(team) ?? 0) + 1)
  sizes.set(all[0]!.team, members.length)
  const hosts = all
    .slice(1)
    .reverse()
    .sort((a, b) => sizes.get(a.team)! - sizes.get(b.team)! || b.row - a.row)
    .map(({ host }) => host)
  return hosts.filter(host => host === hosts.find(({ zone, weight }) => zone === host.zone && weight === host.weight))
}

/** A label for a host's team, and the first row of its seat. If the ring has no teams, all hosts get the same. */
function teamOf({ zone, seat }: Member, members: readonly Member[], { placement }: RingOptions): { team: string; row: number } {
  const teaming = placement === 'teams' ? teamingIn(members, zone) : 'spread'
  if (teaming === 'spread' || seat === undefined) return { team: '', row: 0 }
  const row = rowsUnder(teaming, seat).first
  return { team: teaming === 'within' ? `${row} ${zone}` : `${row}`, row }
}
