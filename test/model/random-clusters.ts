import { fairShares } from '../../model/ring/fair-share.ts'
import type { Member } from '../../model/membership/membership.ts'
import { type Placement, seated } from '../../model/ring/teams.ts'
import { atTurn, changesOf } from '../../model/moves/ring-change.ts'
import { type Ring, ringOf } from '../../model/ring/ring.ts'
import { newHost } from './members.ts'

export const replicas = 3
/** The bounds on balance and on moves hold for clusters in which each host's fair share is at least this many replicas. */
const shareMin = 30

export type Dice = (below: number) => number

/** xorshift32, so that all runs draw the same clusters. */
export function dice(seed: number): Dice {
  let state = seed
  return below => {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    return (state >>> 0) % below
  }
}

export interface RandomCluster {
  readonly hosts: readonly Member[]
  readonly partitions: number
}

/** 3 to 100 hosts in three zones, small clusters as often as large ones. */
export function randomCluster(random: Dice, isWeighted: boolean, placement: Placement): readonly Member[] {
  const count = 3 + Math.floor(Math.exp((random(1000) / 1000) * Math.log(98.9)) - 1)
  const hosts: Member[] = []
  for (let at = 0; at < count; at++) hosts.push(randomHost(hosts, random, at + 1, isWeighted, `z${at % 3}`, placement))
  return hosts
}

/** A random host with the first free seat among `hosts`. */
export function randomHost(
  hosts: readonly Member[],
  random: Dice,
  uid: number,
  isWeighted: boolean,
  zone: string,
  placement: Placement
): Member {
  const host = newHost(`host-${random(1_000_000_000)}`, uid, { weight: isWeighted ? 1 + random(8) : 1, zone })
  return seated(hosts, [host], { replicas, placement })[0]!
}

export function sharesOf(hosts: readonly Member[], partitions: number): ReadonlyMap<string, number> {
  return new Map(fairShares(hosts, partitions, replicas).map((share, at) => [hosts[at]!.name, share]))
}

/** The lowest number of partitions with which these bounds apply to all of these clusters; undefined if there is none. */
export function partitionsFor(clusters: readonly (readonly Member[])[], partitionsMax = 8192): number | undefined {
  for (let partitions = 256; partitions <= partitionsMax; partitions *= 2)
    if (clusters.every(hosts => Math.min(...sharesOf(hosts, partitions).values()) >= shareMin)) return partitions
  return undefined
}

/** The rings before and after the change that one of these rows announces. */
export function ringsOf(
  rows: readonly Member[],
  partitions: number,
  placement: Placement
): { readonly before: Ring; readonly after: Ring } {
  const turn = atTurn(rows, changesOf(rows)[0])
  return {
    before: ringOf(turn, { partitions, replicas, placement }),
    after: ringOf(turn, { partitions, replicas, placement, when: 'future' })
  }
}

export function loadsOf(ring: Ring): ReadonlyMap<string, number> {
  const loads = new Map<string, number>()
  for (const own of ring.owners) for (const name of own) loads.set(name, (loads.get(name) ?? 0) + 1)
  return loads
}

/** Number of replicas that are on another host in `after` than in `before`. */
export function moved(before: Ring, after: Ring): number {
  let count = 0
  after.owners.forEach((own, partition) => {
    for (const name of own) if (!before.owners[partition]!.includes(name)) count++
  })
  return count
}

/** The least number of replicas that has to move: the sum by which fair shares grow. */
export function leastMoved(before: readonly Member[], after: readonly Member[], partitions: number): number {
  const shares = sharesOf(before, partitions)
  let sum = 0
  for (const [name, share] of sharesOf(after, partitions)) sum += Math.max(0, share - (shares.get(name) ?? 0))
  return sum
}

/** Violations of the balance and of I19, in words. */
export function flawsOf(ring: Ring, hosts: readonly Member[]): string[] {
  const flaws: string[] = []
  const loads = loadsOf(ring)
  const firsts = new Map<string, number>()
  for (const own of ring.owners) firsts.set(own[0]!, (firsts.get(own[0]!) ?? 0) + 1)
  for (const [name, share] of sharesOf(hosts, ring.partitions)) {
    const load = loads.get(name) ?? 0
    if (load > 1.1 * share + 1 + 1e-9) flaws.push(`${name} holds ${load} replicas, its share is ${share}`)
    const first = firsts.get(name) ?? 0
    if (first > Math.max((1.15 * share) / replicas, share / replicas + 1))
      flaws.push(`${name} comes first in ${first} partitions, its share is ${share / replicas}`)
  }
  const zoneOf = new Map(hosts.map(({ name, zone }) => [name, zone]))
  const zones = new Set(zoneOf.values()).size
  for (const own of ring.owners) {
    if (new Set(own).size !== Math.min(replicas, hosts.length)) flaws.push(`${own} are not ${replicas} distinct hosts`)
    if (new Set(own.map(name => zoneOf.get(name))).size !== Math.min(zones, replicas)) flaws.push(`${own} do not span the zones`)
  }
  return flaws
}

export function quantile(values: readonly number[], q: number): number {
  return [...values].sort((a, b) => a - b)[Math.floor((values.length - 1) * q)]!
}

/** For each host, with how many others it shares partitions. */
export function mateCountsOf(owners: Ring['owners']): number[] {
  return [...new Set(owners.flat())].map(name => new Set(owners.filter(own => own.includes(name)).flat()).size - 1)
}
