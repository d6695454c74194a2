// What `carillon status` and the console say about repair. It runs in a browser, too.
import { counted, listed } from '../../api/wording.ts'
import { workKindNamed } from '../../model/repair/work-kinds.ts'
import { type ComparisonProgress, comparisonProgress, comparisonText } from './comparison-progress.ts'
import type { WorkShown } from './work.ts'

interface RepairShown {
  /** Pieces of work in progress, on all hosts that answered. */
  readonly running: number
  /** Pieces of work that cannot run while a host is away or moves. They may have nothing to do. */
  readonly waiting_for_hosts: number
  /** Workers that crashed and leases that expired since their hosts started. */
  readonly lost: number
  readonly comparison?: ComparisonProgress
}

export function repairOf({ hosts }: WorkShown): RepairShown {
  const items = hosts.flatMap(host => host.items)
  const comparison = comparisonProgress(items)
  return {
    running: items.filter(item => item.state === 'running').length,
    waiting_for_hosts: items.filter(item => !item.ready).length,
    lost: items.reduce((sum, item) => sum + item.lost, 0),
    ...(comparison && { comparison })
  }
}

/** Tasks recur whether or not they have anything to do, so those that cannot run are no backlog, and are not counted. */
export function repairText(work: WorkShown): string {
  const { running, lost, comparison } = repairOf(work)
  const paused = work.hosts.flatMap(({ items }) => items.filter(({ ready }) => !ready))
  const peers = [
    ...new Set(paused.flatMap(({ kind, subject }) => (workKindNamed(kind)?.scope === 'settled host' ? [] : subject)))
  ]
  return [
    `${running === 0 ? 'nothing' : counted(running, 'task')} running${lost === 0 ? '' : `, ${lost} restarted after a failure`}`,
    ...(comparison ? [comparisonText(comparison)] : []),
    ...(peers.length === 0 ? [] : [`resumes with ${listed(peers)} once ${peers.length === 1 ? 'it answers' : 'they answer'}`])
  ].join('; ')
}
