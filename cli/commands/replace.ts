import type { Command } from 'commander'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { stageChange } from '../text/plan-text.ts'

export const notes = 'Both hosts must be in the same zone.'

export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Stage the replacement of a host by one that is waiting or joining. The new host takes over its weight and partitions; no other data moves. If the old host is down, it is treated as permanently lost.'
    )
    .argument('OLD', 'host to be replaced')
    .argument('NEW', 'host that takes its place')
    .option('--commit', 'commit the replacement immediately, together with any other staged changes')
  addAdminOptions(command).action((replaces: string, host: string, flags: AdminFlags) =>
    withCluster(terminal, flags, cluster => stageChange(terminal, flags, cluster, { change: 'replace', host, replaces }))
  )
}
