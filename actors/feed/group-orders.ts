import { type Message, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { dataThreadOf, type HostView, isReachable } from '../ring/ring-view.ts'
import type { FeedPorts } from './feed-ports.ts'
import { changeListerOf, feedServerOf } from './feed-protocol.ts'
import { FeedSession, startOf } from './feed-session.ts'
import type { GroupChanged, GroupDescribed, GroupName, GroupOrder, GroupsListed, GroupStatus } from './group-protocol.ts'
import { type Lag, measureLag } from './group-lag.ts'
import { groupIdOf, type GroupRecord, type GroupRecords, keepsGroups, sinceGap } from './group-records.ts'

type Changed = (why: Fault | undefined) => void

const timeoutMs = 1_000
const noLag: Lag = Object.freeze({ behind: 0, behindMs: 0, startsOver: false })
const tooEarly = fault('unavailable', 'groups are stored only once all hosts support that: complete the upgrade first')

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
      if (record === undefined)
        return done(
          fault('not_found', `bucket ${order.bucket} has no group ${order.group} with this prefix: see carillon groups`)
        )
      if (order.kind === 'reset-group') this.#reset(record, order.to, seen, changed)
      else if (order.kind === 'skip-group-key') done(fault('not_found', 'this key is not failing: see carillon groups'))
      else this.#remove(record, seen, changed)
    })
  }

  #restore(name: GroupName, seen: CausalContext, done: Changed): void {
    this.#records.list(all => {
      const why = isFault(all) ? all : this.#records.excess(all)
      if (why !== undefined) return done(why)
      this.#records.write(name, { position: sinceGap, mayRepeat: true, generation: Math.floor(this.#ports.wallMs()) }, seen, done)
    })
  }

  #reset(record: GroupRecord, to: string, seen: CausalContext, done: Changed): void {
    const start = startOf(record, to === 'now' ? '' : to, this.#ports)
    if (isFault(start)) return done(start)
    const generation = Math.max(record.generation + 1, Math.floor(this.#ports.wallMs()))
    if (start.isFirst || start.from !== undefined)
      return this.#records.write(record, { position: to, mayRepeat: true, generation }, seen, done)
    const session = new FeedSession(start, this.#ports)
    session.await(() => {
      session.end()
      this.#records.write(record, { position: session.take()!.position, mayRepeat: false, generation }, seen, done)
    })
  }

  #remove(record: GroupRecord, seen: CausalContext, done: Changed): void {
    this.#consumersOf(record, ({ members }) => {
      if (members === 0) return this.#records.remove(record, seen, done)
      done(fault('bad_request', `the group ${record.group} still has consumers (${members}): stop them first`))
    })
  }

  /** Measures one group at a time, so that no thread counts for long without a break. */
  #list(namesOnly: boolean, done: (reply: GroupsListed | Fault) => void): void {
    this.#records.list(all => {
      if (isFault(all)) return done(all)
      const records = all.filter(({ dc }) => dc === this.#records.dc).sort((a, b) => (groupIdOf(a) < groupIdOf(b) ? -1 : 1))
      const groups = records.map(statusOf)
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
              groups[at] = { ...groups[at]!, ...consumers, ...lag }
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

function statusOf({ bucket, prefix, group, position, savedMs }: GroupRecord): GroupStatus {
  return { bucket, prefix, group, position, savedMs, members: 0, host: '', failing: [], failingCount: 0, ...noLag }
}

function threadAt(host: HostView, partition: number): ThreadAddress {
  return threadAddressOf(host.name, dataThreadOf(host, partition))
}
