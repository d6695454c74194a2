import type { Command } from 'commander'
import { defineChange } from '../host-change.ts'
import type { Terminal } from '../terminal.ts'

export const notes = `
If several hosts are gone, remove each: a removal waits until all hosts that are down are named, so use --wait only for the last.
With --datacenter, one that still runs is closed to writes and hands its data over. The command then tells you to stop its hosts, and removes it once they are down. It waits for up to --within seconds; --abort opens the datacenter again.
--json prints {host, stands, waits_for}, as carillon leave --now does, or with --datacenter {datacenter, removed}. If writes may be lost, it adds a warning.`

/** Removes a host or a whole datacenter. For a host, the command returns at once, or with `--wait` when it is removed. */
export function define(command: Command, terminal: Terminal): void {
  defineChange(command, terminal, {
    request: 'remove',
    description:
      'Remove a host that is down for good. Other hosts take over its partitions, and copy the data from the remaining replicas. The host must not return with its old data.',
    abort: 'cancel the removal; possible until the ring has changed',
    acceptLoss: 'remove it even if writes may be lost, or fewer hosts remain than a bucket has replicas',
    done: 'removed',
    datacenter: 'remove all hosts of a datacenter for good; if it still runs, it first hands its data over'
  })
}
