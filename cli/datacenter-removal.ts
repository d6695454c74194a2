import { StoreError } from '../api/requests/errors.ts'
import type { DatacenterRemoved, HandoverShown } from '../ops/datacenters/datacenters.ts'
import { pause } from '../runtime/time/clock.ts'
import type { Cluster } from './connection/cluster.ts'
import { askAdmin, describeCluster } from './connection/cluster-shapes.ts'
import { interruptible } from './interruption.ts'
import { repairAfterLoss } from './job-repairs.ts'
import type { AdminFlags, WaitFlags } from './options.ts'
import { CommandFailure, type Terminal } from './terminal.ts'
import { jsonLine } from './text/silent-host.ts'

interface Flags extends AdminFlags, WaitFlags {
  readonly abort?: boolean
  readonly acceptLoss?: boolean
}

const pollMs = 500

/** `carillon remove --datacenter`. Unless it cancels, it succeeds only if the removal is complete. */
export async function removeDatacenter(terminal: Terminal, flags: Flags, cluster: Cluster, datacenter: string): Promise<void> {
  const print = (shown: object, text: string) =>
    terminal.output.write(flags.json === true ? jsonLine(cluster, shown) : `${text}\n`)
  if (flags.abort === true) {
    const shown = await askAdmin(cluster, 'handover-abort', { datacenter }, flags.timeout, 'stands')
    const state = (await isRunning(cluster, datacenter, flags)) ? 'and accepts writes' : 'but its hosts are down: start them'
    return print(shown, `datacenter ${datacenter} stays in the cluster, ${state}`)
  }
  const request = { datacenter, ...(flags.acceptLoss === true && { accept_loss: true }) }
  const remove = (cursor?: string): Promise<DatacenterRemoved> =>
    askAdmin(cluster, 'remove-datacenter', { ...request, ...(cursor !== undefined && { cursor }) }, flags.timeout, 'removed')
  const first = await remove().catch(async (error: unknown) => {
    const isRefused = error instanceof StoreError && error.code === 'bad_request'
    if (!isRefused || flags.acceptLoss === true || !(await isRunning(cluster, datacenter, flags))) throw error
    await interruptible(terminal, signal => retire(terminal, flags, cluster, datacenter, signal))
    return remove()
  })
  const { removed, warning } = first
  const advice = 'Make sure that its hosts are shut down, because hosts that are only unreachable continue to accept writes'
  if (warning !== undefined) await terminal.errors.write(`warning: ${warning}. ${advice}\n`)
  const endMs = terminal.clock.now() + flags.within * 1_000
  let shown = first
  while (shown.cursor !== undefined && terminal.clock.now() < endMs) {
    await pause(terminal.clock, pollMs)
    shown = { ...(await remove(shown.cursor)), removed, ...(warning !== undefined && { warning }) }
  }
  const hosts = shown.removed.length === 0 ? '' : `, with ${shown.removed.join(', ')}`
  const heir = shown.heir === undefined ? '' : `; ${shown.heir} has taken over its consistent buckets`
  await print(shown, `datacenter ${datacenter} was removed from the cluster${hosts}${heir}`)
  if (shown.waits_for !== undefined) {
    const problem = `the consistent buckets of ${datacenter} are unavailable until another datacenter takes them over`
    const remedy = `wait for ${shown.waits_for.join(', ')}, then run this command again`
    throw new CommandFailure(`${problem}: ${remedy}. To skip the wait and risk losing writes, add --accept-loss`)
  }
  if (shown.heir !== undefined) await repairAfterLoss(terminal, cluster, true)
}

/** Drives the handover, then waits until the operator has stopped the hosts. */
async function retire(
  terminal: Terminal,
  flags: Flags,
  cluster: Cluster,
  datacenter: string,
  signal: AbortSignal
): Promise<void> {
  const { clock } = terminal
  const endMs = clock.now() + flags.within * 1_000
  let shown: HandoverShown = await askAdmin(cluster, 'handover', { datacenter }, flags.timeout, 'stands')
  let lastText = ''
  while (await isRunning(cluster, datacenter, flags)) {
    const { cursor, waits_for: waitsFor } = shown
    const text =
      cursor === null
        ? `${datacenter} has handed over all its data: stop its hosts now to complete the removal`
        : `${datacenter} no longer accepts writes; keep it running. Waiting for ${waitsFor.join(', ')}`
    if (text !== lastText) await (flags.json === true ? terminal.errors : terminal.output).write(`${text}\n`)
    lastText = text
    if (signal.aborted || clock.now() >= endMs)
      throw new CommandFailure(
        `${datacenter} has not been removed yet, and does not accept writes: run this command again, or cancel the removal with --abort`
      )
    await pause(clock, pollMs)
    if (cursor !== null) shown = await askAdmin(cluster, 'handover', { datacenter, cursor }, flags.timeout, 'stands')
  }
  // Another operator may have cancelled the handover meanwhile. The datacenter is down, so this cannot begin a new one.
  await askAdmin(cluster, 'handover', { datacenter }, flags.timeout, 'stands')
}

async function isRunning(cluster: Cluster, datacenter: string, { timeout }: Flags): Promise<boolean> {
  const { hosts } = await describeCluster(cluster, timeout)
  return hosts.some(({ dc, state }) => dc === datacenter && state !== 'down')
}
