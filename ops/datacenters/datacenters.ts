import { type DatacenterReply, gossipAgentOf, type PlanReply } from '../../actors/membership/gossip-protocol.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { handoverEntry } from '../../actors/ring/bucket-table.ts'
import { firstDatacenterOf, handoverIn } from '../../actors/ring/handover.ts'
import { hostNamed, hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { badRequest, errorOf } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { fault } from '../../model/fault.ts'
import { lockBucket } from '../../model/key.ts'
import { planIn } from '../../model/moves/plan.ts'
import { wireOfAll, wireOfHandovers } from '../../model/wire-version.ts'
import { cursorOf, gatheringStep, type HandoverProgress, handoverStep, obstaclesToBegin, progressOf } from './handover-step.ts'
import { surveyRoots } from './root-survey.ts'

/** A datacenter that was removed from the cluster. */
export interface DatacenterRemoved {
  readonly datacenter: string
  /** Names of its hosts. */
  readonly removed: readonly string[]
  /** The datacenter that now decides its consistent buckets and locks; absent if it decided none. */
  readonly heir?: string
  /** Set unless the datacenter had handed everything over. */
  readonly warning?: string
  /** Set while its consistent buckets have no heir. Repeat the request: at once if there is a `cursor`, and otherwise later. */
  readonly waits_for?: readonly string[]
  readonly cursor?: string
}

export interface HandoverShown {
  readonly datacenter: string
  readonly stands: 'open' | 'handing over' | 'handed over'
  readonly waits_for: readonly string[]
  /** For the next request; null unless the datacenter is handing over. */
  readonly cursor: string | null
}

export interface DatacentersCompared {
  /** Empty once the comparison is complete. */
  readonly waits_for: readonly string[]
  /** For the next request; null if the comparison is complete, or cannot go on now. */
  readonly cursor: string | null
}

/**
 * Compares, retires and removes datacenters. It keeps no state between requests, so any host that stays can answer the next one.
 * @see docs/decisions/0027-removing-a-datacenter.md
 */
export class DatacenterAdmin {
  readonly #core: StoreCore
  readonly #host: string
  readonly #timeoutMs: number
  readonly #describe: () => Promise<RingKeeperReply>

  constructor(core: StoreCore, host: string, timeoutMs: number, describe: () => Promise<RingKeeperReply>) {
    this.#core = core
    this.#host = host
    this.#timeoutMs = timeoutMs
    this.#describe = describe
  }

  /** Takes one step in comparing this host's datacenter with the others. */
  async repair(cursor: string): Promise<DatacentersCompared> {
    const before = progressOf(cursor)
    const { view } = await this.#describe()
    if (view.others === undefined) return { waits_for: [], cursor: null }
    const timeoutMs = this.#timeoutMs / 3
    const obstacles = await obstaclesToBegin(this.#core, view, timeoutMs)
    if (obstacles.length > 0) return { waits_for: obstacles, cursor: null }
    const next = await gatheringStep(this.#core, view, { dc: view.hosts[0]!.dc, purpose: 'repair' }, before, timeoutMs)
    return next === 'complete' ? { waits_for: [], cursor: null } : { waits_for: next.waitsFor, cursor: cursorOf(next.progress) }
  }

  /** Takes one step of a handover. Without a cursor, it first closes the datacenter to writes. */
  async handOver(dc: string, cursor: string): Promise<HandoverShown> {
    const before = progressOf(cursor)
    if (cursor === '') await this.#close(dc)
    const { view, table } = await this.#describe()
    const handover = handoverIn(table, view)
    if (handover?.dc !== dc)
      throw badRequest(`${this.#host} has no record of this handover, so it must have been cancelled: start the handover again`)
    if (!handover.isComplete) {
      const next = await handoverStep(this.#core, view, handover, before, this.#timeoutMs / 3)
      if (next !== 'complete')
        return { datacenter: dc, stands: 'handing over', waits_for: next.waitsFor, cursor: cursorOf(next.progress) }
      await this.#set(handoverEntry, { handedOver: handover.version })
    }
    await this.#checkRemovable(dc, view)
    return { datacenter: dc, stands: 'handed over', waits_for: [], cursor: null }
  }

  /** Cancels a handover, even a complete one. */
  async reopen(dc: string): Promise<HandoverShown> {
    const { view, table } = await this.#describe()
    // A datacenter may open itself only if it is the last one. Otherwise it may be cut off, and removed already.
    if (view.others !== undefined || view.hosts[0]?.dc !== dc) this.#uidsOf(dc, view)
    if (handoverIn(table, view)?.dc === dc) await this.#set(handoverEntry, { closed: [] })
    return { datacenter: dc, stands: 'open', waits_for: [], cursor: null }
  }

  /** Removes a datacenter whose hosts are all down, then gives its consistent buckets a new home. A repetition completes that. */
  async remove(dc: string, acceptsLoss: boolean, cursor = ''): Promise<DatacenterRemoved> {
    const progress = progressOf(cursor)
    const before = await this.#describe()
    const handover = handoverIn(before.table, before.view)
    if (handover?.dc === dc && !handover.isComplete && !acceptsLoss)
      throw badRequest(
        `datacenter ${dc} has not handed over all of its data: try again while its hosts are running, or add --accept-loss`
      )
    const removed = homelessIn(before, dc).length > 0 ? [] : await this.#removeHosts(dc)
    const after = await this.#describe()
    const buckets = homelessIn(after, dc)
    const heir = firstDatacenterOf(after.view)
    const isHandedOver = handover?.dc === dc && handover.isComplete
    const warning = `${dc} was removed without a complete handover: any writes that it had not delivered are lost`
    const shown = { datacenter: dc, removed, ...(removed.length > 0 && !isHandedOver && { warning }) }
    // Locks move by themselves.
    const mayLack = !isHandedOver && after.view.others !== undefined && buckets.some(bucket => bucket !== lockBucket)
    const waiting = mayLack && !acceptsLoss ? await this.#gather(after, heir, progress) : undefined
    if (waiting !== undefined) return { ...shown, ...waiting }
    for (const bucket of buckets) await this.#set(bucket, { home: heir })
    return { ...shown, ...(buckets.length > 0 && { heir }) }
  }

  /** @returns undefined once the heir has all that the other survivors got from the removed datacenter */
  async #gather(
    described: RingKeeperReply,
    heir: string,
    before: HandoverProgress
  ): Promise<Pick<DatacenterRemoved, 'waits_for' | 'cursor'> | undefined> {
    const timeoutMs = this.#timeoutMs / 4
    const obstacles = await obstaclesToBegin(this.#core, described.view, timeoutMs)
    if (obstacles.length > 0) return { waits_for: obstacles }
    if (before.stage < 0) {
      const trees = (await surveyRoots(this.#core, described, new Set(), timeoutMs)).flat()
      if (trees.every(roots => roots.every(({ hash }) => hash !== undefined && hash === roots[0]!.hash))) return undefined
    }
    const next = await gatheringStep(this.#core, described.view, { dc: heir, purpose: 'heir' }, before, timeoutMs)
    return next === 'complete' ? undefined : { waits_for: next.waitsFor, cursor: cursorOf(next.progress) }
  }

  /** @throws {StoreError} if the removal would be refused once the hosts of `dc` are stopped */
  async #checkRemovable(dc: string, view: RingView): Promise<void> {
    const self = hostNamed(view, this.#host)
    if (self?.standing !== 'up') throw badRequest(`${this.#host} is joining or leaving: send the request to a host that is up`)
    const others = (view.others ?? []).flatMap(({ hosts }) => hosts.find(host => host.dc !== dc && host.state === 'up') ?? [])
    const question = { kind: 'plan', order: { what: 'tell' } }
    for (const host of [self, ...others]) {
      const reply = await this.#core.ask<PlanReply>(gossipAgentOf(host.name), question, this.#timeoutMs)
      if (reply.kind === 'refused') throw errorOf(reply.fault)
      if (planIn(reply.members) !== undefined)
        throw badRequest(`datacenter ${host.dc} has a plan: wait for it to complete, or abort it (carillon abort), and try again`)
    }
  }

  async #removeHosts(dc: string): Promise<readonly string[]> {
    const order = { kind: 'remove-datacenter', dc }
    const reply = await this.#core.ask<DatacenterReply>(gossipAgentOf(this.#host), order, this.#timeoutMs)
    if (reply.kind === 'refused') throw errorOf(reply.fault)
    return reply.hosts
  }

  async #close(dc: string): Promise<void> {
    const { view, table } = await this.#describe()
    const closed = this.#uidsOf(dc, view)
    const running = handoverIn(table, view)?.dc
    if (running === dc) return
    if (running !== undefined) throw badRequest(`datacenter ${running} is being removed: complete or cancel that removal first`)
    if (wireOfAll(hostsOfAll(view)) < wireOfHandovers)
      throw badRequest('some hosts run a release that does not support the handover of a datacenter: upgrade all hosts first')
    const obstacles = await obstaclesToBegin(this.#core, view, this.#timeoutMs / 2)
    if (obstacles.length > 0) throw badRequest(`datacenter ${dc} cannot hand over its data yet: wait for ${obstacles.join(', ')}`)
    await this.#checkRemovable(dc, view)
    await this.#set(handoverEntry, { closed })
  }

  /** @throws {StoreError} unless `dc` is another datacenter than this host's */
  #uidsOf(dc: string, { hosts, others = [] }: RingView): number[] {
    if (dc === hosts[0]?.dc)
      throw badRequest(`${this.#host} is in datacenter ${dc} itself: send the request to a host of another datacenter`)
    const ring = others.find(other => other.dc === dc)
    if (ring !== undefined) return ring.hosts.map(({ uid }) => uid)
    throw errorOf(fault('not_found', `there is no datacenter ${JSON.stringify(dc.slice(0, 64))}: see carillon hosts`))
  }

  async #set(bucket: string, properties: Partial<BucketProperties>): Promise<void> {
    const order = { kind: 'set-bucket', bucket, properties }
    await this.#core.ask(gossipAgentOf(this.#host), order, this.#timeoutMs)
  }
}

/** The buckets that `dc` decided, if it is removed. */
function homelessIn({ view, table }: RingKeeperReply, dc: string): string[] {
  return view.gone?.includes(dc) === true ? Object.keys(table).filter(bucket => table[bucket]!.properties.home === dc) : []
}
