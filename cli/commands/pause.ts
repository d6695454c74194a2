import type { Command } from 'commander'
import { definePlanOrder } from '../text/plan-text.ts'
import type { Terminal } from '../terminal.ts'

export function define(command: Command, terminal: Terminal): void {
  definePlanOrder(
    command,
    terminal,
    'pause',
    'Pause the plan: no further change begins, and no data is fetched. Reads and writes continue.'
  )
}
