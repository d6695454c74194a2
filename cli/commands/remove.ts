import type { Command } from 'commander'
import { defineChange } from '../host-change.ts'
import type { Terminal } from '../terminal.ts'

export const notes = `
If several hosts are gone, remove each: a removal waits until all hosts that are down are named, so use --wait only for the last.
--json prints {host, stands, waits_for}, as carillon leave --now does, or with --datacenter {datacenter, removed}. If writes may be lost, it adds a warning.`

/** Removes a host or a whole datacenter. The command returns at once, or with `--wait` when the host is removed. */
export function define(command: Command, terminal: Terminal): void {
  defineChange(command, terminal, {
    request: 'remove',
    description:
      'Remove a host that is down for good. Other hosts take over its partitions, and copy the data from the remaining replicas. The host must not return with its old data.',
    abort: 'cancel the removal; possible until the ring has changed',
    acceptLoss: 'remove it even if writes may be lost, or fewer hosts remain than a bucket has replicas',
    done: 'removed',
    datacenter: 'remove all hosts of a datacenter that is lost for good; takes effect at once and cannot be undone'
  })
}
