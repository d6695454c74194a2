import { type Message, type ThreadAddress, threadAddressOf } from '../../../bus/bus.ts'
import type { CausalContext } from '../../../model/causal-context.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import type { Refused } from '../../coordinator/coordinator-protocol.ts'
import { dataThreadOf, type HostView, isReachable } from '../../ring/ring-view.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { changeListerOf, feedServerOf, leaseMs, sinceFirst } from '../feed-protocol.ts'
import { FeedSession, startOf } from '../feed-session.ts'
import {
  type FailingKeySkipped,
  failingListedMax,
  type GroupChanged,
  type GroupDescribed,
  type GroupName,
  type GroupOrder,
  type GroupsListed,
  type GroupStatus
} from './group-protocol.ts'
import { type Lag, measureLag } from './group-lag.ts'
import { groupIdOf, type GroupRecord, type GroupRecords, keepsGroups, type PendingKey, sinceGap } from './group-records.ts'

type Changed = (why: Fault | undefined) => void

const timeoutMs = 1_000
/** The serving host stores the record before it answers. */
const skipTimeoutMs = 5_000
const noLag: Lag = Object.freeze({ behind: 0, behindMs: 0, startsOver: false })
const tooEarly = fault('unavailable', 'groups can be stored only once all hosts support them: complete the upgrade first')

/** Carries out one order of an operator. */
export class GroupOrderRun {
  readonly #ports: FeedPorts
  readonly #records: GroupRecords
  /** The data threads to ask, with their hosts. One that fails to answer is left out from then on. */
  readonly #threads = new Map<ThreadAddress, string>()

  constructor(ports: FeedPorts, records: GroupRecords) {
    this.#ports = ports
    this.#records = records
    for (const host of ports.view().hosts.filter(isReachable))
      for (let index = 0; index < host.threads; index++) this.#threads.set(threadAt(host, index), host.name)
  }

  start(order: GroupOrder, done: (reply: GroupsListed | GroupChanged | Fault) => void): void {
    if (!keepsGroups(this.#ports.view()))
      return done(order.kind === 'list-groups' ? { kind: 'groups-listed', groups: [] } : tooEarly)
    if (order.kind === 'list-groups') return this.#list(order.namesOnly === true, done)
    const changed: Changed = why => done(why ?? { kind: 'group-changed' })
    this.#records.read(order, found => {
      if (isFault(found)) return done(found)
      const { record, seen } = found
      if (order.kind === 'restore-group') return record === undefined ? this.#restore(order, seen, changed) : changed(undefined)
      if (record !== undefined && order.kind === 'reset-group') return this.#reset(record, order.to, seen, changed)
      if (record !== undefined && order.kind === 'skip-group-key') return this.#skip(record, order.key, seen, changed)
      this.#records.list(all => {
        if (isFault(all)) return done(all)
        const orphans = all.filter(each => this.#records.isOrphan(each) && groupIdOf(each) === groupIdOf(order))
        const removeOrphans: Changed = why => (why === undefined ? this.#records.removeOrphans(orphans, changed) : done(why))
        if (record !== undefined) return this.#remove(record, seen, removeOrphans)
        if (orphans[0] === undefined)
          return done(
            fault('not_found', `bucket ${order.bucket} has no group ${order.group} with this prefix: see carillon groups`)
          )
        if (order.kind === 'reset-group') this.#reset(this.#inherited(orphans[0]), order.to, seen, changed)
        else if (order.kind === 'skip-group-key') this.#skip(this.#inherited(orphans[0]), order.key, seen, changed)
        else removeOrphans(undefined)
      })
    })
  }

  /** A group of a removed datacenter, whose position means nothing here. */
  #inherited({ bucket, prefix, group, generation, savedMs, owner }: GroupRecord): GroupRecord {
    const { dc, thread: writer } = this.#records
    return { bucket, prefix, group, generation, savedMs, owner, dc, writer, position: sinceGap, mayRepeat: true }
  }

  #restore(name: GroupName, seen: CausalContext, done: Changed): void {
    this.#records.list(all => {
      if (isFault(all)) return done(all)
      if (all.some(other => groupIdOf(other) === groupIdOf(name))) return done(undefined)
      const why = this.#records.excess(all)
      if (why !== undefined) return done(why)
      this.#records.write(name, { position: sinceGap, mayRepeat: true, generation: Math.floor(this.#ports.wallMs()) }, seen, done)
    })
  }

  #reset(record: GroupRecord, to: string, seen: CausalContext, done: Changed): void {
    const start = startOf(record, to === 'now' ? '' : to === sinceGap ? sinceFirst : to, this.#ports)
    if (isFault(start)) return done(start)
    const { writer, members, localMembers, owner } = record
    // All existing keys do not include a delete that is failing.
    const pending = start.isFirst ? { pending: record.pending, failingCount: failingOf(record).length } : {}
    const kept = { generation: this.#nextResetId(record), writer, members, localMembers, owner, ...pending }
    if (start.isFirst || start.from !== undefined)
      return this.#records.write(record, { position: to, mayRepeat: true, ...kept }, seen, done)
    const session = new FeedSession(start, this.#ports)
    session.await(() => {
      session.end()
      if (session.fault !== undefined) return done(session.fault)
      this.#records.write(record, { position: session.take()!.position, mayRepeat: false, ...kept }, seen, done)
    })
  }

  /** The host that has the group in memory knows best. Only if there is none is the record changed here. */
  #skip(record: GroupRecord, key: string, seen: CausalContext, done: Changed): void {
    const { bucket, prefix, group, generation, writer } = record
    const notFailing = fault('not_found', `the group ${group} is not failing on this key: see carillon groups`)
    const inRecord = (): void => {
      const skipped = failingOf(record).find(each => each.key === key)
      if (skipped === undefined) return done(notFailing)
      const { position, mayRepeat, members, localMembers, handled, owner } = record
      const pending = record.pending!.filter(each => each !== skipped)
      const { fingerprint } = skipped.failure!
      // The key is read once more, since a newer change may have replaced the one that is skipped.
      if (fingerprint !== '') pending.push({ key, skipped: fingerprint })
      const place = { position, mayRepeat, writer, members, localMembers, pending, handled, owner }
      const failingCount = (record.failingCount ?? 1) - 1
      this.#records.write(record, { generation: this.#nextResetId(record), failingCount, ...place }, seen, done)
    }
    if ((record.members ?? record.pending) === undefined || !this.#threads.has(writer)) return inRecord()
    const request = { kind: 'skip-failing-key', bucket, prefix, group, key, generation }
    this.#ports.ask<FailingKeySkipped | Refused>(feedServerOf(writer), request, skipTimeoutMs, reply => {
      if (reply?.kind === 'refused') done(reply.fault)
      else if (reply === undefined || reply.outcome === 'not-served') inRecord()
      else done(reply.outcome === 'skipped' ? undefined : notFailing)
    })
  }

  #nextResetId({ generation }: GroupRecord): number {
    return Math.max(generation + 1, Math.floor(this.#ports.wallMs()))
  }

  #remove(record: GroupRecord, seen: CausalContext, done: Changed): void {
    const { group } = record
    // A consumer that fails again and again is away between its attempts. A single failure is often only a `break`.
    const hasJustFailed = ({ failure }: PendingKey): boolean =>
      failure!.attempts + failure!.replaced > 1 && Math.abs(this.#ports.wallMs() - failure!.lastMs) < leaseMs
    this.#consumersOf(record, ({ members }) => {
      if (members > 0) return done(fault('bad_request', `the group ${group} still has consumers (${members}): stop them first`))
      if (!failingOf(record).some(hasJustFailed)) return this.#records.remove(record, seen, done)
      const detail = `the group ${group} has a consumer that failed to handle a change in the last ${leaseMs / 1_000} s: stop it first`
      done(fault('bad_request', detail))
    })
  }

  /** Measures one group at a time, so that no thread counts for long without a break. */
  #list(namesOnly: boolean, done: (reply: GroupsListed | Fault) => void): void {
    this.#records.list(all => {
      if (isFault(all)) return done(all)
      const inherited = all.filter(each => this.#records.isOrphan(each)).map(each => this.#inherited(each))
      const wanted = [...inherited, ...all.filter(({ dc }) => namesOnly || dc === this.#records.dc)]
      const records = [...new Map(wanted.map(each => [groupIdOf(each), each])).values()].sort((a, b) =>
        groupIdOf(a) < groupIdOf(b) ? -1 : 1
      )
      const groups = records.map(record => statusOf(record, this.#ports.wallMs()))
      const measure = (at: number): void => {
        const record = records[at]
        if (record === undefined || namesOnly) return done({ kind: 'groups-listed', groups })
        this.#consumersOf(record, consumers =>
          measureLag(
            record,
            this.#ports,
            (request, done) => this.#askAll(changeListerOf, request, done),
            lag => {
              if (this.#threads.size === 0) return done(fault('unavailable', 'no data thread answered in time: try again'))
              groups[at] = { ...groups[at]!, ...consumers, ...withFailing(lag, groups[at]!) }
              measure(at + 1)
            }
          )
        )
      }
      measure(0)
    })
  }

  #consumersOf({ bucket, prefix, group }: GroupName, done: (consumers: Pick<GroupStatus, 'members' | 'host'>) => void): void {
    const request = { kind: 'describe-group', bucket, prefix, group }
    this.#askAll<GroupDescribed>(feedServerOf, request, replies => {
      const [most] = [...replies].sort(([, one], [, other]) => other.members - one.members)
      const members = most?.[1].members ?? 0
      done({ members, host: members === 0 ? '' : this.#threads.get(most![0])! })
    })
  }

  #askAll<R extends Message>(
    actorOf: typeof feedServerOf,
    request: { readonly kind: string },
    done: (replies: ReadonlyMap<ThreadAddress, R>) => void
  ): void {
    const replies = new Map<ThreadAddress, R>()
    if (this.#threads.size === 0) return done(replies)
    for (const thread of this.#threads.keys()) {
      this.#ports.ask<R>(actorOf(thread), request, timeoutMs, reply => {
        if (reply === undefined) this.#threads.delete(thread)
        else replies.set(thread, reply)
        if (replies.size === this.#threads.size) done(replies)
      })
    }
  }
}

function statusOf(record: GroupRecord, wallMs: number): GroupStatus {
  const { bucket, prefix, group, position, savedMs, failingCount = 0 } = record
  const failing = failingOf(record)
    .map(({ key, failure }) => ({
      key,
      attempts: failure!.attempts + failure!.replaced,
      ageMs: Math.max(0, Math.round(wallMs - failure!.firstMs))
    }))
    .sort((one, other) => other.ageMs - one.ageMs)
    .slice(0, failingListedMax)
  return { bucket, prefix, group, position, savedMs, members: 0, host: '', failing, failingCount, ...noLag }
}

function failingOf({ pending = [] }: GroupRecord): PendingKey[] {
  return pending.filter(({ failure }) => failure !== undefined)
}

function withFailing(lag: Lag, { failing, failingCount }: GroupStatus): Lag {
  return { ...lag, behind: Math.max(lag.behind, failingCount), behindMs: Math.max(lag.behindMs, failing[0]?.ageMs ?? 0) }
}

function threadAt(host: HostView, partition: number): ThreadAddress {
  return threadAddressOf(host.name, dataThreadOf(host, partition))
}
