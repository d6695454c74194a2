import type { Command } from 'commander'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { defineChange, type Flags } from '../host-change.ts'
import { awaitPlan } from '../plan-wait.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { abortedText, briefPlan, changeText, orderPlan, planTimeoutMs, printBrief, printPlan } from '../text/plan-text.ts'

export const notes = `
With one host and --now, --json prints {host, stands, waits_for}. The member stands is the host’s state: up, joining, leaving,
drained (it owns no partitions), left, removing or removed. With --wait, the exit status is 1 if the host ends up staying in the
cluster.

If you name several hosts, they are checked together and leave one after another in a single plan. --now commits that plan, and
is refused if other changes are staged. --json then prints {plan}, or with --wait the same output as carillon commit --wait.
--abort discards the plan if it contains no other changes.`

/** Stages the departure. With `--now` it begins at once; with `--wait` as well, the command returns when the host has left. */
export function define(command: Command, terminal: Terminal): void {
  defineChange(command, terminal, {
    request: 'leave',
    description:
      'Stage the departure of one or more hosts. Once the plan is committed, each host hands over its partitions and hints, and then exits. Its data directory is not deleted.',
    now: 'start the departure immediately instead of staging it',
    abort: 'with --now: cancel the departure, which is possible until the host has given up its place on the ring',
    done: 'left',
    several: leaveInPlan
  })
}

async function leaveInPlan(terminal: Terminal, flags: Flags, cluster: Cluster, hosts: readonly string[]): Promise<void> {
  if (flags.abort === true) return abortLeaves(terminal, flags, cluster, hosts)
  const request = { hosts, commit: flags.now === true, ignore_room: flags.ignoreRoom === true }
  const { plan } = await askAdmin(cluster, 'plan.leave', request, planTimeoutMs(flags.timeout), 'plan')
  if (flags.wait === true && plan !== null) return awaitPlan(terminal, flags, cluster, plan, plan)
  return printPlan(terminal, flags, cluster, plan)
}

/** A plan can only be aborted as a whole, so it must have these leaves, and nothing else to do. */
async function abortLeaves(terminal: Terminal, flags: Flags, cluster: Cluster, hosts: readonly string[]): Promise<void> {
  const changes = (await briefPlan(cluster, flags.timeout))?.changes ?? []
  const named = changes.filter(({ change, host }) => change === 'leave' && hosts.includes(host))
  const missing = hosts.filter(name => !named.some(({ host }) => host === name))
  if (missing.length > 0)
    throw new CommandFailure(
      `no plan includes the departure of ${missing.join(', ')}: if a host is leaving outside of a plan, cancel its departure with a separate command that names only that host`
    )
  const open = changes.filter(({ stands }) => stands === 'waiting' || stands === 'moving')
  const others = open.filter(change => !named.includes(change))
  if (others.length > 0)
    throw new CommandFailure(
      `the plan contains other changes (${others.map(changeText).join(', ')}): run carillon abort to cancel all of them`
    )
  const plan = await orderPlan(cluster, 'abort', {}, flags.timeout)
  for (const { host } of named.filter(change => !open.includes(change)))
    await terminal.errors.write(`warning: ${host} has already been taken out of the ring, so its departure cannot be cancelled\n`)
  return printBrief(terminal, flags, cluster, plan, abortedText)
}
