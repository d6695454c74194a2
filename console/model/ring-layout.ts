import { groupedBy } from '../../model/grouping.ts'
import { quorumOf } from '../../model/quorum.ts'
import { matesOf } from '../../model/ring/mates.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import type { MoveShown } from '../../ops/plans/moves.ts'
import type { Level } from './attention.ts'
import { counted, grouped } from './text.ts'

/** The preference list of each partition. */
export type Owners = readonly (readonly string[])[]

/** Names of the hosts that requests are sent to. */
export function reachableHosts({ hosts }: Pick<ClusterShown, 'hosts'>): ReadonlySet<string> {
  return new Set(hosts.filter(({ state }) => ['up', 'leaving', 'joining'].includes(state)).map(({ name }) => name))
}

/** `warn`: the partition lacks a replica. `bad`: it has no quorum. */
export function partitionLevel(own: readonly string[], reachable: ReadonlySet<string>): Level {
  const count = own.filter(name => reachable.has(name)).length
  return count < quorumOf(own.length) ? 'bad' : count < own.length ? 'warn' : 'good'
}

/** How many partitions have each level, in words; the worst first. @param isShort whether the ring itself lacks a host */
export function ringFacts(owners: Owners, reachable: ReadonlySet<string>, isShort = false): (readonly [Level, string])[] {
  const levels = owners.map(own => partitionLevel(own, reachable)).map(level => (isShort && level === 'good' ? 'warn' : level))
  const words = {
    bad: ['has no quorum', 'have no quorum'],
    warn: ['lacks a replica', 'lack a replica'],
    good: ['has all its replicas', 'have all their replicas']
  }
  return (['bad', 'warn', 'good'] as const).flatMap(level => {
    const count = levels.filter(each => each === level).length
    return count === 0 ? [] : [[level, `${counted(count, 'partition')} ${words[level][count === 1 ? 0 : 1]}`] as const]
  })
}

/** Either hosts that all share data with each other and with no others, or one host and its mates. */
export interface Sharing {
  readonly hosts: readonly string[]
  readonly others: readonly string[]
}

/** Hosts without mates are left out. */
export function sharingOf(owners: Owners): Sharing[] {
  const sharing = [...matesOf(owners)].filter(([, mates]) => mates.length > 0)
  const circles = groupedBy(sharing, ([host, mates]) => JSON.stringify([host, ...mates].sort()))
  return [...circles.values()].flatMap((circle): Sharing | Sharing[] =>
    circle.every(([, mates]) => mates.length === circle.length - 1)
      ? { hosts: circle.map(([host]) => host), others: [] }
      : circle.map(([host, others]) => ({ hosts: [host], others }))
  )
}

export function movesText(moves: readonly MoveShown[]): string {
  return `${grouped(moves.filter(({ copied }) => copied).length)} of ${counted(moves.length, 'moving replica')} copied`
}

/** The replicas that hosts gain between two rings. @param running the moves of the current change */
export function movesBetween(before: Owners, after: Owners, running: readonly MoveShown[]): MoveShown[] {
  const copied = new Set(running.filter(move => move.copied).map(({ partition, host }) => `${partition} ${host}`))
  return after.flatMap((own, partition) =>
    own
      .filter(host => before[partition]?.includes(host) !== true)
      .map(host => ({ partition, host, copied: copied.has(`${partition} ${host}`) }))
  )
}

/**
 * The partitions in the order of their owners, so that each host has one arc. In the order of their numbers, neighbours rarely
 * share an owner.
 * @param names all hosts in order
 */
export function byOwner(owners: Owners, names: readonly string[]): number[] {
  const ranks = owners.map(own => own.map(name => names.indexOf(name)))
  const compare = (one: number, other: number): number =>
    ranks[one]!.map((rank, place) => rank - (ranks[other]![place] ?? 0)).find(difference => difference !== 0) ?? 0
  return [...owners.keys()].sort(compare)
}

/** Neighbouring slots of the circle whose partitions have the same first owner. */
export interface Sector {
  readonly host: string
  readonly from: number
  readonly to: number
}

/** @param order the partition in each slot */
export function sectorsOf(owners: Owners, order: readonly number[]): Sector[] {
  const firsts = order.map(partition => owners[partition]?.[0] ?? '')
  const starts = [...firsts.keys()].filter(slot => slot === 0 || firsts[slot] !== firsts[slot - 1])
  return starts.map((from, at) => ({ host: firsts[from]!, from, to: starts[at + 1] ?? order.length }))
}

/** @param turn share of the circle, clockwise from the top @returns SVG coordinates around 0 0 */
export function pointAt(turn: number, radius: number): string {
  const angle = 2 * Math.PI * turn
  return `${(radius * Math.sin(angle)).toFixed(2)} ${(-radius * Math.cos(angle)).toFixed(2)}`
}

/** The slot in the direction of a point. */
export function slotAt(x: number, y: number, slots: number): number {
  return Math.floor(((Math.atan2(x, -y) / (2 * Math.PI) + 1) % 1) * slots)
}

/** Narrower slots get no gap between them, which would only pale their colour. */
const gappedWidthMin = 3.5
const gapWidth = 0.6
/** Slots without a gap overlap a little, so that no seam shows. */
const overlapWidth = 0.2

/** An SVG path with an arc for each of the chosen slots. */
export function arcsOf(chosen: readonly number[], slots: number, radius: number): string {
  const length = 2 * Math.PI * radius
  const gap = (length / slots < gappedWidthMin ? -overlapWidth : gapWidth) / 2 / length
  const arc = (slot: number): string =>
    `M${pointAt(slot / slots + gap, radius)}A${radius} ${radius} 0 ${slots === 1 ? 1 : 0} 1 ${pointAt((slot + 1) / slots - gap, radius)}`
  return chosen.map(arc).join('')
}
