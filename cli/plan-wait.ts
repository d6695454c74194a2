import { bytesText } from '../api/wording.ts'
import type { HostShown } from '../ops/cluster/cluster.ts'
import type { PlanBrief, PlanShown } from '../ops/plans/plan.ts'
import { pause } from '../runtime/time/clock.ts'
import type { Cluster } from './connection/cluster.ts'
import { describeCluster } from './connection/cluster-shapes.ts'
import { interruptible } from './interruption.ts'
import type { AdminFlags, WaitFlags } from './options.ts'
import { CommandFailure, type Terminal } from './terminal.ts'
import { briefPlan, changeText } from './text/plan-text.ts'
import { jsonLine } from './text/silent-host.ts'

type Flags = AdminFlags & WaitFlags

type Change = PlanBrief['changes'][number]

const pollMs = 1_000
const finalPollsMax = 5

/**
 * Follows a committed plan to its end, and prints the result.
 * @param plan only its changes if it has ended already
 * @param before its effect, as computed before the data moved
 * @throws {CommandFailure} a change did not complete
 */
export async function awaitPlan(
  terminal: Terminal,
  flags: Flags,
  cluster: Cluster,
  plan: PlanBrief | Pick<PlanBrief, 'changes'>,
  before: PlanShown | null
): Promise<void> {
  const { clock, output } = terminal
  const isEarlier = before === null && !('id' in plan)
  if (isEarlier) await terminal.errors.write('warning: nothing was staged, so this is the result of the earlier plan\n')
  const beganMs = clock.now()
  const isInterrupted = 'id' in plan && (await follow(terminal, flags, cluster, plan))
  if (isInterrupted) throw new CommandFailure('interrupted, but the plan continues on the hosts: run carillon abort to cancel it')
  const undone = await undoneOf(terminal, flags, cluster, plan.changes)
  const seconds = Math.round((clock.now() - beganMs) / 100) / 10
  const moved = { replicas: before?.replicas_to_move ?? 0, bytes: before?.bytes_to_move ?? 0 }
  if (flags.json === true) {
    const changes = plan.changes.map(change => ({ ...change, stands: undone.includes(change) ? 'undone' : 'done' }))
    await output.write(jsonLine(cluster, { seconds, moved, changes, ...(isEarlier && { already: true }) }))
  } else if (undone.length === 0) {
    const what =
      before === null
        ? plan.changes.map(changeText).join(', ')
        : `${before.replicas_to_move} replicas, about ${bytesText(before.bytes_to_move)}`
    await output.write(`done ${'id' in plan ? `in ${seconds} s` : 'already'}: ${what}\n`)
  }
  if (undone.length > 0)
    throw new CommandFailure(
      `not done: ${undone.map(changeText).join(', ')}; the plan was aborted, or one of these hosts is no longer in the cluster`
    )
}

/** @returns whether it was interrupted */
function follow(terminal: Terminal, flags: Flags, cluster: Cluster, { id }: PlanBrief): Promise<boolean> {
  const endMs = terminal.clock.now() + flags.within * 1_000
  let lastText = ''
  return interruptible(terminal, async signal => {
    for (;;) {
      const plan = await briefPlan(cluster, flags.timeout)
      if (plan === null || plan.id !== id) return false
      if (signal.aborted) return true
      if (terminal.clock.now() >= endMs)
        throw new CommandFailure(`not complete after ${flags.within} seconds, but the plan continues on the hosts`)
      const text = textOf(plan.changes, plan.waits_for)
      if (flags.json !== true && text !== lastText) await terminal.output.write(`${text}\n`)
      lastText = text
      await pause(terminal.clock, pollMs)
    }
  })
}

function textOf(changes: readonly Change[], waitsFor: readonly string[]): string {
  const current = changes.find(({ stands }) => stands !== 'done' && stands !== 'void')
  const doneCount = changes.filter(({ stands }) => stands === 'done').length
  const waits = waitsFor.length === 0 ? '' : `; waiting: ${waitsFor.join(', ')}`
  return `${doneCount} of ${changes.length} done${current === undefined ? '' : `, ${changeText(current)}`}${waits}`
}

/** The changes that did not complete. Polls a few times, because the answering host may not know yet that the last one has. */
async function undoneOf(
  terminal: Terminal,
  flags: Flags,
  cluster: Cluster,
  changes: readonly Change[]
): Promise<readonly Change[]> {
  for (let poll = 1; ; poll++) {
    const { hosts } = await describeCluster(cluster, flags.timeout)
    const undone = changes.filter(change => !isDone(change, hosts))
    if (undone.length === 0 || poll === finalPollsMax) return undone
    await pause(terminal.clock, pollMs)
  }
}

/** Judged by the final state of the hosts. */
function isDone({ change, host, replaces, weight }: Change, hosts: readonly HostShown[]): boolean {
  const row = hosts.find(({ name }) => name === host)
  if (change === 'leave' || change === 'remove') return row === undefined
  if (change === 'weight') return row?.weight === weight
  return row?.state === 'up' && (replaces === undefined || !hosts.some(({ name }) => name === replaces))
}
