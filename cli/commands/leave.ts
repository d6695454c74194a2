import type { Command } from 'commander'
import { defineChange } from '../host-change.ts'
import type { Terminal } from '../terminal.ts'

export const notes = `
With --now, --json prints {host, stands, waits_for}. stands is up, joining, leaving, drained (it owns no partitions), left,
removing or removed. With --wait, the exit status is 1 if the host stays after all.`

/** Stages the departure. With `--now` it begins at once; with `--wait` as well, the command returns when the host has left. */
export function define(command: Command, terminal: Terminal): void {
  defineChange(command, terminal, {
    request: 'leave',
    description:
      'Stage the departure of a host. Once the plan is committed, other hosts take over its partitions, it hands over its hints, and its process ends. Its data directory stays.',
    now: 'start the departure at once instead of staging it',
    abort: 'with --now: cancel the departure; possible until the host has given up its place on the ring',
    done: 'left'
  })
}
