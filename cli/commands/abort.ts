import type { Command } from 'commander'
import { definePlanOrder } from '../text/plan-text.ts'
import type { Terminal } from '../terminal.ts'

export function define(command: Command, terminal: Terminal): void {
  definePlanOrder(
    command,
    terminal,
    'abort',
    'Discard the staged changes. If the plan is already running, changes that have taken effect in the ring are kept, and the rest are undone. Aborting a healing plan postpones healing by at least an hour.'
  )
}
