import type { Command } from 'commander'
import { addConnectionOptions, timeoutOption, withCluster } from '../options.ts'
import { type PlanFlags, stageChange } from '../text/plan-text.ts'
import type { Terminal } from '../terminal.ts'

export function define(command: Command, terminal: Terminal): void {
  command
    .description('Stage the join of a host that is waiting for a plan (see the setting `newcomers`).')
    .argument('HOST', 'its name')
  addConnectionOptions(command.addOption(timeoutOption())).action((host: string, flags: PlanFlags) =>
    withCluster(terminal, flags, cluster => stageChange(terminal, flags, cluster, { change: 'join', host }))
  )
}
