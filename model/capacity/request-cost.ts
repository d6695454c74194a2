/** At least two measurements, ascending by size. */
type Costs = readonly (readonly [size: number, cost: number])[]

/**
 * CPU of a request, summed over all hosts, relative to three hosts with one data thread each. The figures suit warm hosts with busy
 * plain NATS clients: see docs/performance.md.
 */
export const measuredCosts: Readonly<Record<'hosts' | 'threads', Costs>> = Object.freeze({
  hosts: [
    [3, 1],
    [6, 1.7],
    [12, 2.3]
  ],
  threads: [
    [1, 1],
    [4, 1.8]
  ]
})

/**
 * CPU of a request, relative to three hosts with one data thread each. In a larger cluster, more requests arrive at a thread that
 * does not own their key, and fewer messages share a batch.
 */
export function requestCost(hosts: number, threads = 1): number {
  return costAt(measuredCosts.hosts, hosts) * costAt(measuredCosts.threads, threads)
}

/** Between two measurements, each doubling adds the same cost. The last two also give the cost beyond them. */
function costAt(costs: Costs, size: number): number {
  const next = costs.findIndex(([measured]) => measured >= size)
  if (next === 0) return costs[0]![1]
  const [from, fromCost] = costs.at(next - 1)!
  const [to, toCost] = costs.at(next)!
  return fromCost + (Math.max(0, toCost - fromCost) * Math.log(size / from)) / Math.log(to / from)
}
