import type { Command } from 'commander'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { describePlan, healingLines, printPlan } from '../text/plan-text.ts'
import { jsonLine } from '../text/silent-host.ts'

export const notes = '--json prints the plan in the same form as GET /api/v1/plan, or {"plan": null} if there is none.'

export function define(command: Command, terminal: Terminal): void {
  command.description(
    'Show the staged or running plan: how much data it moves, its estimated duration, and the smallest quorum margin while it runs.'
  )
  addAdminOptions(command).action((flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      const outlook = await describePlan(cluster, flags.timeout)
      if (flags.json === true) return terminal.output.write(jsonLine(cluster, outlook))
      await printPlan(terminal, flags, cluster, outlook.plan)
      for (const line of healingLines(terminal, 'healing   ', outlook.healing)) await terminal.output.write(`${line}\n`)
    })
  )
}
