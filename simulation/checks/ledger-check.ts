import type { Key } from '../../model/key.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'

/** Records that a host keeps for others, and the metrics of the ledger that counts them. */
export interface LedgerTerms {
  /** The records lie between the keys `from` and `to`. */
  readonly from: Key | string
  readonly to: Key | string
  readonly created: string
  readonly delivered: string
  readonly superseded: string
  readonly pending: string
}

/** A host's ledger, summed over its data threads, and the number of records on its disk. */
export interface Ledger {
  /** Whether created = delivered + superseded + pending. */
  readonly isBalanced: boolean
  readonly pending: number
  readonly onDisk: number
  /** The figures as a text. */
  readonly figures: string
}

export function ledgerOf(cluster: SimulatedCluster, name: string, terms: LedgerTerms): Ledger {
  const sums = new Map<string, number>()
  for (const { metrics } of cluster.host(name).threads.values())
    for (const { name: metric, series } of metrics.snapshot())
      for (const { value } of series) sums.set(metric, (sums.get(metric) ?? 0) + value)
  const [created = 0, delivered = 0, superseded = 0, pending = 0] = [
    terms.created,
    terms.delivered,
    terms.superseded,
    terms.pending
  ].map(metric => sums.get(metric))
  return {
    isBalanced: created === delivered + superseded + pending,
    pending,
    onDisk: countOnDisk(cluster, name, terms),
    figures: `${created} created, ${delivered} delivered, ${superseded} superseded, ${pending} pending`
  }
}

/** Number of records that the ledger covers on a machine's disk, whether it runs or not. */
export function countOnDisk(cluster: SimulatedCluster, name: string, { from, to }: LedgerTerms): number {
  const { disk } = cluster.machine(name)
  let count = 0
  for (const partition of disk.partitions())
    for (const key of disk.pairs(partition)?.keys() ?? []) if (key > from && key < to) count++
  return count
}
