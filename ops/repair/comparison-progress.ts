import type { ComparisonShown, WorkItem } from '../../actors/repair/work/work-protocol.ts'
import { counted } from '../../api/wording.ts'

/** The sum of several comparisons. A partition counts once for each pair of hosts. */
export type ComparisonProgress = Omit<ComparisonShown, 'oldest_partition' | 'uncompared_ms'>

/** How far the running comparisons among these items are; undefined if none reports that. */
export function comparisonProgress(items: readonly WorkItem[]): ComparisonProgress | undefined {
  const running = items.flatMap(({ state, comparison }) => (state === 'running' && comparison) || [])
  if (running.length === 0) return undefined
  const sum = (name: keyof ComparisonProgress): number => running.reduce((total, each) => total + each[name], 0)
  return {
    partitions: sum('partitions'),
    compared: sum('compared'),
    checking: sum('checking'),
    differing: sum('differing'),
    keys_done: sum('keys_done'),
    keys: sum('keys')
  }
}

export function comparisonText({ partitions, compared, checking, differing, keys_done: done, keys }: ComparisonProgress): string {
  const parts = [`${compared} of ${counted(partitions, 'partition')} compared`]
  if (checking > 0) parts.push(`${checking} waiting for Merkle tree verification`)
  if (differing > 0) parts.push(counted(differing, 'differs', 'differ'))
  if (keys > 0) parts.push(`${Math.floor((100 * done) / keys)} % of ${keys.toLocaleString('en')} keys read`)
  return parts.join(', ')
}
