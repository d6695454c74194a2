import { listed } from '../../api/wording.ts'
import type { ClusterShown, HostShown, RingShown } from '../../ops/cluster/cluster.ts'
import { absentNames, awayNames } from '../../ops/cluster/host-states.ts'
import { healingText } from '../../ops/plans/healing-text.ts'
import type { MovesShown } from '../../ops/plans/moves.ts'
import type { ChangeStaged, HealingShown } from '../../ops/plans/plan.ts'
import { fairShares } from '../../model/ring/fair-share.ts'
import type { defaultZone } from '../../model/ring/teams.ts'
import { durationText, oneLine, visible } from './text.ts'

/** Body of `POST /api/v1/plan`. */
export interface WantedChange {
  readonly change: ChangeStaged['change']
  readonly host: string
  readonly replaces?: string
  readonly weight?: number
}

/** A change in words: `host-4 joins`. */
export function changeWords({ change, host, replaces, weight }: Omit<ChangeStaged, 'stands'>): string {
  const name = oneLine(host, 64)
  if (change === 'join') return `${name} joins`
  if (change === 'leave') return `${name} leaves`
  if (change === 'remove') return `${name} is removed`
  return change === 'weight' ? `${name} gets the weight ${weight}` : `${name} replaces ${oneLine(replaces ?? 'a host', 64)}`
}

export function healingWords(healing: HealingShown): string {
  const text = visible(healingText(healing, seconds => durationText(1_000 * seconds)))
  return healing.host === null ? `No host needs healing, and ${text}.` : `${text}.`
}

/** Says how many host failures the quorums can survive while a plan runs. */
export function marginWords(margin: number): string {
  if (margin < 0) return 'Some keys will be temporarily unavailable for reads and writes.'
  if (margin === 0) return 'Every partition keeps its quorum, unless another host fails in the meantime.'
  return `Every partition keeps its quorum, even if ${margin === 1 ? 'another host fails' : `${margin} other hosts fail`} in the meantime.`
}

/** When a new host would join a datacenter. A change of the ring needs all of its owners. */
export function joinWords({ hosts, plan }: Pick<ClusterShown, 'hosts' | 'plan'>, dc: string): string {
  const local = hosts.filter(host => host.dc === dc)
  const away = awayNames(local.filter(({ partitions, successor }) => partitions > 0 && successor === undefined))
  if (away.length > 0)
    return `A new host cannot join until ${oneLine(listed(away))} ${away.length === 1 ? 'is' : 'are'} back, replaced or removed.`
  const isMoving = local.some(({ state, waiting }) => state === 'leaving' || (state === 'joining' && !waiting))
  if (isMoving || (plan !== null && plan.state !== 'staged')) return 'A new host may have to wait for the change in progress.'
  return 'A new host joins as soon as it starts, if the data fits on the disks and the cluster is not configured to make new hosts wait.'
}

/** Why a plan cannot be changed, and what becomes of it. @returns undefined unless the host that manages it is down */
export function lockedPlanWords({ hosts, plan }: Pick<ClusterShown, 'hosts' | 'plan'>): string | undefined {
  if (plan === null || !hosts.some(({ name, state }) => name === plan.keeper && state === 'down')) return undefined
  const keeper = oneLine(plan.keeper, 64)
  const restage = plan.by === 'operator' ? ', and you have to stage its remaining changes again' : ''
  return `${keeper} manages the plan, which cannot be changed or completed until that host is back. If ${keeper} is replaced or removed, the plan is aborted${restage}.`
}

/** What keeps the change of the ring from ending, or newcomers from beginning theirs, as sentences. */
export function moveWaits({ hosts, plan, health }: ClusterShown, { moves, blocked_by: blocking }: MovesShown): string[] {
  const hostsWith = (code: string): string[] =>
    health.reasons.flatMap(reason => (reason.code === code ? (reason.host ?? []) : []))
  const joins = hosts.filter(({ name, waiting }) => waiting !== true && hostsWith('join_blocked').includes(name))
  // Hosts of 0.9.0 only say that a join is blocked, and a join can be blocked before it has any moves.
  const down = blocking ?? absentNames(hosts.filter(({ dc, partitions }) => partitions > 0 && joins.some(join => join.dc === dc)))
  const what = joins.length === 0 ? 'The change' : `The join of ${listed(joins.map(({ name }) => name))}`
  const full = moves.length === 0 ? [] : hostsWith('move_lacks_room')
  // A join outside the plan outlives it.
  const changes = plan?.state === 'staged' ? [] : (plan?.changes ?? [])
  const isPlanned = changes.some(({ host }) => joins.length === 0 || joins.some(({ name }) => name === host))
  const outlook =
    (isPlanned ? lockedPlanWords({ hosts, plan }) : undefined) ??
    `It continues once ${down.length === 1 ? 'that host is' : 'those hosts are'} back, replaced or removed.`
  const waits = [
    down.length > 0 && `${what} is waiting for ${listed(down)}, which ${down.length === 1 ? 'is' : 'are'} down. ${outlook}`,
    full.length > 0 && `The change is waiting for free space on ${listed(full)}.`,
    moves.length > 0 && plan?.state === 'paused' && 'The plan is paused.'
  ]
  return waits.flatMap(text => (text === false ? [] : visible(text)))
}

/** What successors are doing or waiting for, and the joins that continue after the current change, as sentences. */
export function moveNotes({ hosts, health }: ClusterShown, { moves }: MovesShown): string[] {
  const successions = health.reasons.filter(({ code }) => code === 'host_replacing')
  const dc = hosts.find(({ name }) => name === moves[0]?.host)?.dc
  const later = hosts
    .filter(host => host.dc === dc && host.state === 'joining' && host.waiting !== true)
    .map(({ name }) => name)
    .filter(name => ![...moves, ...successions].some(({ host }) => host === name))
  const queue = later.length === 0 ? [] : [`${listed(later)} will join after this change`]
  return [...successions.map(({ detail }) => detail), ...queue].map(text => `${visible(text)}.`)
}

export interface JoinEstimate {
  /** Partition replicas that the new host would take. */
  readonly replicas: number
  /** All replicas of the datacenter. */
  readonly total: number
}

/** Importing its value would add the placement and its WebAssembly to the page. */
const unnamedZone: typeof defaultZone = 'zone1'

/** The zones of a datacenter's owners. The one with the least weight comes first, since it needs a host most. */
export function zonesIn(hosts: readonly HostShown[], dc: string): string[] {
  const weights = new Map<string, number>()
  for (const { zone, weight } of ownersIn(hosts, dc)) weights.set(zone, (weights.get(zone) ?? 0) + weight)
  return [...weights.keys()].sort().sort((one, other) => weights.get(one)! - weights.get(other)!)
}

function ownersIn(hosts: readonly HostShown[], dc: string): HostShown[] {
  return hosts.filter(host => host.dc === dc && host.partitions > 0)
}

/** Estimates how much a new host would take over. @returns undefined if no host of its datacenter owns anything */
export function joinEstimate(
  hosts: readonly HostShown[],
  { dc, zone, weight }: Pick<HostShown, 'dc' | 'zone' | 'weight'>,
  { partitions, replicas, placement }: Pick<RingShown, 'partitions' | 'replicas' | 'placement'>
): JoinEstimate | undefined {
  const owners = ownersIn(hosts, dc)
  const [first] = owners
  if (first === undefined) return undefined
  const all = [...owners, { name: '', weight, zone }]
  const fair = Math.round(fairShares(all, partitions, replicas).at(-1)!)
  const total = partitions * Math.min(replicas, all.length)
  // Teams across zones keep close to the fair shares. Only equal hosts without zones form teams within one: see `teamingFor`.
  const areAlike = (owners.length > replicas ? owners : all).every(
    host => host.zone === unnamedZone && host.weight === first.weight
  )
  if (placement !== 'teams' || !areAlike || zone !== unnamedZone || fair === partitions) return { replicas: fair, total }
  // There the host gets about as much as if its team were complete.
  const completeTeams = Math.floor(owners.length / replicas)
  return { replicas: Math.round((partitions * weight) / (completeTeams * first.weight + weight)), total }
}
