import type { Command } from 'commander'
import type { ChangeOrder } from '../actors/membership/gossip-protocol.ts'
import type { ChangeShown } from '../ops/admin.ts'
import { zoneCostOf } from '../ops/cluster/host-remedies.ts'
import { pause } from '../runtime/time/clock.ts'
import type { Cluster } from './connection/cluster.ts'
import { describeCluster, askAdmin } from './connection/cluster-shapes.ts'
import { removeDatacenter } from './datacenter-removal.ts'
import { interruptible } from './interruption.ts'
import { repairAfterLoss } from './job-repairs.ts'
import { refuseUnused, withCluster, type AdminFlags, type WaitFlags, addAdminOptions, addWaitOptions } from './options.ts'
import { CommandFailure, type Terminal, UsageError } from './terminal.ts'
import { ignoreRoomHelp, stageChange } from './text/plan-text.ts'
import { jsonLine } from './text/silent-host.ts'

export interface Flags extends AdminFlags, WaitFlags {
  readonly abort?: boolean
  readonly now?: boolean
  readonly acceptLoss?: boolean
  readonly ignoreRoom?: boolean
  readonly datacenter?: string
}

/** A command that changes a host's place on the ring. */
export interface HostChange {
  /** The admin request. */
  readonly request: 'leave' | 'remove'
  readonly description: string
  readonly abort: string
  /** State of the host when the change is complete. */
  readonly done: 'left' | 'removed'
  /** Help text of `--now`. Without that flag the change is only staged. */
  readonly now?: string
  /** Help text of `--datacenter`, which names a whole datacenter instead of a host. */
  readonly datacenter?: string
  /** Help text of `--accept-loss`. */
  readonly acceptLoss?: string
  /** Carries the command out if it names more than one host. */
  readonly several?: (terminal: Terminal, flags: Flags, cluster: Cluster, hosts: readonly string[]) => Promise<void>
}

const pollMs = 500
const withinSecondsDefault = 3_600

/** With `--wait`, exits with status 1 if the change did not complete. */
export function defineChange(command: Command, terminal: Terminal, change: HostChange): void {
  command.description(change.description)
  if (change.several === undefined) command.argument('[HOST]', 'name of the host')
  else command.argument('<HOST...>', 'names of the hosts')
  if (change.datacenter !== undefined) command.option('--datacenter <NAME>', change.datacenter)
  command.option('--abort', change.abort)
  if (change.now !== undefined) command.option('--now', change.now)
  if (change.acceptLoss !== undefined) command.option('--accept-loss', change.acceptLoss)
  command.option('--ignore-room', ignoreRoomHelp)
  addWaitOptions(command, 'wait until the change is complete, and report what it is waiting for', withinSecondsDefault)
  addAdminOptions(command).action((named: string | string[] | undefined, flags: Flags) => {
    const { datacenter } = flags
    if (datacenter !== undefined && (named !== undefined || flags.wait === true))
      throw new UsageError(
        '--datacenter cannot be used with HOST or --wait: it removes all hosts of the datacenter, and always waits'
      )
    if (named === undefined && datacenter === undefined)
      throw new UsageError('no host was specified: give its name, or --datacenter NAME')
    if (flags.wait !== true && datacenter === undefined) refuseUnused(command, ['--within'], 'without --wait')
    if (flags.abort === true) refuseUnused(command, ['--wait'], 'with --abort')
    if (flags.acceptLoss === true) refuseUnused(command, ['--abort'], 'with --accept-loss')
    if (flags.abort === true) refuseUnused(command, ['--ignore-room'], 'with --abort')
    if (datacenter !== undefined) refuseUnused(command, ['--ignore-room'], 'with --datacenter')
    const hosts = [named ?? []].flat()
    const [host = ''] = hosts
    return withCluster(terminal, flags, async cluster => {
      if (datacenter !== undefined) return removeDatacenter(terminal, flags, cluster, datacenter)
      const isStaged = change.now !== undefined && flags.now !== true
      if (isStaged) {
        if (flags.wait === true || flags.abort === true)
          throw new UsageError('--wait and --abort need --now: for a staged change use carillon commit --wait or carillon abort')
        refuseUnused(command, ['--ignore-room'], 'without --now (pass it to carillon commit instead)')
      }
      if (flags.abort !== true && flags.json !== true) await warnOfZones(terminal, flags, cluster, hosts)
      if (change.several !== undefined && hosts.length > 1) return change.several(terminal, flags, cluster, hosts)
      if (isStaged) return stageChange(terminal, flags, cluster, { change: 'leave', host })
      const ask = (order: ChangeOrder) => requestChange(cluster, change, host, order, flags)
      let shown = await ask(flags.abort === true ? 'give-up' : 'begin')
      if (shown.warning !== undefined && flags.json !== true) await terminal.output.write(`warning: ${shown.warning}\n`)
      if (flags.abort === true && shown.stands === change.done)
        await terminal.errors.write('warning: the change has already taken effect, and is not undone\n')
      const mayLose = flags.acceptLoss === true || shown.warning !== undefined
      if (mayLose && flags.wait !== true) await repairAfterLoss(terminal, cluster, false)
      if (flags.wait !== true) return print(terminal, flags, cluster, shown)
      const endMs = terminal.clock.now() + flags.within * 1_000
      let lastText = ''
      const isInterrupted = await interruptible(terminal, async signal => {
        while (isInProgress(shown) && !signal.aborted && terminal.clock.now() < endMs) {
          const text = textOf(shown)
          if (flags.json !== true && text !== lastText) await terminal.output.write(`${text}\n`)
          lastText = text
          await pause(terminal.clock, pollMs)
          shown = await ask('tell')
        }
        return signal.aborted
      })
      await print(terminal, flags, cluster, shown)
      if (mayLose) await repairAfterLoss(terminal, cluster, shown.stands === change.done)
      if (isInterrupted) throw new CommandFailure('interrupted, but the change continues on the hosts: use --abort to cancel it')
      if (isInProgress(shown))
        throw new CommandFailure(`not complete after ${flags.within} seconds, but the change continues on the hosts`)
      if (shown.stands !== change.done)
        throw new CommandFailure(`${host} is still in the cluster: see the hosts' logs for the reason`)
    })
  })
}

/** The hosts accept a change whatever it does to the zones. */
async function warnOfZones({ output }: Terminal, { timeout }: Flags, cluster: Cluster, hosts: readonly string[]): Promise<void> {
  const cost = zoneCostOf(await describeCluster(cluster, timeout), hosts)
  if (cost !== undefined) await output.write(`warning: this ${cost}\n`)
}

/** A host that has left no longer answers. So if a poll fails, the list of members decides: a missing host has left. */
async function requestChange(
  cluster: Cluster,
  { request, done }: HostChange,
  host: string,
  order: ChangeOrder,
  { timeout: timeoutMs, acceptLoss, ignoreRoom }: Flags
): Promise<ChangeShown> {
  try {
    return await askAdmin(
      cluster,
      request,
      { host, order, ...(acceptLoss === true && { accept_loss: true }), ...(ignoreRoom === true && { ignore_room: true }) },
      timeoutMs,
      'stands'
    )
  } catch (error) {
    if (order !== 'tell' || request !== 'leave') throw error
    const { hosts } = await describeCluster(cluster, timeoutMs)
    const row = hosts.find(({ name }) => name === host)
    if (row === undefined) return { host, stands: done, waits_for: [] }
    return { host, stands: 'leaving', waits_for: [`an answer from ${host}, which is ${row.state}`] }
  }
}

function isInProgress({ stands }: ChangeShown): boolean {
  return stands === 'leaving' || stands === 'drained' || stands === 'removing'
}

function print({ output }: Terminal, { json }: Flags, cluster: Cluster, shown: ChangeShown): Promise<void> {
  return output.write(json === true ? jsonLine(cluster, shown) : `${textOf(shown)}\n`)
}

const sentences: Readonly<Record<string, string>> = Object.freeze({
  up: 'stays',
  joining: 'joins',
  leaving: 'leaves',
  drained: 'no longer owns any partitions, and is handing over its hints',
  left: 'has left the cluster',
  removing: 'is being removed',
  removed: 'was removed from the cluster'
})

function textOf({ host, stands, waits_for }: ChangeShown): string {
  return `${host} ${sentences[stands] ?? stands}${waits_for.length === 0 ? '' : `; waiting: ${waits_for.join(', ')}`}`
}
