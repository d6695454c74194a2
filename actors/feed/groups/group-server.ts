import { hostOf, type ThreadAddress, threadAddressOf } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { encodePosition } from '../../../model/feed-position.ts'
import type { Key } from '../../../model/key.ts'
import { hostNamed } from '../../ring/ring-view.ts'
import { GroupLoans, lateMsMax } from './group-loans.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { type ChangesPulled, leaseMs, noChanges, type PullChanges, sinceFirst } from '../feed-protocol.ts'
import { FeedSession, type FeedStart, startOf, unknownPosition } from '../feed-session.ts'
import type { FailingKeySkipped, GroupName, SkipFailingKey } from './group-protocol.ts'
import {
  type Failure,
  type FoundGroup,
  groupIdOf,
  type GroupPlace,
  type GroupRecord,
  type GroupRecords,
  keepsGroups,
  keepsPendingKeys,
  sinceGap
} from './group-records.ts'
import { isServingThread, type MemberPull, reportLate } from './group-relays.ts'

export interface GroupPorts {
  readonly feeds: FeedPorts
  readonly records: GroupRecords
  /** When the feed server started. */
  readonly startedMs: number
  random(): number
  reply(to: PullChanges['replyTo'], reply: ChangesPulled | Fault): void
  /** Another thread serves the group, and has to get these requests. */
  moved(name: GroupName, to: ThreadAddress, pulls: readonly MemberPull[]): void
  /** The record could not be read or stored. @param isFirst whether the attempt before had succeeded */
  failed(name: GroupName, why: Fault, isFirst: boolean): void
  /** An attempt at a change has failed. @param isStored whether the record has room for its key */
  attemptFailed(name: GroupName, failure: Failure, isStored: boolean): void
}

/** The group since it last began at a position. */
interface Run {
  readonly session: FeedSession
  readonly group: GroupLoans
  /** Until this time, the run may not have caught up with what an earlier one delivered. */
  readonly repeatsUntilMs: number
  /**
   * Whether its position is known outside this host. Until then members get no reply, since a crash would lose their place. A
   * record with handled changes does not count, since a reply may outdate them.
   */
  isAnchored: boolean
  isAwaiting: boolean
  /** That of the stored record; undefined until the group is known to have one. */
  generation: number | undefined
  saved: GroupPlace | undefined
}

/** A request that waits for changes. */
interface Waiting {
  readonly pull: MemberPull
  readonly untilMs: number
}

/** How often a group with members reads its record, and stores its position if that has moved. */
const syncMs = 1_000
/** How often a group beyond the limit, which lives in memory, looks for room for its record. */
const roomCheckMs = 30_000
/** After this long without a request, the members may have been served by another host. */
const idleMs = leaseMs / 2
/** Least time that a host waits for the members that it had before its restart. Live ones renew more often. */
const awaitMsMin = 3_000
/** Most members that a record names. The next host does not wait for further ones. */
const namedMembersMax = 1_000
/** Most requests that wait for the record to be read or stored. */
const heldMax = 4_096
/** Most keys that a host has repeated after it has served a group beside another host. */
const doubtfulMax = 10_000
/** Replies are numbered from a random start below this, so that a number from another host confirms nothing here. */
const firstNumberMax = 2 ** 30
const closed = fault('unavailable', 'this host no longer serves the group: ask again')
const crowded = fault('overloaded', `${heldMax} requests already wait for the position of the group: try again in a moment`)

/**
 * One feed for all members of a group, kept in step with the group's record.
 * @see docs/decisions/0050-groups.md
 */
export class GroupServer {
  /** The client that started the group. */
  readonly client: string | undefined
  readonly #name: GroupName
  readonly #ports: GroupPorts
  #run: Run
  /** Requests that wait for the record to be read, and (`#waiting`, by member) for changes. */
  #held: MemberPull[] = []
  readonly #waiting = new Map<string, Waiting>()
  /** Replies that are sent after a sync that began later. */
  readonly #afterSync: ((why: Fault | undefined) => void)[] = []
  /** Members that get no changes until the record has them, each with the number of the last sync that is too early for that. */
  readonly #unrecorded = new Map<string, number>()
  /** Members in this host's process. */
  readonly #local = new Set<string>()
  /** Keys that were lent since the record last named this thread. Another host may have served the group meanwhile. */
  readonly #doubtful = new Set<Key>()
  /** A thread that the record names, but that does not answer. */
  #silent: ThreadAddress | undefined
  /** `new` until a member is admitted. */
  #state: 'new' | 'serving' | 'ended' = 'new'
  #askedMs = Number.NEGATIVE_INFINITY
  #syncAtMs = 0
  #syncs = 0
  #isSyncing = false
  #isFailing = false

  /** @param now the start of a feed that begins now */
  constructor(name: GroupName, client: string | undefined, now: FeedStart, ports: GroupPorts) {
    this.#name = name
    this.client = client
    this.#ports = ports
    // If the group turns out to be new, it begins now, and not only once that is known.
    this.#run = this.#runFrom(now, '', false, undefined, undefined)
    this.#serve()
  }

  get session(): FeedSession {
    return this.#run.session
  }

  get members(): number {
    return this.#run.group.size
  }

  /** Whether no member has asked for a while. Such a group does not count as a watcher, and may be closed to make room. */
  get isPaused(): boolean {
    return this.members + this.#held.length + this.#afterSync.length === 0
  }

  get hasEnded(): boolean {
    return this.#state === 'ended'
  }

  /** Handles a request for changes, a renewal or a leave. @param silent see `RelayPorts.takeOver` */
  pull(pull: MemberPull, silent?: ThreadAddress): void {
    if (this.hasEnded) return this.#ports.reply(pull.replyTo, this.session.fault ?? closed)
    this.#silent = silent ?? this.#silent
    if (this.#isIdle || this.#held.length > 0) {
      if (this.#held.length >= heldMax) return this.#ports.reply(pull.replyTo, crowded)
      this.#held.push(pull)
      return this.#syncNow()
    }
    this.#admit(pull)
    this.#serve()
    if (this.#syncAtMs === 0) this.#syncNow()
  }

  skip({ key, generation }: SkipFailingKey, done: (outcome: FailingKeySkipped['outcome'] | Fault) => void): void {
    if (this.#state !== 'serving' || generation !== this.#run.generation) return done('not-served')
    if (!this.#run.group.skip(`${this.#name.bucket}\0${key}` as Key)) return done('not-failing')
    this.#afterSync.push(why => done(why ?? 'skipped'))
    this.#syncNow()
  }

  tick(nowMs: number): void {
    const { group, saved } = this.#run
    if (!this.#isInRing) return this.end()
    group.tick()
    if (this.isPaused && nowMs - this.#askedMs >= lateMsMax) return this.end()
    for (const [member, { untilMs }] of this.#waiting) if (untilMs <= nowMs && this.#mayAnswer(member)) this.#answer(member)
    this.#serve()
    const needsSync = !this.isPaused || this.#isFailing || saved?.members !== undefined
    if (nowMs >= this.#syncAtMs && needsSync) this.#syncNow()
  }

  /** @param why the reply to members that wait */
  end(why = closed): void {
    this.#state = 'ended'
    this.session.end()
    for (const { replyTo } of this.#takePulls()) this.#ports.reply(replyTo, why)
    for (const reply of this.#afterSync.splice(0)) reply(why)
  }

  /** A host that has left the ring cannot read the record, so it would not learn that another has taken over. */
  get #isInRing(): boolean {
    return hostNamed(this.#ports.feeds.view(), hostOf(this.#ports.records.thread)) !== undefined
  }

  get #isIdle(): boolean {
    return this.members === 0 || (this.#waiting.size === 0 && this.#ports.feeds.now() - this.#askedMs >= idleMs)
  }

  /** Removes all requests that wait. */
  #takePulls(): MemberPull[] {
    const pulls = [...[...this.#waiting.values()].map(({ pull }) => pull), ...this.#held.splice(0)]
    this.#waiting.clear()
    return pulls
  }

  #runFrom(
    start: FeedStart,
    since: string,
    mayRepeat: boolean,
    record: GroupRecord | undefined,
    handled: GroupPlace['handled']
  ): Run {
    const { feeds, random, attemptFailed } = this.#ports
    const session = new FeedSession({ mayRepeat, ...start }, feeds)
    const group: GroupLoans = new GroupLoans(
      { bucket: this.#name.bucket, since, handled, pending: record?.pending },
      {
        now: feeds.now,
        wallMs: feeds.wallMs,
        firstNumber: () => Math.floor(random() * firstNumberMax),
        again: keys => session.again(keys),
        keepsPending: () => this.#run.generation !== undefined && keepsPendingKeys(feeds.view()),
        failed: (failure, isStored) => attemptFailed(this.#name, failure, isStored)
      }
    )
    const repeatsUntilMs = mayRepeat ? feeds.now() + leaseMs : 0
    const generation = record?.generation
    return { session, group, repeatsUntilMs, isAnchored: false, isAwaiting: false, generation, saved: undefined }
  }

  /** A position that is of no use here, such as `sinceGap`, leads to a gap. If no position would do, the feed ends. */
  #begin(since: string, mayRepeat: boolean, record?: GroupRecord, handled?: readonly string[]): void {
    const { feeds, records } = this.#ports
    const start = startOf(this.#name, since, feeds)
    if (isFault(start)) {
      const unknown = encodePosition(unknownPosition, feeds.placeOf(this.#name.bucket))
      const why = since === unknown ? start : startOf(this.#name, '', feeds)
      return isFault(why) ? this.end(why) : this.#begin(unknown, true, record)
    }
    const holders = this.#run.group.holders()
    const { generation } = this.#run
    this.session.end()
    this.#run = this.#runFrom(start, since, mayRepeat, record, handled)
    this.#run.group.await(holders, feeds.now() + leaseMs, generation !== undefined && generation !== record?.generation)
    if (record !== undefined && (this.#state === 'new' || record.writer !== records.thread)) this.#awaitMembersOf(record)
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const { pull } of waiting) this.#admit(pull)
  }

  /** If this host was the writer, its earlier process has granted the leases, and the members in that process have ended. */
  #awaitMembersOf({ writer, members = [], localMembers = [] }: GroupRecord): void {
    const { feeds, records, startedMs } = this.#ports
    const { group } = this.#run
    // The writer goes on until it has read that this host has taken over.
    if (writer !== records.thread) return group.await(members, feeds.now() + syncMs + leaseMs)
    const others = members.filter(name => !localMembers.includes(name))
    group.await(others, Math.max(startedMs + leaseMs, feeds.now() + awaitMsMin))
  }

  #admit(pull: MemberPull): void {
    const { share, replyTo } = pull
    const { member, seen, report, leavesAfter } = share
    const { feeds, reply } = this.#ports
    const { group } = this.#run
    this.#state = 'serving'
    this.#askedMs = feeds.now()
    if (!group.isMember(member)) {
      this.#recordFirst(member)
      if (isLocal(pull, this.#ports.records.thread)) this.#local.add(member)
    }
    if (leavesAfter === undefined && report?.keeps !== undefined)
      return reply(replyTo, noChanges(group.position || pull.since, seen, group.renews(share, report)))
    const earlier = this.#waiting.get(member)?.pull
    this.#waiting.delete(member)
    if (earlier !== undefined) reply(earlier.replyTo, noChanges(earlier.since, earlier.share.seen))
    if (leavesAfter === undefined) {
      if (group.asks(share)) this.#recordFirst(member)
      this.#waiting.set(member, { pull, untilMs: this.#askedMs + pull.waitMs })
      return
    }
    group.leaves(share, leavesAfter)
    this.#afterSync.push(why => reply(replyTo, why ?? noChanges(this.#run.group.position || pull.since, seen)))
    this.#syncAtMs = 0
  }

  /** Holds back the member's next reply until the record has been stored. While that fails, members go on without it. */
  #recordFirst(member: string): void {
    if (!this.#isFailing) this.#unrecorded.set(member, this.#syncs)
    this.#syncAtMs = 0
  }

  /** Reads the record, follows it, and stores the position. If a sync is in flight, another follows it. */
  #syncNow(): void {
    this.#syncAtMs = 0
    if (this.#isSyncing || this.hasEnded) return
    this.#isSyncing = true
    this.#syncAtMs = this.#ports.feeds.now() + syncMs
    const { records } = this.#ports
    const run = this.#run
    // The position also moves while the bucket has no changes. Otherwise the changes of other buckets would leave it behind.
    if (run.group.isConfirmed && this.#state === 'serving') this.#take(run)
    const { position } = run.group
    /** The record that this sync stores covers all that was admitted before its read returned. */
    let covered = 0
    const follow = (stored: GroupRecord | 'none' | 'unknown'): void => {
      this.#follow(stored)
      this.#syncs++
      covered = this.#afterSync.length
    }
    const done = (why?: Fault): void => this.#onSynced(covered, why, true)
    // Other hosts may have claimed the group at the same time. The next read shows that.
    const claimed = (why?: Fault): void => this.#onSynced(covered, why, why !== undefined)
    if (!keepsGroups(this.#ports.feeds.view())) {
      follow('unknown')
      this.#run.isAnchored = true
      return done()
    }
    records.read(this.#name, found => {
      if (this.hasEnded) return
      follow(isFault(found) ? 'unknown' : (found.record ?? 'none'))
      if (this.hasEnded) return
      if (isFault(found)) return done(found)
      const { record, rivals } = found
      for (const rival of rivals) if (this.#servesMembers(rival)) this.#awaitMembersOf(rival)
      if (!this.#run.group.hasBegun) return this.#onSynced(covered, undefined, true)
      const isClaim = record?.writer !== records.thread && this.#run.saved === undefined
      if (record !== undefined) return this.#save(found, this.#run.group.position, record.generation, isClaim ? claimed : done)
      // A first position must be older than the read. Then it precedes any reply of a host that creates the group meanwhile.
      if (run === this.#run && position !== '') return this.#create(found, position, claimed)
      claimed()
    })
  }

  /** Whether another thread wrote this record, and can be expected to serve the members that it names. */
  #servesMembers({ writer, members }: GroupRecord): boolean {
    const { records, feeds } = this.#ports
    return members !== undefined && writer !== records.thread && writer !== this.#silent && isServingThread(writer, feeds.view())
  }

  /** Begins again at another position if the record or a new member asks for that, and admits the requests that are held. */
  #follow(stored: GroupRecord | 'none' | 'unknown'): void {
    const { group, generation } = this.#run
    const record = typeof stored === 'string' ? undefined : stored
    if (record !== undefined) this.#settleDoubts(record)
    if (record !== undefined && this.#servesMembers(record)) return this.#moveTo(record.writer)
    const first = this.#held.find(({ share }) => share.leavesAfter === undefined)
    const isReset = record !== undefined && record.generation !== generation
    const hasMoved = record !== undefined && record.writer !== this.#ports.records.thread && this.#isIdle
    const isRemoved = stored === 'none' && generation !== undefined && this.members === 0
    const isOutdated = isReset || hasMoved || isRemoved || this.#state === 'new'
    if (first === undefined && this.#isIdle && isOutdated && (record === undefined || this.#held.length === 0)) {
      for (const { replyTo, since, share } of this.#held.splice(0)) this.#ports.reply(replyTo, noChanges(since, share.seen))
      return this.end()
    }
    const isAlone = this.members === 0 && this.#ports.feeds.now() - this.#askedMs >= leaseMs
    if (isAlone && first?.share.seen === 0 && first.since !== '' && !group.has(first.share.member))
      this.#begin(first.since, record?.mayRepeat ?? false, record)
    else if (isReset || hasMoved) this.#begin(record.position, record.mayRepeat, record, record.handled)
    else if (first !== undefined && (isRemoved || this.#state === 'new')) {
      const isContinuing = first.share.seen !== 0
      const since = first.since || (isContinuing ? sinceGap : first.share.startsFirst === true ? sinceFirst : '')
      if (since !== '' || isRemoved) this.#begin(since, isContinuing)
      // A member that brings its position can go on while the record is out of reach.
      this.#run.isAnchored = stored === 'unknown' && first.since !== ''
    }
    for (const pull of this.#held.splice(0)) this.#admit(pull)
  }

  /** If this run ends because another host has served the group, its members may have overwritten newer work of that host's. */
  #settleDoubts(record: GroupRecord): void {
    const { feeds, records } = this.#ports
    const isForeign = record.writer !== records.thread && record.generation === this.#run.generation
    const hasMoved = this.#servesMembers(record)
    if (isForeign && !hasMoved && !this.#isIdle) return
    if (isForeign && keepsPendingKeys(feeds.view()))
      reportLate(this.#name, [...this.#doubtful], hasMoved ? record.writer : records.thread, feeds)
    this.#doubtful.clear()
  }

  #moveTo(thread: ThreadAddress): void {
    const pulls = this.#takePulls()
    this.end()
    for (const { replyTo, share } of pulls) if (share.isRelayed === true) this.#ports.reply(replyTo, closed)
    const direct = pulls.filter(({ share }) => share.isRelayed !== true)
    this.#ports.moved(this.#name, thread, direct)
  }

  #create(found: FoundGroup, position: string, done: (why?: Fault) => void): void {
    const { records, feeds } = this.#ports
    records.list(all => {
      if (this.hasEnded) return
      if (isFault(all)) return done(all)
      const excess = records.excess(all)
      // The group may have been served before: in another datacenter, or here without room for its record.
      const isInOtherDatacenter = all.some(other => other.dc !== records.dc && groupIdOf(other) === groupIdOf(this.#name))
      const hasNoPlace = !this.#run.isAnchored && [...this.#waiting.values()].every(({ pull }) => pull.since === '')
      const hasGap = hasNoPlace && (isInOtherDatacenter || excess !== undefined)
      if (hasGap) this.#begin(sinceGap, true)
      if (this.hasEnded) return
      if (excess === undefined) return this.#save(found, hasGap ? sinceGap : position, Math.floor(feeds.wallMs()), done)
      this.#run.isAnchored = true
      if (this.#syncAtMs !== 0) this.#syncAtMs = feeds.now() + roomCheckMs
      done(excess)
    })
  }

  #save({ record, rivals, seen }: FoundGroup, position: string, generation: number, done: (why?: Fault) => void): void {
    assert(position !== '', 'a group stores a position only once it has one')
    const run = this.#run
    const mayRepeat = !run.group.isSettled || this.#ports.feeds.now() < run.repeatsUntilMs
    const place: GroupPlace = { position, generation, mayRepeat, ...this.#namedMembers(), ...run.group.kept() }
    const { handled } = place
    const isPlain = record !== undefined && (handled ?? record.handled) === undefined
    const isSaved = rivals.length === 0 && JSON.stringify(run.saved) === JSON.stringify(place)
    if (isSaved && (handled !== undefined || (isPlain && run.isAnchored))) return done()
    if (handled !== undefined) run.isAnchored = false
    this.#ports.records.write(this.#name, place, seen, why => {
      run.saved = why === undefined ? place : undefined
      if (why === undefined) [run.generation, this.#silent] = [generation, undefined]
      run.isAnchored ||= isPlain || (why === undefined && handled === undefined)
      done(why)
    })
  }

  #namedMembers(): Pick<GroupPlace, 'members' | 'localMembers'> {
    const members = this.#run.group.holders().slice(0, namedMembersMax).sort()
    const local = members.filter(name => this.#local.has(name))
    return { members: members.length === 0 ? undefined : members, localMembers: local.length === 0 ? undefined : local }
  }

  /**
   * @param covered number of replies that have waited for this sync
   * @param isFinal if not, members wait for another sync
   */
  #onSynced(covered: number, why: Fault | undefined, isFinal: boolean): void {
    if (this.hasEnded) return
    if (why !== undefined) this.#ports.failed(this.#name, why, !this.#isFailing)
    this.#isFailing = why !== undefined
    if (why !== undefined && (!this.#run.isAnchored || !this.#isInRing)) return this.end(why)
    for (const reply of this.#afterSync.splice(0, covered)) reply(why)
    if (!isFinal) this.#syncAtMs = 0
    else for (const [member, early] of this.#unrecorded) if (early < this.#syncs) this.#unrecorded.delete(member)
    for (const member of this.#local) if (!this.#run.group.isMember(member)) this.#local.delete(member)
    this.#serve()
    this.#isSyncing = false
    if (this.#syncAtMs === 0) this.#syncNow()
  }

  #mayAnswer(member: string): boolean {
    return this.#run.isAnchored && this.#run.group.hasBegun && !this.#unrecorded.has(member)
  }

  #serve(): void {
    if (this.hasEnded) return
    const run = this.#run
    const { group, session } = run
    if (session.fault !== undefined) return this.end(session.fault)
    for (const member of this.#waiting.keys()) if (group.hasNews(member) && this.#mayAnswer(member)) this.#answer(member)
    if (run.isAwaiting || group.isFull || (group.hasBegun && this.members === 0)) return
    run.isAwaiting = true
    session.await(() => {
      run.isAwaiting = false
      const { hasBegun } = group
      this.#take(run)
      this.#serve()
      if (!hasBegun && this.#state === 'serving') this.#syncNow()
    })
  }

  #take({ session, group }: Run): void {
    const pulled = group.isFull ? undefined : session.take()
    if (pulled !== undefined) group.take(pulled)
  }

  #answer(member: string): void {
    const { pull } = this.#waiting.get(member)!
    const { group } = this.#run
    // The request may have waited so long that its member counts as gone.
    const pulled = group.isMember(member) ? group.give(member, this.#waiting.size) : closed
    this.#waiting.delete(member)
    if (!isFault(pulled) && this.#doubtful.size < doubtfulMax) for (const { key } of pulled.changes) this.#doubtful.add(key)
    this.#ports.reply(pull.replyTo, pulled)
  }
}

/** Whether a request comes from a program that has embedded this host. Doors name their client, and guests have other threads. */
function isLocal({ client, replyTo }: MemberPull, thread: ThreadAddress): boolean {
  return client === undefined && replyTo.address.startsWith(threadAddressOf(hostOf(thread), 'api'))
}
