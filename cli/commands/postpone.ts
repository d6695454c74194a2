import type { Command } from 'commander'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { healingLines } from '../text/plan-text.ts'
import { jsonLine } from '../text/silent-host.ts'

export const notes = `
The postponement applies to the datacenter of the host that responds, and replaces any earlier one. You can set it before any host is down.

--json prints {healing}, as in GET /api/v1/cluster.`

export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Temporarily stop the cluster from replacing or removing hosts automatically. If a healing plan is already running, it is aborted.'
    )
    .argument('TIME', 'how long to postpone healing, such as 90s, 30m, 2h or 7d, up to 30 days; 0s ends a postponement')
  addAdminOptions(command).action((time: string, flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      const { healing } = await askAdmin(cluster, 'healing.postpone', { for: time }, flags.timeout, 'healing')
      const [line = 'healing is not postponed'] = healingLines(terminal, '', healing)
      await terminal.output.write(flags.json === true ? jsonLine(cluster, { healing }) : `${line}\n`)
    })
  )
}
