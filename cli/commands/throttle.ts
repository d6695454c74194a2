import { type Command, InvalidArgumentError } from 'commander'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { orderPlan, printBrief } from '../text/plan-text.ts'

const powers: Readonly<Record<string, number>> = Object.freeze({ '': 1, k: 1024, m: 1024 ** 2, g: 1024 ** 3 })

export const notes = `
The lowest limit is 1k. Without a limit, a busy host spends a sixth of its time on transfers. With a limit, it spends up to a
third to reach that rate. A high rate such as 1G therefore speeds up rebalancing, but delays requests.`

export function define(command: Command, terminal: Terminal): void {
  command
    .description('Limit how fast each host fetches data for the plan.')
    .argument('RATE', 'bytes per second for each host; k, M and G stand for 1024, 1024² and 1024³; 0 removes the limit', rateOf)
  addAdminOptions(command).action((bytesPerSecond: number, flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      const plan = await orderPlan(cluster, 'throttle', { bytes_per_second: bytesPerSecond }, flags.timeout)
      await printBrief(terminal, flags, cluster, plan)
    })
  )
}

function rateOf(text: string): number {
  const [, digits, unit] = /^([0-9]{1,12})([kKmMgG]?)$/.exec(text) ?? []
  if (digits === undefined || unit === undefined)
    throw new InvalidArgumentError('Expected a whole number, optionally followed by k, M or G.')
  return Number(digits) * powers[unit.toLowerCase()]!
}
