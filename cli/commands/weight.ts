import { type Command, InvalidArgumentError } from 'commander'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { stageChange } from '../text/plan-text.ts'

export const notes = 'The weight must be between 0.01 and 1000. It overrides the weight in the host’s configuration.'

export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Stage a new weight for a host. The weight determines the host’s share of the ring, relative to the weights of the other hosts.'
    )
    .argument('HOST', 'name of the host')
    .argument('WEIGHT', 'new weight, a number above 0', (text: string) => {
      const weight = text.trim() === '' ? Number.NaN : Number(text)
      if (!Number.isFinite(weight)) throw new InvalidArgumentError('Expected a number.')
      return weight
    })
  addAdminOptions(command).action((host: string, weight: number, flags: AdminFlags) =>
    withCluster(terminal, flags, cluster => stageChange(terminal, flags, cluster, { change: 'weight', host, weight }))
  )
}
