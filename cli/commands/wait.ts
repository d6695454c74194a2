import type { Command } from 'commander'
import type { WorkItem } from '../../actors/repair/work/work-protocol.ts'
import { isTemporaryError } from '../../api/requests/errors.ts'
import { counted, listed, printable } from '../../api/wording.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { BucketNeeds, CheckupShown } from '../../ops/cluster/checkup.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { rowOf } from '../../ops/findings/health-table.ts'
import { lastCompleteRunOf } from '../../ops/repair/repair-piece.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin, describeHealth } from '../connection/cluster-shapes.ts'
import { interruptible } from '../interruption.ts'
import { addAdminOptions, type AdminFlags, wholeOption, withCluster } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'

const pollMs = 1_000
const withinSecondsDefault = 600

export const notes = `
It is safe to stop a host once all hosts are up and responding, no host is joining or leaving, all replicas have been compared
since the last such change, and all hints (writes held for another host) have been delivered. This takes about half a minute. The
command changes nothing. With several datacenters, point --servers at hosts in the datacenter that you are restarting.

The exit status is 0 if it is safe to stop a host. It is 1 if the wait times out, or if the cluster cannot tolerate stopping any
host. Standard error lists the buckets that cannot tolerate it, and any problems that stopping a host would not make worse, such
as a wrong clock or a new host that is blocked from joining. Spare hosts are ignored. --json prints {safe, waits_for}.`

export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Wait until one host can be stopped without making keys unavailable. During a rolling restart, run this before you stop each host.'
    )
    .addOption(wholeOption('--within <SECONDS>', 'maximum time to wait, in seconds', 1, 604_800).default(withinSecondsDefault))
  addAdminOptions(command).action(async (flags: AdminFlags & { readonly within: number }) => {
    const { clock, errors, output } = terminal
    const endMs = clock.now() + flags.within * 1_000
    const check = new StopCheck(clock, flags.timeout)
    // Connects each time, because the named hosts may still be starting.
    const look = () => withCluster(terminal, flags, cluster => check.look(cluster), false).catch(unanswered)
    const {
      waitsFor,
      isFinal,
      warnings = []
    } = await interruptible(terminal, async signal => {
      for (let last = ''; ; await pause(clock, pollMs, signal)) {
        const verdict = await look()
        if (verdict.waitsFor.length === 0 || verdict.isFinal === true || signal.aborted || clock.now() >= endMs) return verdict
        const text = printable(verdict.waitsFor.join('; '))
        if (text !== last) await errors.write(`waiting: ${text}\n`)
        last = text
      }
    })
    const safe = waitsFor.length === 0
    for (const warning of warnings) await errors.write(`${printable(warning)}\n`)
    if (flags.json === true) await output.write(`${JSON.stringify({ safe, waits_for: waitsFor })}\n`)
    else if (safe) await output.write('all replicas are up to date, so it is safe to stop one host\n')
    if (!safe) throw new CommandFailure(`it is not ${isFinal === true ? '' : 'yet '}safe to stop a host: ${waitsFor.join('; ')}`)
  })
}

interface Verdict {
  /** Why no host may stop now; empty if one may. */
  readonly waitsFor: readonly string[]
  /** Whether waiting cannot help. */
  readonly isFinal?: true
  readonly warnings?: readonly string[]
}

function unanswered(error: unknown): Verdict {
  if (isTemporaryError(error)) return { waitsFor: [error.message] }
  throw error
}

/** The time since all hosts have been well. */
interface Calm {
  /** Changes if a host restarts or is suspected between two looks. */
  readonly members: string
  readonly sinceMs: number
  /** The exchanges that have not completed since then, each with the number of runs at which it has. */
  readonly runsWanted: Map<string, number>
}

/** Follows the repair that hosts do on their own. Starting one would make them scan all records. */
class StopCheck {
  readonly #clock: Clock
  readonly #timeoutMs: number
  #calm: Calm | undefined

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  async look(cluster: Cluster): Promise<Verdict> {
    const [about, work] = await Promise.all([
      describeHealth(cluster, this.#timeoutMs),
      askAdmin(cluster, 'work', {}, this.#timeoutMs, 'hosts')
    ])
    const troubles = troublesOf(about, work)
    if (troubles.length > 0) {
      this.#calm = undefined
      return { waitsFor: troubles }
    }
    const { runsWanted, sinceMs } = this.#follow(about, work)
    if (runsWanted.size > 0) return { waitsFor: [`${counted(runsWanted.size, 'pair')} of hosts must compare their replicas`] }
    const checkup = await askAdmin(cluster, 'checkup', {}, this.#timeoutMs, 'hosts')
    return verdictOf(checkup, about, this.#clock.now() - sinceMs)
  }

  #follow({ epoch, hosts }: ClusterShown, work: WorkShown): Calm {
    const members = JSON.stringify([epoch, ...hosts.map(({ uid, incarnation }) => `${uid} ${incarnation}`).sort()])
    const exchanges = work.hosts.flatMap(({ host, items }) =>
      items.filter(({ kind }) => kind === 'exchange').map(item => [`${host} ${item.job}`, item] as const)
    )
    if (this.#calm?.members !== members) {
      // A run that has already begun may miss writes, so the one after it counts.
      const wanted = exchanges.map(([name, { runs, state }]) => [name, runs + (state === 'running' ? 2 : 1)] as const)
      this.#calm = { members, sinceMs: this.#clock.now(), runsWanted: new Map(wanted) }
    }
    const { runsWanted } = this.#calm
    const present = new Map<string, WorkItem>(exchanges)
    for (const [name, wanted] of runsWanted) {
      const item = present.get(name)
      if (item === undefined || lastCompleteRunOf(item) >= wanted) runsWanted.delete(name)
    }
    return this.#calm
  }
}

function troublesOf({ health, hosts, plan }: ClusterShown, work: WorkShown): string[] {
  const reasons = health.reasons.filter(reason => rowOf(reason).holdsStop)
  if (reasons.length > 0) return reasons.map(({ detail }) => detail)
  if (plan !== null && plan.state === 'under way') return ['a plan is in progress']
  const owners = new Set(hosts.filter(({ state }) => state === 'up').map(({ name }) => name))
  return work.hosts.flatMap(({ host, reached, items }) => {
    if (!owners.has(host)) return []
    if (!reached) return [`${host} does not answer`]
    const missed = items.filter(({ kind, ready, subject }) => kind === 'handoff' && !ready && owners.has(subject))
    return missed.length === 0 ? [] : [`${host} cannot reach ${listed(missed.map(({ subject }) => subject))}`]
  })
}

/** @param calmMs hints that are younger than this are the usual ones for a slow replica */
function verdictOf({ hosts, defaults, buckets }: CheckupShown, about: ClusterShown, calmMs: number): Verdict {
  const owners = hosts.filter(({ host }) => about.hosts.some(({ name, state }) => name === host && state === 'up'))
  const shortageOf = ({ n, r, w }: BucketNeeds): string | undefined => {
    const copies = Math.min(n, owners.length)
    const needed = Math.min(copies, Math.max(r || quorumOf(copies), w || quorumOf(copies)))
    return needed < copies ? undefined : `requests need ${needed} of the ${counted(copies, 'replica')} of a key`
  }
  const shortage = shortageOf(defaults)
  if (shortage !== undefined) return { waitsFor: [shortage], isFinal: true }
  const waitsFor = [
    ...owners.filter(({ reached }) => !reached).map(({ host }) => `${host} does not answer`),
    ...owners.flatMap(({ host, hints }) =>
      hints
        .filter(({ pending, oldest_ms: oldestMs }) => pending > 0 && (oldestMs === null || oldestMs > calmMs))
        .map(({ target, pending }) => `${host} is holding ${counted(pending, 'write')} for ${target}`)
    ),
    ...buckets
      .filter(({ resizing }) => resizing !== undefined)
      .map(({ bucket }) => `bucket ${bucket} is changing its replication factor (n)`)
  ]
  const warnings = buckets.flatMap(bucket => {
    const text = shortageOf(bucket)
    return text === undefined ? [] : [`bucket ${bucket.bucket} cannot tolerate stopping a host: ${text}`]
  })
  // These do not make a stop more dangerous, but an operator should know of them.
  const problems = about.health.reasons.filter(reason => rowOf(reason).severity === 'problem')
  return { waitsFor, warnings: [...problems.map(({ detail }) => detail), ...warnings] }
}
