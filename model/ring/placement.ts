import { fairShares, zonesOf, type PlacementHost, type Zones } from './fair-share.ts'
import { hashOfText, mix32 } from '../hash.ts'
import { sortLowest } from './lowest.ts'
import { blockRow, namedRow, seatRows, seatsMax } from './seat-rows.ts'
import { teamingIn, rowsUnder } from './teams.ts'

/** No host holds more than this multiple of its fair share, plus one partition. */
const loadFactorMax = 1.1

/** Pairs of host and partition to try for each replica in the first pass. That is enough to fill most partitions. */
const usualTries = 2

/** With teams, all zones use the rows of this seed. */
const teamSeed = 1

/**
 * With teams in fewer than N zones, mates would tie for a partition's further replicas, and a host without a mate would win too
 * many. So along each row the zones give way in turn: their score is multiplied by this. See docs/decisions/0062-teams.md.
 */
const giveWayFactor = 5 / 3

/**
 * Which hosts hold each partition. A pure function of the set of hosts. Loads stay within `loadFactorMax` of the fair shares, and
 * few partitions move when a host joins or leaves.
 *
 * Each host gives every partition a score, derived from its seat or else its name. A partition goes to the hosts that score it
 * lowest (rendezvous hashing). Three refinements even out the load without moving more data:
 * - A host's scores are a shuffled row of equal steps, not independent draws. The rows of seats complement each other
 * (`seat-rows`), and a heavy host has several.
 * - A score is divided by the odds that correspond to the host's fair share (order sampling with fixed probability). So heavy
 * hosts get their share although no host holds a partition twice.
 * - A cap removes the remaining imbalance. All pairs of host and partition are taken in the order of their scores, skipping full
 * hosts. This is the stable matching of hosts and partitions, so a change spreads only to pairs of higher score.
 *
 * With teams, several hosts have the same rows, and so win the same partitions. Lots decide among them.
 * @param hosts ascending by name; each weight above 0
 * @returns for each partition min(replicas, hosts) hosts by index, lowest score first, or with teams lowest lot first
 * @see Thaler, Ravishankar: Using Name-Based Mappings to Increase Hit Rates (1998); Rosén: On Sampling with Probability
 * Proportional to Size (1997); Mirrokni, Thorup, Zadimoghaddam: Consistent Hashing with Bounded Loads (SODA 2018)
 */
export function placementOf(
  hosts: readonly PlacementHost[],
  partitions: number,
  replicas: number,
  hasTeams: boolean
): number[][] {
  if (hosts.length === 0) return Array.from({ length: partitions }, () => [])
  const shares = fairShares(hosts, partitions, replicas)
  const placement: Matching = {
    hostCount: hosts.length,
    n: Math.min(replicas, hosts.length),
    zones: zonesOf(hosts),
    scores: scoresOf(hosts, shares, partitions, Math.min(replicas, hosts.length), hasTeams),
    lotSeeds: hasTeams ? hosts.map(({ name }) => hashOfText(name)) : undefined,
    capacities: shares.map(share => Math.min(partitions, Math.floor(share * loadFactorMax + 1))),
    loads: new Array<number>(hosts.length).fill(0),
    owners: Array.from({ length: partitions }, () => [])
  }
  fill(placement)
  placement.owners.forEach((own, partition) => {
    while (own.length < placement.n) complete(placement, partition)
    own.sort((a, b) => scoreOf(placement, partition, a) - scoreOf(placement, partition, b) || a - b)
  })
  // The scores of mates are so close that any change of a share would reorder them.
  if (hasTeams) placement.owners.forEach((own, partition) => own.sort(byLot(placement, partition)))
  return placement.owners
}

interface Matching {
  readonly hostCount: number
  readonly n: number
  readonly zones: Zones
  /** Indexed by partition × hosts + host. */
  readonly scores: Float64Array
  /** By host; only with teams. */
  readonly lotSeeds: readonly number[] | undefined
  readonly capacities: readonly number[]
  readonly loads: number[]
  readonly owners: number[][]
}

function scoresOf(
  hosts: readonly PlacementHost[],
  shares: readonly number[],
  partitions: number,
  depth: number,
  hasTeams: boolean
): Float64Array {
  const count = hosts.length
  const scores = new Float64Array(partitions * count)
  const rows = rowsOf(hosts, partitions, depth, hasTeams)
  const { zoneOf, members } = zonesOf(hosts)
  const zoneCount = members.length
  /** Replicas left over when each zone has equally many. At each step of a row, that many zones keep their score. */
  const remainder = hasTeams && zoneCount < depth ? depth % zoneCount : 0
  rows.forEach((row, host) => {
    const takesTurns = remainder > 0 && teamingIn(hosts, hosts[host]!.zone) !== 'spread'
    // Equal shares in different zones may differ in their last bits, and mates have to tie.
    const chance = (hasTeams ? Math.fround(shares[host]!) : shares[host]!) / partitions
    const odds = chance < 1 ? (1 - chance) / chance : 0
    for (let partition = 0; partition < partitions; partition++) {
      const draw = row[partition]!
      const givesWay = takesTurns && (Math.floor(draw * partitions) + zoneOf[host]!) % zoneCount >= remainder
      scores[partition * count + host] = (draw / (1 - draw)) * odds * (givesWay ? giveWayFactor : 1)
    }
  })
  return scores
}

function rowsOf(hosts: readonly PlacementHost[], partitions: number, depth: number, hasTeams: boolean): Float64Array[] {
  const seats = hosts.map(({ seat, zone }) => {
    const teaming = hasTeams ? teamingIn(hosts, zone) : 'spread'
    const rows = seat === undefined ? undefined : rowsUnder(teaming, seat)
    if (rows === undefined || rows.first + rows.count > seatsMax) return undefined
    return { seed: teaming === 'spread' ? hashOfText(zone) : teamSeed, first: rows.first, end: rows.first + rows.count }
  })
  const ends = new Map<number, number>()
  for (const seat of seats) if (seat !== undefined) ends.set(seat.seed, Math.max(ends.get(seat.seed) ?? 0, seat.end))
  const rowsBy = new Map([...ends].map(([seed, end]) => [seed, rememberedRows(partitions, depth, seed, end)]))
  return seats.map((seat, host) => {
    if (seat === undefined) return namedRow(partitions, hashOfText(hosts[host]!.name))
    return blockRow(rowsBy.get(seat.seed)!.slice(seat.first, seat.end))
  })
}

/** Rows never change, so the last few are cached: a host recomputes its ring at each change of the membership. */
const remembered = new Map<string, readonly Float64Array[]>()
const rememberedMax = 8

function rememberedRows(partitions: number, depth: number, seed: number, count: number): readonly Float64Array[] {
  const name = `${partitions} ${depth} ${seed}`
  const known = remembered.get(name)
  if (known !== undefined && known.length >= count) return known
  const rows = seatRows(partitions, depth, seed, count)
  remembered.delete(name)
  if (remembered.size >= rememberedMax) remembered.delete(remembered.keys().next().value!)
  remembered.set(name, rows)
  return rows
}

/**
 * Assigns every pair that fits, lowest score first. The pairs of the lowest scores fill most partitions, so the remaining pairs
 * are sorted only for partitions that still need hosts.
 */
function fill(placement: Matching): void {
  const { hostCount, n, owners, scores } = placement
  // Score and pair are packed into one double, because sorting plain numbers is ten times as fast as sorting by comparison.
  const pairs = 2 ** Math.ceil(Math.log2(scores.length + 1))
  const grades = 2 ** 53 / pairs - 1
  const order = new Float64Array(scores.length)
  for (let pair = 0; pair < order.length; pair++) {
    const score = scores[pair]!
    order[pair] = Math.floor((score / (1 + score)) * grades) * pairs + pair
  }
  const turns = turnsOf(placement)
  const pairOf = (packed: number): number => turns[packed - Math.floor(packed / pairs) * pairs]!
  const first = Math.min(order.length, owners.length * n * usualTries)
  sortLowest(order, first)
  for (const packed of order.subarray(0, first)) assign(placement, pairOf(packed))
  const rest = order.subarray(first).filter(packed => owners[Math.floor(pairOf(packed) / hostCount)]!.length < n)
  for (const packed of rest.sort()) assign(placement, pairOf(packed))
}

/** For each pair, the pair that takes its turn. Hosts whose scores are all equal swap their turns, to go by their lots. */
function turnsOf(placement: Matching): Uint32Array {
  const { hostCount, lotSeeds, owners, scores } = placement
  const turns = new Uint32Array(scores.length)
  for (let pair = 0; pair < turns.length; pair++) turns[pair] = pair
  if (lotSeeds === undefined) return turns
  const ties = (a: number, b: number): boolean => owners.every((_, at) => scoreOf(placement, at, a) === scoreOf(placement, at, b))
  const teams: number[][] = []
  for (let host = 0; host < hostCount; host++) {
    const mates = teams.find(([first]) => ties(first!, host))
    if (mates === undefined) teams.push([host])
    else mates.push(host)
  }
  for (const mates of teams) {
    for (let partition = 0; mates.length > 1 && partition < owners.length; partition++) {
      const start = partition * hostCount
      mates.toSorted(byLot(placement, partition)).forEach((host, at) => (turns[start + mates[at]!] = start + host))
    }
  }
  return turns
}

/** An order of hosts that differs from partition to partition, and does not depend on the other hosts. */
function byLot({ lotSeeds }: Matching, partition: number): (a: number, b: number) => number {
  return (a, b) => mix32(lotSeeds![a]!, partition) - mix32(lotSeeds![b]!, partition) || a - b
}

function assign(placement: Matching, pair: number): void {
  const { capacities, hostCount, loads, n, owners } = placement
  const host = pair % hostCount
  const own = owners[(pair - host) / hostCount]!
  if (own.length === n || loads[host]! >= capacities[host]! || !keepsZonesApart(placement, own, host)) return
  own.push(host)
  loads[host]!++
}

/**
 * Adds a host to a partition whose remaining candidates are all full. The best candidate takes it and passes one of its other
 * partitions to a host with room. If none can do so, the candidate that exceeds its share least takes it.
 */
function complete(placement: Matching, partition: number): void {
  const { capacities, hostCount, loads, owners } = placement
  const own = owners[partition]!
  const candidates: number[] = []
  for (let host = 0; host < hostCount; host++) {
    if (!own.includes(host) && keepsZonesApart(placement, own, host)) candidates.push(host)
  }
  candidates.sort((a, b) => scoreOf(placement, partition, a) - scoreOf(placement, partition, b) || a - b)
  for (const host of candidates) {
    if (loads[host]! < capacities[host]! || handOver(placement, partition, host)) {
      own.push(host)
      loads[host]!++
      return
    }
  }
  const excess = (host: number) => loads[host]! - capacities[host]!
  const least = candidates.reduce((best, host) => (excess(host) < excess(best) ? host : best))
  own.push(least)
  loads[least]!++
}

/**
 * Moves one of `host`'s partitions, other than `except`, to the host with room that scores it lowest.
 * @returns whether there was one
 */
function handOver(placement: Matching, except: number, host: number): boolean {
  const { capacities, hostCount, loads, owners } = placement
  let bestPartition = -1
  let bestHost = -1
  let bestScore = Infinity
  owners.forEach((own, partition) => {
    if (partition === except || !own.includes(host)) return
    const rest = own.filter(each => each !== host)
    for (let to = 0; to < hostCount; to++) {
      if (loads[to]! >= capacities[to]! || own.includes(to) || !keepsZonesApart(placement, rest, to)) continue
      const score = scoreOf(placement, partition, to)
      if (score >= bestScore) continue
      bestScore = score
      bestPartition = partition
      bestHost = to
    }
  })
  if (bestPartition < 0) return false
  const own = owners[bestPartition]!
  own[own.indexOf(host)] = bestHost
  loads[bestHost]!++
  loads[host]!--
  return true
}

/** Whether adding `host` to `own` leaves enough places for the zones that are still missing. */
function keepsZonesApart({ n, zones }: Matching, own: readonly number[], host: number): boolean {
  if (zones.members.length === 1) return true
  const zone = zones.zoneOf[host]!
  let distinct = 0
  for (let at = 0; at < own.length; at++) {
    const other = zones.zoneOf[own[at]!]!
    let before = 0
    while (before < at && zones.zoneOf[own[before]!] !== other) before++
    if (before === at) distinct++
  }
  for (const other of own) {
    if (zones.zoneOf[other] === zone) return n - own.length > Math.min(n, zones.members.length) - distinct
  }
  return true
}

function scoreOf({ hostCount, scores }: Matching, partition: number, host: number): number {
  return scores[partition * hostCount + host]!
}
