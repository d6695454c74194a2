import type { Command } from 'commander'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { stageChange } from '../text/plan-text.ts'

export function define(command: Command, terminal: Terminal): void {
  command
    .description('Stage the addition of a host that is waiting to join the ring (see the `newcomers` setting).')
    .argument('HOST', 'name of the host')
  addAdminOptions(command).action((host: string, flags: AdminFlags) =>
    withCluster(terminal, flags, cluster => stageChange(terminal, flags, cluster, { change: 'join', host }))
  )
}
