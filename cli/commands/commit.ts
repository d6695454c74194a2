import type { Command } from 'commander'
import { StoreError } from '../../api/requests/errors.ts'
import type { PlanBrief } from '../../ops/plans/plan.ts'
import type { Cluster } from '../connection/cluster.ts'
import { refuseUnused, withCluster, type AdminFlags, type WaitFlags, addAdminOptions, addWaitOptions } from '../options.ts'
import { awaitPlan } from '../plan-wait.ts'
import type { Terminal } from '../terminal.ts'
import { describePlan, ignoreRoomHelp, orderPlan, printBrief } from '../text/plan-text.ts'

type Flags = AdminFlags & WaitFlags & { readonly ignoreRoom?: boolean }

const withinSecondsDefault = 86_400

export const notes = `
With --wait, the exit status is 1 if a change failed, and --json prints {seconds, moved: {replicas, bytes}, changes}.
Interrupting the command does not stop the plan.

--wait also follows a plan that is already running, and reports the result of a plan that ended within the last minute. In both
cases it warns that nothing was staged, and --json adds already: true and reports 0 as moved. In scripts, chain the staging
command and the commit with &&, so that a failure to stage is not mistaken for success.`

/** With `--wait`, exits with status 1 if a change did not complete. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Apply the staged changes in the order that carillon plan shows. Consecutive joins run together.')
  command.option('--ignore-room', ignoreRoomHelp)
  addWaitOptions(command, 'wait until the plan is complete, and report what it is waiting for', withinSecondsDefault)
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
  const { plan: before } = await describePlan(cluster, flags.timeout)
  const plan = await commit(flags, cluster, before)
  return awaitPlan(terminal, flags, cluster, plan, before)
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
