import { hintsEnd, hintsStart } from '../../model/repair/hint.ts'
import { countOnDisk, ledgerOf, type LedgerTerms } from './ledger-check.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'

/**
 * Compares each host's hint ledger with its own counts and with its disk.
 * @param areAllDelivered whether all hosts are up again, so that no hint may remain
 * @returns a sentence for each host with a difference, and for each that has left but kept hints
 */
export function checkHints(cluster: SimulatedCluster, living: readonly string[], areAllDelivered: boolean): string[] {
  const wrong: string[] = []
  for (const { name, uid, saved, hasLeft } of cluster.machines) {
    // A running host that was declared dead ends as soon as it finds out. Removing it gave up its remaining hints.
    const wasRemoved = saved?.members.some(member => member.uid === uid && member.state === 'removed') === true
    const kept = hasLeft && !wasRemoved ? hintsOnDisk(cluster, name) : 0
    if (kept > 0) wrong.push(`${name} has left the cluster with ${kept} hints for others`)
  }
  for (const name of living) {
    const { isBalanced, pending, onDisk, figures } = ledgerOf(cluster, name, terms)
    if (!isBalanced) wrong.push(`the hint ledger of ${name} does not add up: ${figures}`)
    if (onDisk !== pending) wrong.push(`the disk of ${name} holds ${onDisk} hints, its ledger says ${figures}`)
    if (areAllDelivered && onDisk > 0) wrong.push(`${name} still has ${onDisk} hints, though no host is down: ${figures}`)
  }
  return wrong
}

const terms: LedgerTerms = Object.freeze({
  from: hintsStart,
  to: hintsEnd,
  created: 'hints_created_total',
  delivered: 'hints_delivered_total',
  superseded: 'hints_superseded_total',
  pending: 'hints_pending'
})

/** Number of hints on a machine's disk, whether it runs or not. */
export function hintsOnDisk(cluster: SimulatedCluster, name: string): number {
  return countOnDisk(cluster, name, terms)
}
