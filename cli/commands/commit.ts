import type { Command } from 'commander'
import { StoreError } from '../../api/client/errors.ts'
import { bytesText } from '../../api/wording.ts'
import type { HostShown } from '../../ops/cluster/cluster.ts'
import type { PlanBrief } from '../../ops/plans/plan.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { Cluster } from '../connection/cluster.ts'
import { describeCluster } from '../connection/cluster-shapes.ts'
import { interruptible } from '../interruption.ts'
import { refuseUnused, withCluster, type AdminFlags, type WaitFlags, addAdminOptions, addWaitOptions } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { briefPlan, changeText, describePlan, ignoreRoomHelp, orderPlan, printBrief } from '../text/plan-text.ts'
import { jsonLine } from '../text/silent-host.ts'

type Flags = AdminFlags & WaitFlags & { readonly ignoreRoom?: boolean }

type Change = PlanBrief['changes'][number]

const pollMs = 1_000
const finalPollsMax = 5
const withinSecondsDefault = 86_400

export const notes = `
With --wait, the exit status is 1 if a change failed, and --json prints {seconds, moved: {replicas, bytes}, changes}. If you
interrupt the command, the hosts continue.

--wait also follows a plan that is already in progress, and reports the result of one that ended within the last minute. It then
warns that nothing was staged, and --json adds already: true, with 0 moved. In scripts, join staging and commit with &&.`

/** With `--wait`, exits with status 1 if a change did not complete. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Carry out the staged changes in the order in which they were staged. Consecutive joins run together.')
  command.option('--ignore-room', ignoreRoomHelp)
  addWaitOptions(command, 'wait until the plan is complete, and report what it waits for', withinSecondsDefault)
  addAdminOptions(command).action((flags: Flags) => {
    if (flags.wait !== true) refuseUnused(command, ['--within'], 'without --wait')
    return withCluster(terminal, flags, async cluster => {
      if (flags.wait === true) return commitAndWait(terminal, flags, cluster)
      return printBrief(terminal, flags, cluster, await orderCommit(flags, cluster))
    })
  })
}

function orderCommit({ ignoreRoom, timeout }: Flags, cluster: Cluster): Promise<PlanBrief | null> {
  return orderPlan(cluster, 'commit', ignoreRoom === true ? { ignore_room: true } : {}, timeout)
}

async function commitAndWait(terminal: Terminal, flags: Flags, cluster: Cluster): Promise<void> {
  const { clock, output } = terminal
  const { plan: before } = await describePlan(cluster, flags.timeout)
  const plan = await commit(flags, cluster, before)
  const isEarlier = before === null && !('id' in plan)
  if (isEarlier) await terminal.errors.write('warning: nothing was staged, so this is the result of the earlier plan\n')
  const beganMs = clock.now()
  const isInterrupted = 'id' in plan && (await follow(terminal, flags, cluster, plan))
  if (isInterrupted) throw new CommandFailure('interrupted, but the hosts continue: carillon abort cancels the plan')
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
    throw new CommandFailure(`not done: ${undone.map(changeText).join(', ')}; the plan was aborted, or a host is gone`)
}

/** @returns the running plan, or only the changes of one that has just ended */
async function commit(flags: Flags, cluster: Cluster, before: PlanBrief | null): Promise<PlanBrief | Pick<PlanBrief, 'changes'>> {
  try {
    return (await orderCommit(flags, cluster)) ?? { changes: before?.changes ?? [] }
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'not_found') throw error
    // The answering host may not have heard of the end yet.
    const { plan, ended } = await describePlan(cluster, flags.timeout)
    if (plan?.state === 'under way') return plan
    if (ended === undefined) throw error
    return { changes: ended }
  }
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
        throw new CommandFailure(`not complete after ${flags.within} seconds, but the hosts continue`)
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
  const waits = waitsFor.length === 0 ? '' : `; it waits: ${waitsFor.join(', ')}`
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
