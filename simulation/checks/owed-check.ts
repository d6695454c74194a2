import { owedEnd, owedStart } from '../../model/repair/owed.ts'
import { countOnDisk, ledgerOf, type LedgerTerms } from './ledger-check.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'

/**
 * Compares the writes that each host has recorded as missing in other datacenters with its ledger and its disk.
 * @param isAllDelivered whether all datacenters are equal, so that nothing may remain
 * @returns a sentence for each host with a difference
 */
export function checkOwed(cluster: SimulatedCluster, living: readonly string[], isAllDelivered: boolean): string[] {
  const wrong: string[] = []
  for (const name of living) {
    const { isBalanced, pending, onDisk, figures } = ledgerOf(cluster, name, terms)
    if (!isBalanced) wrong.push(`the count of writes that ${name} owes to other datacenters does not add up: ${figures}`)
    if (onDisk !== pending)
      wrong.push(`the disk of ${name} holds ${onDisk} records of owed writes, but its ledger says ${figures}`)
    if (isAllDelivered && onDisk > 0)
      wrong.push(`${name} still owes ${onDisk} keys, although all datacenters are reachable: ${figures}`)
  }
  return wrong
}

const terms: LedgerTerms = Object.freeze({
  from: owedStart,
  to: owedEnd,
  created: 'owed_created_total',
  delivered: 'owed_delivered_total',
  superseded: 'owed_superseded_total',
  pending: 'owed_keys'
})

/** Number of records of owed writes on a machine's disk, whether it runs or not. */
export function owedOnDisk(cluster: SimulatedCluster, name: string): number {
  return countOnDisk(cluster, name, terms)
}
