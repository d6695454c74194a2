import type { Command } from 'commander'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { healingLines } from '../text/plan-text.ts'
import { jsonLine } from '../text/silent-host.ts'

export const notes = `
It applies to the datacenter of the host that answers, and replaces an earlier postponement. No host has to be down yet.
--json prints {healing}, as in GET /api/v1/cluster.`

export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Keep the cluster from replacing or removing hosts by itself for some time. If it has begun, that plan is aborted.'
    )
    .argument('TIME', 'such as 90s, 30m, 2h or 7d, up to 30 days; 0s ends a postponement')
  addAdminOptions(command).action((time: string, flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      const { healing } = await askAdmin(cluster, 'healing.postpone', { for: time }, flags.timeout, 'healing')
      const [line = 'healing is not postponed'] = healingLines(terminal, '', healing)
      await terminal.output.write(flags.json === true ? jsonLine(cluster, { healing }) : `${line}\n`)
    })
  )
}
