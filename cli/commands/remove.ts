import type { Command } from 'commander'
import { defineChange } from '../host-change.ts'
import type { Terminal } from '../terminal.ts'

export const notes = `
If several hosts have failed, remove each of them. A removal does not start until you have named every host that is down, so use
--wait only with the last one.

With --datacenter, a datacenter that is still running stops accepting writes and hands over its data. The command then tells you
to stop its hosts, and removes the datacenter once they are down. It waits for up to --within seconds. --abort makes the
datacenter accept writes again.

--json prints {host, stands, waits_for}, as carillon leave --now does, or with --datacenter {datacenter, removed}. If writes may
be lost, the output includes a warning.`

/** Removes a host or a whole datacenter. For a host, the command returns at once, or with `--wait` when it is removed. */
export function define(command: Command, terminal: Terminal): void {
  defineChange(command, terminal, {
    request: 'remove',
    description:
      'Remove a host that is permanently down. Other hosts take over its partitions, and copy the data from the remaining replicas. The host must not be restarted with its old data.',
    abort: 'cancel the removal, which is possible until the ring has changed',
    acceptLoss: 'proceed even if writes may be lost, or if fewer hosts would remain than a bucket has replicas',
    done: 'removed',
    datacenter: 'permanently remove all hosts of a datacenter; if it is still running, it first hands over its data'
  })
}
