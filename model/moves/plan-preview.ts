import { displacedOf, isDoubted, isGone, type Member } from '../membership/membership.ts'
import { afterChange, type KeptPlan, turnsWithOthers } from './plan.ts'
import { quorumOf } from '../quorum.ts'
import { atTurn } from './ring-change.ts'
import { type Ring, ringOf, type RingOptions } from '../ring/ring.ts'
import { seated } from '../ring/teams.ts'
import { bySeatingTurn, needsSeat } from './joint-join.ts'
import type { StagedChange } from './staged-plan.ts'

/** One replica of a partition that a host gains. */
export interface Gain {
  readonly partition: number
  readonly host: string
}

/** The effect of one change of a plan. */
export interface Step {
  readonly change: StagedChange
  /** False for a change outside the plan, which a later step has to wait for. */
  readonly isPlanned: boolean
  /** Steps with the same turn run together. */
  readonly turn: number
  readonly gains: readonly Gain[]
  /** Reachable owners beyond a quorum while the change runs, for the partition that has the fewest. Below 0: no quorum. */
  readonly margin: number
}

export interface HostLoad {
  readonly host: string
  /** Number of partition replicas. */
  readonly before: number
  readonly after: number
}

/** The effect of the remaining changes of a plan, and of other changes that come first. */
export interface Preview {
  readonly before: Ring
  readonly after: Ring
  /** Every host of either ring, by name. */
  readonly loads: readonly HostLoad[]
  readonly steps: readonly Step[]
  /** The lowest margin of all steps; that of the current ring if there are no steps. */
  readonly margin: number
}

export type PreviewOptions = Omit<RingOptions, 'when'>

/** Previews the remaining changes of a plan from the membership rows alone, so that all hosts with the same rows agree. */
export function previewOf(kept: KeptPlan, members: readonly Member[], options: PreviewOptions): Preview {
  const reachableHosts = reachable(members)
  const turns = turnsWithOthers(kept, members)
  const rings = ringsAlong(turns, members, options)
  const before = rings[0]!
  let least = marginOf(before, reachableHosts)
  const steps: Step[] = []
  for (const [turn, changes] of turns.entries()) {
    const [ring, after] = [rings[turn]!, rings[turn + 1]!]
    const margin = Math.min(
      marginOf(ring, reachableHosts),
      marginOf(after, reachableHosts),
      marginOf(ring, reachableHosts, departingHostOf(changes[0]!, members))
    )
    // Of hosts that join together, each has its own gains. The first also has those of the other members.
    const names = changes.map(change => members.find(({ uid }) => uid === change.uid)?.name)
    const gains = gainsOf(withoutRefilled(ring, changes, members), after)
    for (const [at, change] of changes.entries()) {
      const own = gains.filter(({ host }) => Math.max(0, names.indexOf(host)) === at)
      steps.push({ change, isPlanned: kept.plan.changes.includes(change), turn, gains: own, margin })
    }
    least = Math.min(least, margin)
  }
  const after = rings.at(-1)!
  return { before, after, loads: loadsOf(before, after), steps, margin: least }
}

/** A host that has lost its disk is on the ring already, but has to fetch all of its partitions. */
function withoutRefilled(ring: Ring, changes: readonly StagedChange[], members: readonly Member[]): Pick<Ring, 'owners'> {
  const names = changes.flatMap(({ kind, uid }) => (kind === 'join' ? (members.find(each => each.uid === uid)?.name ?? []) : []))
  return { owners: ring.owners.map(own => own.filter(name => !names.includes(name))) }
}

/** The present ring, and then the ring after each turn. */
export function ringsAlong(
  turns: readonly (readonly StagedChange[])[],
  members: readonly Member[],
  options: PreviewOptions
): Ring[] {
  let rows = atTurn(members, undefined)
  const rings = [ringOf(rows, options)]
  for (const changes of turns) {
    const known = options.placement === 'teams' ? [...seatedJoiners(changes, rows, members, options), ...members] : members
    rows = changes.reduce((each, change) => afterChange(change, withNewcomer(change, each, known)), rows)
    rings.push(ringOf(rows, options))
  }
  return rings
}

/** The hosts that join in one turn, with the seats that they will take then. */
function seatedJoiners(
  changes: readonly StagedChange[],
  rows: readonly Member[],
  members: readonly Member[],
  options: PreviewOptions
): Member[] {
  const joiners = members.filter(member => changes.some(({ kind, uid }) => kind === 'join' && uid === member.uid))
  return seated(rows, joiners.filter(each => needsSeat(each, members)).sort(bySeatingTurn), options)
}

function withNewcomer(change: StagedChange, rows: readonly Member[], members: readonly Member[]): readonly Member[] {
  if (change.kind !== 'join' && change.kind !== 'replace') return rows
  const newcomer = members.find(({ uid }) => uid === change.uid)
  return newcomer === undefined ? rows : [...rows.filter(({ uid }) => uid !== newcomer.uid), newcomer]
}

/** The host that stops answering reads shortly before the ring moves. */
function departingHostOf(change: StagedChange, members: readonly Member[]): string | undefined {
  const uid = change.kind === 'leave' ? change.uid : change.kind === 'replace' ? change.replaced : undefined
  return members.find(member => member.uid === uid)?.name
}

function reachable(members: readonly Member[]): ReadonlySet<string> {
  const displaced = displacedOf(members)
  const names = members.flatMap(({ name, state, uid }) => (isGone(state) || isDoubted(state) || displaced.has(uid) ? [] : name))
  return new Set(names)
}

function marginOf({ owners }: Ring, reachableHosts: ReadonlySet<string>, except?: string): number {
  let least = Number.POSITIVE_INFINITY
  for (const own of owners) {
    const reached = own.filter(name => reachableHosts.has(name) && name !== except).length
    least = Math.min(least, reached - quorumOf(own.length))
  }
  return Number.isFinite(least) ? least : 0
}

/** Replicas in `after` on hosts that did not hold the partition in `before`. */
export function gainsOf(before: Pick<Ring, 'owners'>, after: Ring): Gain[] {
  return after.owners.flatMap((own, partition) =>
    own.filter(host => before.owners[partition]?.includes(host) !== true).map(host => ({ partition, host }))
  )
}

function loadsOf(before: Ring, after: Ring): HostLoad[] {
  const loads = new Map<string, { before: number; after: number }>()
  const count = ({ owners }: Ring, when: 'before' | 'after'): void => {
    for (const own of owners) {
      for (const host of own) {
        const load = loads.get(host) ?? { before: 0, after: 0 }
        load[when]++
        loads.set(host, load)
      }
    }
  }
  count(before, 'before')
  count(after, 'after')
  return [...loads].sort(([a], [b]) => (a < b ? -1 : 1)).map(([host, load]) => ({ host, ...load }))
}
