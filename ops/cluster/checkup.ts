import type { HintsListed, CoordinatorMessage } from '../../actors/coordinator/coordinator-protocol.ts'
import type { HostMessage, HostReply } from '../../actors/membership/host-protocol.ts'
import type { RingKeeperMessage, RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import type { WorkItem, WorkReply } from '../../actors/repair/work/work-protocol.ts'
import { type HostView, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import { addressOf, type Message, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { DeletionHold } from '../../model/deletes/hold.ts'
import { hexWord } from '../../model/hex-word.ts'
import type { HistoryShown } from '../../model/history/figure-history.ts'
import type { HistoryFigure } from '../../model/history/host-totals.ts'
import { limits } from '../../model/limits.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import type { ExpiringUser } from '../users/users.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { askVnode } from '../backup/backup.ts'
import { type BucketShown, bucketShown, type ResizeShown } from '../buckets/buckets.ts'
import { type BusyClient, busiestOfHosts } from '../busiest/busiest.ts'
import { answered } from '../host-questions.ts'
import { deletionHoldsOf } from './deletion-holds.ts'
import { handoverEntry } from '../../actors/ring/bucket-table.ts'

/** What one host reports about itself, for `carillon doctor`. */
export interface HostCheckup {
  readonly host: string
  /** Whether the host answered any question. */
  readonly reached: boolean
  /** Facts about the machine; null if the host did not report them. Hosts of earlier releases never do. */
  readonly machine: MachineFacts | null
  /** Hosts that are up according to others, but that this host cannot reach. */
  readonly unreachable: readonly string[]
  /** Actors that restarted since their thread started, the most restarted first. */
  readonly restarted: readonly RestartedActor[]
  /** Writes that the host keeps for hosts that were down. */
  readonly hints: readonly PendingHints[]
  /** Number of requests in the last hour refused because a client or bucket exceeded a limit; null if not reported. */
  readonly limited: number | null
  /** Number of requests refused for overload in the last minute. Absent below `overloadedMin`, and up to release 0.9.0. */
  readonly overloaded?: number
  /** For each reachable host whose exchange this one leads. Releases up to 0.4.0 leave it out. */
  readonly uncompared?: readonly Uncompared[]
  /** Why the autoscaler is stuck; only set at its host, and only while it is. */
  readonly autoscaler_stuck?: string
  /** Absent until the host has run for `enteredMinutes`. Releases up to 0.7.0 leave it out. */
  readonly entered?: EnteredLoad
  /** Utilization of the thread behind `http.port` in the last `httpSeconds`. Absent before that, and up to release 0.9.0. */
  readonly http_utilization?: number
}

/** The requests that plain NATS and HTTP clients send to a host. */
export interface EnteredLoad {
  /** The median of the last `enteredMinutes`, so that neither a burst nor a pause counts. */
  readonly per_second: number
  /** Number of the host's data threads. */
  readonly threads: number
}

export const enteredMinutes = 5
/** Fewer refusals in a minute may come from a short stall. */
const overloadedMin = 100
export const httpSeconds = 30

/** The partition that has gone uncompared with a peer for the longest time. */
export interface Uncompared {
  readonly peer: string
  readonly partition: number
  readonly ms: number
}

export interface RestartedActor {
  readonly name: string
  readonly thread: string
  readonly restarts: number
  readonly last_crash: ActorDescription['last_crash']
}

export interface PendingHints {
  /** Name of the host that the hints are for; if that host is no longer a member, its uid as 8 hex digits. */
  readonly target: string
  readonly pending: number
  /** Age of the oldest hint in a sample; null if the sample could not be read. */
  readonly oldest_ms: number | null
}

/** The number of replicas of a bucket's keys, and how many must answer; 0 means a quorum. */
export interface BucketNeeds {
  readonly n: number
  readonly r: number
  readonly w: number
}

export interface CheckupShown {
  readonly hosts: readonly HostCheckup[]
  /** The values for buckets without properties of their own. */
  readonly defaults: BucketNeeds
  readonly buckets: readonly (BucketNeeds & { readonly bucket: string; readonly resizing?: ResizeShown })[]
  /** What holds up purges and expiry. Hosts of 0.6.0 and earlier leave it out. */
  readonly holds?: readonly DeletionHold[]
  /** The earliest first. Missing if the users could not be read, and from hosts of 0.8.0 and earlier. */
  readonly expiring_users?: readonly ExpiringUser[] | undefined
  /** Only while a host is overloaded. */
  readonly heaviest_client?: HeaviestClient | undefined
}

/** The client with the most load in the last minute. Only operators and admins are told who it is. */
export interface HeaviestClient extends Partial<Pick<BusyClient, 'client' | 'addresses'>> {
  /** Share of the load of all hosts, 0 to 1. */
  readonly share: number
}

const restartedMax = 16
/** How many partitions, and how many hints in each, are sampled to estimate the age of the hints for one host. */
const sampledPartitionsMax = 4
const sampledHintsMax = 16

/**
 * Asks all hosts of this datacenter in parallel, so that a silent host does not hold up the others.
 * @param known what the ring keeper of the asked host knows
 * @param wallMs the current time
 */
export async function checkupOf(
  core: StoreCore,
  known: RingKeeperReply,
  timeoutMs: number,
  wallMs: number
): Promise<CheckupShown> {
  const { view, table, defaults } = known
  const needsOf = ({ n, r, w, resizing }: BucketShown) => ({ n, r, w, ...(resizing && { resizing }) })
  const [hosts, holds] = await Promise.all([
    // Hosts that seem down are asked as well, since this host may be wrong.
    Promise.all(view.hosts.map(host => checkupOfHost(core, view, host, timeoutMs, wallMs))),
    deletionHoldsOf(core, view, timeoutMs)
  ])
  return {
    hosts,
    holds,
    ...(hosts.some(({ overloaded }) => overloaded !== undefined) && (await heaviestOf(core, view, hosts, timeoutMs))),
    defaults: needsOf(defaults),
    buckets: Object.keys(table)
      .filter(bucket => bucket !== handoverEntry)
      .filter(bucket => table[bucket]?.removal === undefined || table[bucket].resize !== undefined)
      .sort()
      .map(bucket => ({ bucket, ...needsOf(bucketShown(known, bucket)) }))
  }
}

/** All hosts count, since a host can be overloaded as a replica by the clients of another. */
async function heaviestOf(
  core: StoreCore,
  view: RingView,
  checkups: readonly HostCheckup[],
  timeoutMs: number
): Promise<Pick<CheckupShown, 'heaviest_client'>> {
  const reached = view.hosts.filter((_, at) => checkups[at]!.reached)
  const [heaviest] = (await busiestOfHosts(core, reached, timeoutMs)).clients
  if (heaviest === undefined || heaviest.minute.share === 0) return {}
  return { heaviest_client: { client: heaviest.client, addresses: heaviest.addresses, share: heaviest.minute.share } }
}

async function checkupOfHost(
  core: StoreCore,
  view: RingView,
  host: HostView,
  timeoutMs: number,
  wallMs: number
): Promise<HostCheckup> {
  const { name } = host
  const ask = <R extends Message>(thread: string, actor: string, question: Message): Promise<R | undefined> =>
    answered(core.ask<R>(refTo(addressOf(threadAddressOf(name, thread), actor)), question, timeoutMs))
  const askMain = (question: WithoutReplyTo<HostMessage>) => ask<HostReply>('main', 'host', question)
  const describe: WithoutReplyTo<RingKeeperMessage> = { kind: 'describe-cluster' }
  const [machine, tree, ring, hints, history, work] = await Promise.all([
    askMain({ kind: 'describe-machine' }),
    askMain({ kind: 'describe-host' }),
    ask<RingKeeperReply>('system', 'ring-keeper', describe),
    hintsOf(core, view, host, timeoutMs, wallMs),
    askMain({ kind: 'read-history', samplesMax: limits.historySamplesMax, isLive: false }),
    ask<WorkReply>('system', 'work-keeper', { kind: 'describe-work' })
  ])
  const [stuck] = tree?.kind === 'host-description' ? stuckIn(tree.tree) : []
  return {
    host: name,
    reached: [machine, tree, ring].some(reply => reply !== undefined),
    machine: machine?.kind === 'host-machine' ? machine.machine : null,
    unreachable: ring?.kind === 'cluster' ? unreachableIn(ring.view, name) : [],
    restarted: tree?.kind === 'host-description' ? restartedIn(tree.tree) : [],
    hints,
    limited: history?.kind === 'host-history' ? limitedIn(history) : null,
    ...(history?.kind === 'host-history' && overloadedIn(history)),
    uncompared: work?.kind === 'work' ? work.items.flatMap(uncomparedIn) : [],
    ...(stuck !== undefined && { autoscaler_stuck: stuck }),
    ...(history?.kind === 'host-history' && { ...enteredIn(history, host.threads), ...httpLoadIn(history) })
  }
}

export function enteredIn({ figures, interval_seconds: seconds }: HistoryShown, threads: number): Pick<HostCheckup, 'entered'> {
  const count = Math.ceil((60 * enteredMinutes) / seconds)
  const rates = (figures as Partial<typeof figures>).entered_per_second?.slice(-count) ?? []
  if (rates.length < count) return {}
  const sorted = rates.map(rate => rate ?? 0).sort((a, b) => a - b)
  return { entered: { per_second: sorted[Math.floor(count / 2)]!, threads } }
}

export function httpLoadIn({ figures, interval_seconds: seconds }: HistoryShown): Pick<HostCheckup, 'http_utilization'> {
  const count = Math.ceil(httpSeconds / seconds)
  const shares = (figures as Partial<typeof figures>).http_utilization?.slice(-count) ?? []
  if (shares.length < count) return {}
  // A busy thread may report late. Its time then counts in the next interval, so only the mean is right.
  return { http_utilization: Math.min(1, shares.reduce<number>((sum, share) => sum + (share ?? 0), 0) / count) }
}

function stuckIn({ kind, summary, children }: ActorDescription): string[] {
  const why = summary?.['stuck']
  return kind === 'autoscaler' && typeof why === 'string' ? [why] : children.flatMap(stuckIn)
}

function uncomparedIn({ subject, ready, comparison }: WorkItem): Uncompared[] {
  if (!ready || comparison === undefined || comparison.oldest_partition === null) return []
  return [{ peer: subject, partition: comparison.oldest_partition, ms: comparison.uncompared_ms }]
}

/** Hosts of earlier releases do not count these refusals. */
function limitedIn({ figures, seconds }: HistoryShown): number | null {
  const rates = figures.limited_per_second as HistoryShown['figures'][HistoryFigure] | undefined
  return rates === undefined ? null : Math.round(rates.reduce<number>((sum, rate, at) => sum + (rate ?? 0) * seconds[at]!, 0))
}

export function overloadedIn({ figures, seconds, interval_seconds: interval }: HistoryShown): Pick<HostCheckup, 'overloaded'> {
  const count = Math.ceil(60 / interval)
  const rates = (figures as Partial<typeof figures>).overloaded_per_second?.slice(-count) ?? []
  const lengths = seconds.slice(-count)
  const overloaded = Math.round(rates.reduce<number>((sum, rate, at) => sum + (rate ?? 0) * lengths[at]!, 0))
  return overloaded < overloadedMin ? {} : { overloaded }
}

function unreachableIn({ hosts }: RingView, self: string): string[] {
  return hosts.filter(host => host.name !== self && isReachable(host) && !host.isDirect).map(({ name }) => name)
}

function restartedIn(tree: ActorDescription): RestartedActor[] {
  const found: RestartedActor[] = []
  const search = ({ name, thread, restarts, last_crash, children }: ActorDescription): void => {
    if (restarts > 0) found.push({ name, thread, restarts, last_crash })
    children.forEach(search)
  }
  search(tree)
  return found.sort((one, other) => other.restarts - one.restarts).slice(0, restartedMax)
}

async function hintsOf(
  core: StoreCore,
  view: RingView,
  host: HostView,
  timeoutMs: number,
  wallMs: number
): Promise<PendingHints[]> {
  const question: WithoutReplyTo<Extract<CoordinatorMessage, { kind: 'list-hints' }>> = { kind: 'list-hints' }
  const lists = await Promise.all(
    Array.from({ length: host.threads }, (_, thread) => {
      const to = refTo(addressOf(threadAddressOf(host.name, `data-${thread}`), 'coordinator'))
      return answered(core.ask<HintsListed>(to, question, timeoutMs))
    })
  )
  const byTarget = new Map<number, { pending: number; partitions: number[] }>()
  for (const { partition, target, pending } of lists.flatMap(list => (list?.kind === 'hints-listed' ? list.hints : []))) {
    const sum = byTarget.get(target) ?? { pending: 0, partitions: [] }
    sum.pending += pending
    sum.partitions.push(partition)
    byTarget.set(target, sum)
  }
  return Promise.all(
    [...byTarget].map(async ([target, { pending, partitions }]) => ({
      target: view.hosts.find(({ uid }) => uid === target)?.name ?? hexWord(target),
      pending,
      oldest_ms: await oldestHintAgeOf(core, host, target, partitions.slice(0, sampledPartitionsMax), timeoutMs, wallMs)
    }))
  )
}

async function oldestHintAgeOf(
  core: StoreCore,
  host: HostView,
  target: number,
  partitions: readonly number[],
  timeoutMs: number,
  wallMs: number
): Promise<number | null> {
  const question = { kind: 'hints-page', target, after: undefined, pairsMax: sampledHintsMax } as const
  const pages = await Promise.all(partitions.map(partition => answered(askVnode(core, host, partition, question, timeoutMs))))
  const written = pages
    .flatMap(page => (page?.kind === 'hints' ? page.pairs : []))
    .flatMap(({ siblings }) => decodeSiblings(siblings).versions.map(({ modifiedMs }) => modifiedMs))
  return written.length === 0 ? null : Math.max(0, wallMs - Math.min(...written))
}
