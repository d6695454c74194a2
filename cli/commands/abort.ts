import type { Command } from 'commander'
import { definePlanOrder } from '../text/plan-text.ts'
import type { Terminal } from '../terminal.ts'

export function define(command: Command, terminal: Terminal): void {
  definePlanOrder(
    command,
    terminal,
    'abort',
    'Drop the staged changes. If the plan is already running, changes that are in the ring stay, and the others are undone. Aborting a plan that heals postpones healing by at least an hour.'
  )
}
