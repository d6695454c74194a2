import { type Fault, fault } from '../fault.ts'
import { type DiskSize, movableBytesOf, usedShareOf, writableBytesOf } from '../load/high-water.ts'
import { isGone, type Member, ringMembers } from '../membership/membership.ts'
import type { Ring } from '../ring/ring.ts'
import { countsOf, replicaBytesOf } from './inheritance.ts'
import { gainsOf, type PreviewOptions, ringsAlong } from './plan-preview.ts'
import type { StagedChange } from './staged-plan.ts'

/* Whether the disks have room for a change. See docs/decisions/0063-room.md. */

/** What a change is expected to do to one disk. */
export interface DiskOutlook {
  readonly host: string
  readonly disk: DiskSize
  /** Growth while the change runs. A host deletes what it no longer owns only after the last step. */
  readonly peakBytes: number
  /** Growth once those copies are deleted; negative if the host ends with less. */
  readonly netBytes: number
  /**
   * Set for the successor of a dead host: until it has its data, no other host can join. Also set for a newcomer that brings back
   * a copy of each key, after a removal has left fewer hosts than replicas.
   */
  readonly isNeeded?: boolean
}

/**
 * Estimates the effect of changes on each disk from the rows alone. It takes all partitions to be of one size.
 * @param turns see `turnsLeft`
 * @returns the hosts of any of the rings that report their disks, by name
 */
export function outlookOf(
  turns: readonly (readonly StagedChange[])[],
  members: readonly Member[],
  options: PreviewOptions
): DiskOutlook[] {
  if (members.every(member => diskOf(member) === undefined)) return []
  const rings = ringsAlong(turns, members, options)
  const replicasIn = (ring: Ring): ReadonlyMap<string, number> => countsOf(ring.owners.flat())
  const [before, after] = [replicasIn(rings[0]!), replicasIn(rings.at(-1)!)]
  const gained = countsOf(rings.slice(1).flatMap((ring, at) => gainsOf(rings[at]!, ring).map(({ host }) => host)))
  // The row of a host that is down has the size from before its outage.
  const running = ringMembers(members).filter(member => member.state !== 'down' && diskOf(member) !== undefined)
  const replicaBytes = replicaBytesOf(running, before)
  const strayBytes = strayBytesOf(members)
  const restoresCopies =
    before.size < after.size && after.size <= options.replicas && members.some(({ state }) => state === 'removed')
  return [...new Set([...before.keys(), ...gained.keys()])].sort().flatMap(host => {
    const member = members.filter(({ name, state }) => name === host && !isGone(state)).sort(byIncarnation)[0]
    const disk = member && diskOf(member)
    if (member === undefined || disk === undefined) return []
    const bytesOf = (replicas: number): number => Math.round(replicas * replicaBytes - (strayBytes.get(member.uid) ?? 0))
    const isSuccessor = turns.flat().some(change => change.kind === 'replace' && change.isDead && change.uid === member.uid)
    const isNeeded = isSuccessor || (restoresCopies && !before.has(host))
    const net = (after.get(host) ?? 0) - (before.get(host) ?? 0)
    return { host, disk, peakBytes: Math.max(0, bytesOf(gained.get(host) ?? 0)), netBytes: bytesOf(net), isNeeded }
  })
}

function byIncarnation(a: Member, b: Member): number {
  return b.incarnation - a.incarnation
}

/** What each newcomer has already: its first partitions, or copies that it is going to delete. */
function strayBytesOf(members: readonly Member[]): ReadonlyMap<number, number> {
  const newcomers = members.filter(({ standing }) => standing === 'joining')
  return new Map(newcomers.map(({ uid, healing }) => [uid, healing?.disk?.dataBytes ?? 0]))
}

/** @returns undefined if the host has not measured its disk yet, or some host runs a release that does not check for room */
export function diskOf({ healing }: Member): DiskSize | undefined {
  return healing?.disk?.size
}

/**
 * A host that ends with more data has to stay below its high-water mark. One that ends with less may pass the mark meanwhile, or a
 * full cluster could not be relieved. For the same reason, so may one that `isNeeded`.
 */
export function fits(outlook: DiskOutlook): boolean {
  return lackingBytesOf(outlook) === 0
}

function lackingBytesOf({ disk, peakBytes, netBytes, isNeeded = false }: DiskOutlook): number {
  const atEnd = isNeeded || netBytes <= 0 ? 0 : netBytes - writableBytesOf(disk)
  return Math.max(0, atEnd, peakBytes === 0 ? 0 : peakBytes - movableBytesOf(disk))
}

/** The most that a sentence names. */
const hostsNamedMax = 4

/**
 * @param change what does not fit, such as `the plan`
 * @param remedy what to do instead, including the override
 * @returns undefined if all disks have room
 */
export function whyNoRoom(outlooks: readonly DiskOutlook[], change: string, remedy: string): Fault | undefined {
  const full = outlooks.filter(outlook => !fits(outlook))
  const [first] = full
  if (first === undefined) return undefined
  const more = full.length > hostsNamedMax ? [`and ${full.length - hostsNamedMax} more`] : []
  const hosts = [...full.slice(0, hostsNamedMax).map(outlookText), ...more].join(', ')
  const figures = { size: first.peakBytes, limit: Math.max(0, writableBytesOf(first.disk)) }
  return fault('storage_full', `the disks do not have enough free space for ${change}: ${hosts}. ${remedy}`, {
    ...figures,
    outcome: 'refused'
  })
}

function outlookText(outlook: DiskOutlook): string {
  const { host, disk, peakBytes } = outlook
  const percent = (share: number): string => `${Math.ceil(100 * share)} %`
  const lack = `lacks about ${Math.ceil(lackingBytesOf(outlook) / 2 ** 20).toLocaleString('en-US')} MiB`
  const mark = `${Math.round(100 * (1 - disk.keptBytes / disk.bytes))} %`
  return `${host} would go from ${percent(usedShareOf(disk))} to ${percent(usedShareOf(disk, peakBytes))} (high-water mark: ${mark}) and ${lack}`
}

/**
 * Whether a newcomer may join without a plan. Those that come with it share the data, unless they lack room themselves.
 * @param newcomers all that join, or would if they had room
 * @returns the outlook of a disk that keeps it out: its own, or that of an owner
 */
export function obstacleToJoin(
  self: Member,
  newcomers: readonly Member[],
  members: readonly Member[],
  options: PreviewOptions
): DiskOutlook | undefined {
  const joins = newcomers.map(({ uid }) => ({ kind: 'join', uid }) as const)
  const full = outlookOf([joins], members, options).filter(outlook => !fits(outlook))
  const rest = newcomers.filter(({ name }) => !full.some(({ host }) => host === name))
  if (!rest.includes(self)) return full.find(({ host }) => host === self.name)
  return rest.length < newcomers.length ? obstacleToJoin(self, rest, members, options) : full[0]
}
