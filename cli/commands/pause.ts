import type { Command } from 'commander'
import { definePlanOrder } from '../text/plan-text.ts'
import type { Terminal } from '../terminal.ts'

export function define(command: Command, terminal: Terminal): void {
  definePlanOrder(
    command,
    terminal,
    'pause',
    'Pause the running plan. No further changes start and no data is transferred, but reads and writes continue.'
  )
}
