/** The properties of a host that placement depends on. */
export interface PlacementHost {
  readonly name: string
  /** Its capacity, in proportion to the others'. */
  readonly weight: number
  /** Hosts of one zone fail together. */
  readonly zone: string
  /** The rows of its zone that the host keeps for life, see `seat.ts`; undefined if it has none. */
  readonly seat?: number | undefined
}

/** Zones by number: the zone of each host, and the hosts of each zone. Hosts are given by index. */
export interface Zones {
  readonly zoneOf: readonly number[]
  readonly members: readonly (readonly number[])[]
}

export function zonesOf(hosts: readonly PlacementHost[]): Zones {
  const names = [...new Set(hosts.map(({ zone }) => zone))].sort()
  const zoneOf = hosts.map(({ zone }) => names.indexOf(zone))
  return { zoneOf, members: names.map((_, zone) => zoneOf.flatMap((own, host) => (own === zone ? [host] : []))) }
}

/**
 * How many partition replicas each host should hold: proportional to weight, but at most one replica of each partition, spread
 * over as many zones as possible. What a full host or zone cannot take is distributed to the rest (water-filling).
 * @returns one share per host, not rounded; the sum is partitions × min(replicas, hosts)
 */
export function fairShares(hosts: readonly PlacementHost[], partitions: number, replicas: number): number[] {
  const n = Math.min(replicas, hosts.length)
  const { members } = zonesOf(hosts)
  const zoneCount = members.length
  const perPartitionMin = n > zoneCount ? 1 : 0
  const perPartitionMax = Math.max(1, n - zoneCount + 1)
  const taken = (zone: number, level: number) =>
    members[zone]!.reduce((sum, host) => sum + Math.min(partitions, level * hosts[host]!.weight), 0)
  const takenInBounds = (zone: number, level: number) =>
    Math.min(
      partitions * Math.min(perPartitionMax, members[zone]!.length),
      Math.max(partitions * perPartitionMin, taken(zone, level))
    )
  // At this level every host is full.
  const levelMax = partitions / Math.min(...hosts.map(({ weight }) => weight))
  const level = levelAt(levelMax, n * partitions, each => members.reduce((sum, _, zone) => sum + takenInBounds(zone, each), 0))
  const shares = new Array<number>(hosts.length).fill(0)
  members.forEach((own, zone) => {
    const zoneLevel = levelAt(levelMax, takenInBounds(zone, level), each => taken(zone, each))
    for (const host of own) shares[host] = Math.min(partitions, zoneLevel * hosts[host]!.weight)
  })
  return shares
}

/**
 * The level at which the increasing `amountAt` reaches `wanted`. Bisection takes the same steps on every machine, and so gives
 * the same bits.
 */
function levelAt(levelMax: number, wanted: number, amountAt: (level: number) => number): number {
  let low = 0
  let high = levelMax
  for (let round = 0; round < 64; round++) {
    const middle = (low + high) / 2
    if (amountAt(middle) < wanted) low = middle
    else high = middle
  }
  return high
}
