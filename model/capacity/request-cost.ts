/** At least two measurements, ascending by size. */
type Measurements = readonly (readonly [size: number, cost: number])[]
export type Costs = Readonly<Record<'hosts' | 'threads', Measurements>>

/**
 * CPU of a request, summed over all hosts, relative to three hosts with one data thread each. These are the figures of the
 * model in docs/performance.md, More hosts and threads.
 */
export const measuredCosts: Costs = Object.freeze({
  hosts: [
    [3, 1],
    [6, 1.4],
    [12, 2.1]
  ],
  threads: [
    [1, 1],
    [4, 2.1]
  ]
})

/**
 * Measurements are noisy, so the cost never falls, and a doubling multiplies it by less than it does the cores. Then a larger
 * cluster always serves more. A second data thread takes a host from two cores to only three.
 */
export const doublingCostMax = Object.freeze({ hosts: 1.9, threads: 1.45 })

/**
 * CPU of a request, relative to three hosts with one data thread each. In a larger cluster, more requests arrive at a thread that
 * does not own their key, and fewer messages share a batch.
 */
export function requestCost(hosts: number, threads = 1, costs = measuredCosts): number {
  return costAt(costs.hosts, hosts, doublingCostMax.hosts) * costAt(costs.threads, threads, doublingCostMax.threads)
}

/** Between two measurements, each doubling has the same factor. Beyond them, it adds what the measured ones added on average. */
function costAt(measurements: Measurements, size: number, factorMax: number): number {
  const [first, firstCost] = measurements[0]!
  if (size <= first) return firstCost
  let [from, cost] = [first, firstCost]
  for (const [to, toCost] of measurements.slice(1)) {
    const factor = Math.min(factorMax, Math.max(1, toCost / cost) ** (1 / Math.log2(to / from)))
    cost *= factor ** Math.log2(Math.min(size, to) / from)
    if (size <= to) return cost
    from = to
  }
  return cost + ((cost - firstCost) * Math.log(size / from)) / Math.log(from / first)
}
