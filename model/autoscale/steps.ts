import { limits } from '../limits.ts'
import type { Member } from '../membership/membership.ts'
import type { RingOptions } from '../ring/ring.ts'
import { freeSeat } from '../ring/seat.ts'
import { inOrder } from './host-order.ts'
import { burdenOf, type KnownLayouts, type Layout, layoutOf } from './layout.ts'
import { type AutoscaleTargets, effectOf, highestOf, type LoadedHost, peakOf, type Use, usesOf } from './pressure.ts'
import { spareFor } from './replacement.ts'

/** A cluster whose ring is at rest, with the load of each member. */
export interface Situation {
  readonly targets: AutoscaleTargets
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
  readonly uses: readonly Use[]
}

function forecastOf({ targets, shape, layouts, members: present, hosts }: Situation, members: readonly Member[]): Forecast {
  const layout = layoutOf(members, shape, layouts)
  return { members, layout, uses: usesOf(targets, hosts, effectOf(layoutOf(present, shape, layouts), layout)) }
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
  const count = situation.members.length
  const sizeMax = Math.min(most, Math.max(least, 2 * count), count + limits.planChangesMax)
  const now = forecastOf(situation, situation.members)
  const hasSymptom = now.uses.some(use => use.isSymptom === true && isPressing(use))
  let best = now
  for (let next = now; next.members.length < sizeMax; ) {
    next = forecastOf(situation, [...next.members, nextNewcomer(situation, next)])
    const size = next.members.length
    if (size <= least || excessOf(next) < excessOf(best) || (hasSymptom && best === now)) best = next
    const meetsTargets = peakOf(next.uses.filter((use, at) => isSizing(use) && isPressing(now.uses[at]!))) <= 1
    if (size >= least && meetsTargets && (!hasSymptom || relievesAll(now, next))) return next.members.slice(count)
  }
  return best.members.slice(count)
}

function isSizing({ isSymptom, excuse }: Use): boolean {
  return isSymptom !== true && excuse === undefined
}

/** The sum of the pressures of all resources that some host has too little of. Of the disks, the fullest counts. */
function excessOf({ uses }: Forecast): number {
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
  return { ...host, state: 'up', standing: 'up', isWaiting: undefined, seat: host.seat ?? freeSeat(members, host) }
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
    const why = zone === undefined ? objection(uses) : `zone ${zone} would hold a quorum`
    if (why === undefined) return { host: host.name }
    obstacle ??= `without ${host.name}, ${why}`
  }
  return { obstacle: obstacle ?? `${candidates[0]!.name} is the last host of zone ${candidates[0]!.zone}` }
}

/** The best host of each zone and weight, best first. The first host runs the autoscaler, and stays. */
function leaversInOrder({ members }: Situation): readonly Member[] {
  const hosts = inOrder(members).slice(1).reverse()
  return hosts.filter(host => host === hosts.find(({ zone, weight }) => zone === host.zone && weight === host.weight))
}
