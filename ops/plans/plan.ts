import type { GossipMessage, HealingStatus, PlanOrder, PlanReply, WantedChange } from '../../actors/membership/gossip-protocol.ts'
import type { BucketTable } from '../../actors/ring/bucket-table.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { refTo, addressOf, threadAddressOf } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { lossWarningOf } from '../../model/moves/lost-hosts.ts'
import type { Member } from '../../model/membership/membership.ts'
import { planIn, type Progress, progressOf, turnsLeft, turnsOf } from '../../model/moves/plan.ts'
import { type Gain, type Preview, previewOf } from '../../model/moves/plan-preview.ts'
import { type DiskOutlook, fits, outlookOf } from '../../model/moves/room.ts'
import { usedShareOf } from '../../model/load/high-water.ts'
import type { StagedChange } from '../../model/moves/staged-plan.ts'
import { matesOf } from '../../model/ring/mates.ts'
import { isWholeNumber } from '../../model/value-checks.ts'
import { durationMsOf } from '../age-text.ts'
import { type PartitionSize, sizesOf } from '../buckets/partition-sizes.ts'
import { type MatesShown, matesShown } from '../cluster/mates-text.ts'
import { badRequest, errorOf, StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { checkMembers, type Members } from '../../api/request-members.ts'
import { leavesOf, othersStaged, whyNotLeaves } from './leaves.ts'
import { type HostTransfer, transfersOf } from './moves.ts'

/** One change of a plan, with host names. */
export interface ChangeStaged {
  readonly change: StagedChange['kind']
  readonly host: string
  /** For `replace`: the host to be replaced, and whether it was down and is considered dead. */
  readonly replaces?: string
  readonly is_dead?: boolean
  readonly weight?: number
  readonly stands: Progress
}

/** A plan as `/api/v1/cluster` shows it. */
export interface PlanBrief {
  readonly id: number
  /** The host that holds the plan. */
  readonly keeper: string
  /** What staged or submitted the plan. */
  readonly by: 'operator' | 'autoscaler' | 'healing'
  readonly state: 'staged' | 'under way' | 'paused'
  /** Limit for each host in bytes per second; 0: no limit. */
  readonly throttle: number
  readonly changes: readonly ChangeStaged[]
  /** What the current change waits for, as sentences; empty if nothing. */
  readonly waits_for: readonly string[]
  /** What the replacement of dead hosts may lose; absent if other hosts have every write that a quorum has acknowledged. */
  readonly warning?: string
}

/** What the cluster does by itself about a host that is down. */
export interface HealingShown {
  readonly state: HealingStatus['stands']
  /** null if healing is postponed while no host is down. */
  readonly host: string | null
  /** Time until the cluster acts; null if it will not. */
  readonly seconds_left: number | null
  readonly seconds_postponed: number
  /** What it will do, or why it will not. */
  readonly detail: string
}

/** `plan` is null if none is staged or running. `healing` is absent if there is nothing to heal, and no postponement. */
export interface Outlook<P extends PlanBrief = PlanBrief> {
  readonly plan: P | null
  readonly healing?: HealingShown
  /** The changes of an operator's plan that was completed or aborted within the last minute. */
  readonly ended?: readonly ChangeStaged[]
}

export interface StepShown {
  readonly change: string
  readonly host: string
  readonly replicas: number
  readonly bytes: number
  readonly seconds: number
  readonly quorum_margin: number
}

/** A host's disk. Shares are of its size, and exceed 1 if the data does not fit at all. */
export interface DiskShown {
  readonly host: string
  readonly bytes: number
  readonly used_before: number
  /** The most that the plan needs: a host deletes what it no longer owns only at the end. */
  readonly used_at_most: number
  readonly used_after: number
  readonly high_water: number
  /** If false for any disk, the commit is refused unless it has `ignore_room`. */
  readonly fits: boolean
}

export interface PlanShown extends PlanBrief {
  /** Estimates for a staged plan. Not set once it runs, and empty while a host runs 0.6.0 or an earlier release. */
  readonly disks?: readonly DiskShown[]
  /** Partition replicas of each host and their share of all, now and after the plan. */
  readonly loads: readonly {
    readonly host: string
    readonly replicas_before: number
    readonly replicas_after: number
    readonly share_before: number
    readonly share_after: number
    /** The hosts with which it shares data. Hosts of 0.5.0 do not report them. */
    readonly mates_before?: MatesShown
    readonly mates_after?: MatesShown
  }[]
  /** Preference list of each partition after the plan. Hosts of an earlier release do not report it. */
  readonly owners_after?: readonly (readonly string[])[]
  /** Remaining steps, in order. Consecutive joins run together. */
  readonly steps: readonly StepShown[]
  /** Changes outside the plan that it has to wait for. The loads and `seconds_expected` include them. Absent if there are none. */
  readonly steps_ahead?: readonly StepShown[]
  readonly replicas_to_move: number
  readonly bytes_to_move: number
  /** Whether every record was counted. If false, the sizes are estimated from samples. */
  readonly bytes_are_exact: boolean
  readonly seconds_expected: number
  /** Transfer rate of one host: the slowest measured, the throttle, or an assumed one if no host has moved enough data yet. */
  readonly bytes_per_second: number
  readonly rate: 'measured' | 'assumed' | 'throttle'
  /** The fewest reachable owners beyond a quorum that any partition has at any time during the plan. Below 0: no quorum. */
  readonly quorum_margin: number
  /** Data that hosts are fetching now. */
  readonly fetching: readonly { readonly host: string; readonly runs: number; readonly pairs: number; readonly bytes: number }[]
}

type PlanState = Extract<PlanReply, { kind: 'plan-told' }>

interface Setting {
  readonly view: RingView
  readonly table: BucketTable
}

/** Used until a host has measured its own rate. */
const bytesPerSecondAssumed = 8 * 1024 * 1024
/** Time that a change takes in addition to moving its data: until all hosts know it, and until all use the new ring. */
const secondsPerChange = 4

/** Staged changes of the ring. Every method may reject with a `StoreError`. */
export class PlanAdmin {
  readonly #core: StoreCore
  readonly #host: string
  readonly #timeoutMs: number
  readonly #setting: () => Promise<Setting>

  /** @param setting the current ring and buckets */
  constructor(core: StoreCore, host: string, timeoutMs: number, setting: () => Promise<Setting>) {
    this.#core = core
    this.#host = host
    this.#timeoutMs = timeoutMs
    this.#setting = setting
  }

  async brief(): Promise<Outlook> {
    const reply = await this.#order({ what: 'tell' })
    return { plan: briefOf(reply), ...healingOf(reply) }
  }

  /** The plan with its computed effect. */
  async shown(): Promise<Outlook<PlanShown>> {
    const reply = await this.#order({ what: 'tell' })
    const ended = reply.ended?.map(change => changeShown(change, reply.members))
    return { plan: await this.#shown(reply), ...healingOf(reply), ...(ended && { ended }) }
  }

  /** @param time as a user sent it, such as `2h` */
  async postpone(time: string): Promise<HealingShown | null> {
    const ms = durationMsOf(time)
    if (!(ms <= limits.healAfterMsMax))
      throw badRequest(`"for" is ${JSON.stringify(time.slice(0, 64))}: expected a time from 0s to 30d, such as 30m or 2h`)
    return healingOf(await this.#order({ what: 'postpone', ms })).healing ?? null
  }

  /** @param given a change as a user sent it @returns the plan including the change, as `shown` */
  async stage(given: Members): Promise<PlanShown | null> {
    return this.#shown(await this.#order({ what: 'stage', change: wantedChangeOf(given) }))
  }

  /** @param hosts as a user sent them @returns the plan including the leaves, as `shown` */
  async leave(hosts: unknown, commits: boolean, ignoresRoom: boolean): Promise<PlanShown | null> {
    const leaves = leavesOf(hosts, commits, ignoresRoom)
    let reply = await this.#order({ what: 'tell' })
    const why = whyNotLeaves(leaves, reply, this.#host)
    if (why !== undefined) throw errorOf(why)
    const staged: string[] = []
    try {
      for (const host of leaves.hosts) {
        reply = await this.#order({ what: 'stage', change: { kind: 'leave', host } })
        staged.push(host)
      }
      if (commits) {
        if (planIn(reply.members)?.plan.changes.length !== staged.length) throw errorOf(othersStaged)
        reply = await this.#order({ what: 'commit', ignoresRoom })
      }
    } catch (error) {
      if (staged.length === 0 || !(error instanceof StoreError)) throw error
      // Since the check, a host has failed, or another operator has changed the plan.
      const detail = `the request failed after staging the departure of ${staged.join(', ')} (see carillon plan): ${error.fault.detail}`
      throw errorOf(fault(error.code, detail, { outcome: 'indeterminate' }))
    }
    return this.#shown(reply)
  }

  /** @param given bytes per second as a user sent them */
  async throttle(given: unknown): Promise<PlanBrief | null> {
    return this.order({ what: 'throttle', bytesPerSecond: throttleOf(given) })
  }

  /** @returns null after an abort */
  async order(order: Exclude<PlanOrder, { what: 'stage' | 'submit' }>): Promise<PlanBrief | null> {
    return briefOf(await this.#order(order))
  }

  async #order(order: PlanOrder): Promise<PlanState> {
    const to = refTo(addressOf(threadAddressOf(this.#host, 'system'), 'gossip-agent'))
    const question: Omit<Extract<GossipMessage, { kind: 'plan' }>, 'replyTo'> = { kind: 'plan', order }
    const reply = await this.#core.ask<PlanReply>(to, question, this.#timeoutMs)
    if (reply.kind !== 'plan-told') throw errorOf(fault('internal', 'a gossip agent sent an unexpected reply'))
    return reply
  }

  async #shown(reply: PlanState): Promise<PlanShown | null> {
    const brief = briefOf(reply)
    const kept = planIn(reply.members)
    if (brief === null || kept === undefined) return null
    const preview = previewOf(kept, reply.members, reply.cluster)
    const { view, table } = await this.#setting()
    const partitions = new Set(preview.steps.flatMap(({ gains }) => gains.map(({ partition }) => partition)))
    const [sizes, transfers] = await Promise.all([
      sizesOf(this.#core, view, table, partitions, this.#timeoutMs),
      transfersOf(this.#core, view.hosts, this.#timeoutMs)
    ])
    const disks = kept.plan.isCommitted ? undefined : outlookOf(turnsLeft(kept, reply.members), reply.members, reply.cluster)
    return {
      ...brief,
      ...figuresOf(reply, preview, sizes, transfers, brief.throttle),
      ...(disks && { disks: disks.map(diskShown) })
    }
  }
}

function healingOf({ healing }: PlanState): Pick<Outlook, 'healing'> {
  if (healing === undefined) return {}
  const { stands, host = null, leftMs, postponedMs, text } = healing
  const left = leftMs === undefined ? null : Math.ceil(leftMs / 1_000)
  return { healing: { state: stands, host, seconds_left: left, seconds_postponed: Math.ceil(postponedMs / 1_000), detail: text } }
}

function briefOf({ members, waitsFor, cluster, replicaCounts = [cluster.replicas] }: PlanState): PlanBrief | null {
  const kept = planIn(members)
  if (kept === undefined) return null
  const { plan, keeper } = kept
  const replacesDead = plan.changes.some(change => change.kind === 'replace' && change.isDead)
  const warning = replacesDead ? lossWarningOf(members, cluster, replicaCounts) : undefined
  return {
    id: plan.id,
    keeper: keeper.name,
    by: plan.by ?? 'operator',
    state: plan.isPaused ? 'paused' : plan.isCommitted ? 'under way' : 'staged',
    throttle: plan.bytesPerSecond,
    changes: turnsOf(kept, members).map(change => changeShown(change, members)),
    waits_for: waitsFor,
    ...(warning !== undefined && { warning })
  }
}

function changeShown(change: StagedChange, members: readonly Member[]): ChangeStaged {
  const nameOf = (uid: number): string => members.find(member => member.uid === uid)?.name ?? ''
  return {
    change: change.kind,
    host: nameOf(change.uid),
    ...(change.kind === 'replace' ? { replaces: nameOf(change.replaced), is_dead: change.isDead } : {}),
    ...(change.kind === 'weight' ? { weight: change.weight } : {}),
    stands: progressOf(change, members)
  }
}

function round(share: number): number {
  return Math.round(share * 10_000) / 10_000
}

function diskShown(outlook: DiskOutlook): DiskShown {
  const { host, disk, peakBytes, netBytes } = outlook
  return {
    host,
    bytes: disk.bytes,
    used_before: round(usedShareOf(disk)),
    used_at_most: round(usedShareOf(disk, peakBytes)),
    used_after: round(usedShareOf(disk, netBytes)),
    high_water: round(1 - disk.keptBytes / disk.bytes),
    fits: fits(outlook)
  }
}

function figuresOf(
  { members }: PlanState,
  { steps, loads, margin, before, after }: Preview,
  sizes: ReadonlyMap<number, PartitionSize>,
  transfers: readonly HostTransfer[],
  throttle: number
): Omit<PlanShown, keyof PlanBrief> {
  const measured = transfers.map(({ bytesPerSecond }) => bytesPerSecond).filter(each => each > 0)
  // The slowest host determines the time.
  const unthrottled = measured.length === 0 ? bytesPerSecondAssumed : Math.min(...measured)
  const isThrottled = throttle > 0 && throttle < unthrottled
  const bytesPerSecond = isThrottled ? throttle : unthrottled
  const bytesOf = (gains: readonly Gain[]) => gains.reduce((sum, { partition }) => sum + (sizes.get(partition)?.bytes ?? 0), 0)
  const shown = steps.map(step => {
    const gaining = new Map<string, Gain[]>()
    for (const gain of step.gains) gaining.set(gain.host, [...(gaining.get(gain.host) ?? []), gain])
    const most = Math.max(0, ...[...gaining.values()].map(bytesOf))
    return {
      change: step.change.kind,
      host: members.find(({ uid }) => uid === step.change.uid)?.name ?? '',
      replicas: step.gains.length,
      bytes: bytesOf(step.gains),
      seconds: Math.ceil(secondsPerChange + most / (step.isPlanned ? bytesPerSecond : unthrottled)),
      quorum_margin: step.margin
    }
  })
  const secondsByTurn: number[] = []
  for (const [at, { turn }] of steps.entries()) secondsByTurn[turn] = Math.max(secondsByTurn[turn] ?? 0, shown[at]!.seconds)
  const planned = shown.filter((_, at) => steps[at]!.isPlanned)
  const ahead = shown.filter(step => !planned.includes(step))
  const total = (ring: typeof before) =>
    Math.max(
      1,
      ring.owners.reduce((sum, own) => sum + own.length, 0)
    )
  const [allBefore, allAfter] = [total(before), total(after)]
  const [matesBefore, matesAfter] = [matesOf(before.owners), matesOf(after.owners)]
  return {
    loads: loads.map(load => ({
      host: load.host,
      replicas_before: load.before,
      replicas_after: load.after,
      share_before: round(load.before / allBefore),
      share_after: round(load.after / allAfter),
      mates_before: matesShown(matesBefore.get(load.host)),
      mates_after: matesShown(matesAfter.get(load.host))
    })),
    owners_after: after.owners,
    steps: planned,
    ...(ahead.length > 0 && { steps_ahead: ahead }),
    replicas_to_move: planned.reduce((sum, { replicas }) => sum + replicas, 0),
    bytes_to_move: planned.reduce((sum, { bytes }) => sum + bytes, 0),
    bytes_are_exact: [...sizes.values()].every(({ isExact }) => isExact),
    seconds_expected: secondsByTurn.reduce((sum, seconds) => sum + seconds, 0),
    bytes_per_second: bytesPerSecond,
    rate: isThrottled ? 'throttle' : measured.length === 0 ? 'assumed' : 'measured',
    quorum_margin: margin,
    fetching: transfers.filter(({ runs }) => runs > 0).map(({ host, runs, pairs, bytes }) => ({ host, runs, pairs, bytes }))
  }
}

/** A change as a user sent it: `{"change","host","replaces"?,"weight"?}`. @throws {StoreError} names the invalid member */
function wantedChangeOf(input: Members): WantedChange {
  const { change, host, replaces, weight } = input
  checkMembers(input, ['change', 'host', ...(change === 'replace' ? ['replaces'] : change === 'weight' ? ['weight'] : [])])
  const name = nameOf('host', host)
  switch (change) {
    case 'join':
    case 'leave':
      return { kind: change, host: name }
    case 'replace':
      return { kind: 'replace', host: name, replaced: nameOf('replaces', replaces) }
    case 'weight':
      if (typeof weight !== 'number' || !Number.isFinite(weight))
        throw badRequest(
          `weight is ${JSON.stringify(weight)?.slice(0, 80)}: expected a number from ${limits.weightMin} to ${limits.weightMax}`
        )
      return { kind: 'weight', host: name, weight }
    default:
      throw badRequest(`change is ${JSON.stringify(change)?.slice(0, 80)}: expected join, leave, replace or weight`)
  }
}

function nameOf(field: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value
  throw badRequest(`${field} is ${JSON.stringify(value)?.slice(0, 80)}: expected the name of a host`)
}

function throttleOf(input: unknown): number {
  if (isWholeNumber(input, 0, Number.POSITIVE_INFINITY)) return input
  throw badRequest(
    `bytes_per_second is ${JSON.stringify(input)?.slice(0, 80)}: expected a whole number of bytes per second for each host, or 0 for no limit`
  )
}
