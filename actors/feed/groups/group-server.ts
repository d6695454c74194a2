import { hostOf, type ThreadAddress, threadAddressOf } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { encodePosition } from '../../../model/feed-position.ts'
import type { Key } from '../../../model/key.ts'
import { hostNamed } from '../../ring/ring-view.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { type ChangesPulled, leaseMs, noChanges, type PullChanges } from '../feed-protocol.ts'
import { FeedSession, type FeedStart, startOf, unknownPosition } from '../feed-session.ts'
import {
  type Beginning,
  decide,
  type GroupFacts,
  isMoveDenied,
  ownerOf,
  recordIn,
  type Stored,
  type Use
} from './group-decision.ts'
import { GroupLoans, lateMsMax } from './group-loans.ts'
import type { GroupCaller, GroupOwner } from './group-owner.ts'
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
import { GroupSync, syncMs, type SyncSuccess } from './group-sync.ts'
import { RollbackCheck } from './rollback-check.ts'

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
  /** A member has changes that the store has lost, so the group gets a gap. */
  wentBack(name: GroupName): void
  /** The `since` of this user was ignored, because the group is another's. */
  moveDenied(name: GroupName, user: string | undefined): void
  /** An attempt at a change has failed. @param isStored whether the record has room for its key */
  attemptFailed(name: GroupName, failure: Failure, isStored: boolean): void
}

/**
 * What keeps a run's position if this host crashes.
 * - `none`: nothing yet, so members get no reply. A record with handled changes does not count, since a reply may outdate them
 * - `record`: the stored record
 * - `member`: only the members, since the record is out of reach or cannot be created
 */
type Anchor = 'none' | 'record' | 'member'

/** The group since it last began at a position. */
interface Run {
  readonly session: FeedSession
  readonly group: GroupLoans
  /** Until this time, the run may not have caught up with what an earlier one delivered. */
  readonly repeatsUntilMs: number
  /** The `savedMs` of the record at which it began. */
  readonly recordMs: number | undefined
  anchor: Anchor
  isAwaiting: boolean
  /** The `generation` of the stored record; undefined until the group is known to have one. */
  resetId: number | undefined
  saved: GroupPlace | undefined
}

/** A request that waits for changes. */
interface Waiting {
  readonly pull: MemberPull
  readonly untilMs: number
}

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
/** The caller of a request that has passed no door. */
const embedder: GroupCaller = Object.freeze({ user: '', isProven: true, mayReset: true })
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
  #owner: GroupOwner | undefined
  /** Requests that wait for the record to be read, and (`#waiting`, by member) for changes. */
  #held: MemberPull[] = []
  readonly #waiting = new Map<string, Waiting>()
  readonly #sync = new GroupSync()
  readonly #rollback: RollbackCheck
  /** Members in this host's process. */
  readonly #local = new Set<string>()
  /** Keys that were lent since the record last named this thread. Another host may have served the group meanwhile. */
  readonly #doubtful = new Set<Key>()
  /** A thread that the record names, but that does not answer. */
  #silent: ThreadAddress | undefined
  /** `new` until a member is admitted. */
  #state: 'new' | 'serving' | 'ended' = 'new'
  #askedMs = Number.NEGATIVE_INFINITY

  /** @param now the start of a feed that begins now */
  constructor(name: GroupName, client: string | undefined, now: FeedStart, ports: GroupPorts) {
    this.#name = name
    this.client = client
    this.#ports = ports
    this.#rollback = new RollbackCheck(name.bucket, ports.feeds, () => this.#syncNow())
    // If the group turns out to be new, it begins now, and not only once that is known.
    this.#run = this.#runFrom(now, { since: '', mayRepeat: false }, undefined)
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
    return this.members + this.#held.length === 0 && !this.#sync.hasReplies
  }

  get hasEnded(): boolean {
    return this.#state === 'ended'
  }

  /** Handles a request for changes, a renewal or a leave. @param silent see `RelayPorts.takeOver` */
  pull(pull: MemberPull, silent?: ThreadAddress): void {
    // Without the record, this host would tell a member that it has lost its keys.
    if (!this.#isInRing) this.end()
    if (this.hasEnded) return this.#ports.reply(pull.replyTo, this.session.fault ?? closed)
    this.#silent = silent ?? this.#silent
    if (this.#use !== 'active' || this.#held.length > 0) {
      if (this.#held.length >= heldMax) return this.#ports.reply(pull.replyTo, crowded)
      this.#held.push(pull)
      return this.#syncNow()
    }
    this.#admit(pull)
    this.#serve()
    if (this.#sync.isWanted) this.#syncNow()
  }

  skip({ key, generation: resetId }: SkipFailingKey, done: (outcome: FailingKeySkipped['outcome'] | Fault) => void): void {
    if (this.#state !== 'serving' || resetId !== this.#run.resetId) return done('not-served')
    if (!this.#run.group.skip(`${this.#name.bucket}\0${key}` as Key)) return done('not-failing')
    this.#sync.replyAfter(why => done(why ?? 'skipped'))
    this.#syncNow()
  }

  tick(nowMs: number): void {
    const { group, saved } = this.#run
    if (!this.#isInRing) return this.end()
    group.tick()
    if (this.isPaused && nowMs - this.#askedMs >= lateMsMax) return this.end()
    for (const [member, { untilMs }] of this.#waiting) if (untilMs <= nowMs && this.#mayAnswer(member)) this.#answer(member)
    this.#serve()
    const needsSync = !this.isPaused || this.#sync.isFailing || saved?.members !== undefined
    if (this.#sync.isDue(nowMs) && needsSync) this.#syncNow()
  }

  /** @param why the reply to members that wait */
  end(why = closed): void {
    this.#state = 'ended'
    this.session.end()
    this.#rollback.end()
    for (const { replyTo } of this.#takePulls()) this.#ports.reply(replyTo, why)
    this.#sync.refuseAll(why)
  }

  /** A host that has left the ring cannot read the record, so it would not learn that another has taken over. */
  get #isInRing(): boolean {
    return hostNamed(this.#ports.feeds.view(), hostOf(this.#ports.records.thread)) !== undefined
  }

  /** Hosts that start together cannot read the record at first. Each would then serve the members that happen to reach it. */
  get #needsRecord(): boolean {
    return this.#state === 'new' && this.#ports.feeds.now() < this.#ports.startedMs + leaseMs
  }

  get #use(): Use {
    if (this.#state === 'new') return 'new'
    const silentMs = this.#ports.feeds.now() - this.#askedMs
    if (this.members === 0) return silentMs >= leaseMs ? 'unused' : 'empty'
    return this.#waiting.size === 0 && silentMs >= idleMs ? 'quiet' : 'active'
  }

  /** Removes all requests that wait. */
  #takePulls(): MemberPull[] {
    const pulls = [...[...this.#waiting.values()].map(({ pull }) => pull), ...this.#held.splice(0)]
    this.#waiting.clear()
    return pulls
  }

  #runFrom(start: FeedStart, { since, mayRepeat, handled, anchor }: Beginning, record: GroupRecord | undefined): Run {
    const { feeds, random, attemptFailed } = this.#ports
    const session = new FeedSession({ mayRepeat, ...start }, feeds)
    const group: GroupLoans = new GroupLoans(
      { bucket: this.#name.bucket, since, handled, pending: record?.pending },
      {
        now: feeds.now,
        wallMs: feeds.wallMs,
        firstNumber: () => Math.floor(random() * firstNumberMax),
        again: keys => session.again(keys),
        expectRepeats: toMs => session.expectRepeats(toMs),
        keepsPending: () => this.#run.resetId !== undefined && keepsPendingKeys(feeds.view()),
        failed: (failure, isStored) => attemptFailed(this.#name, failure, isStored)
      }
    )
    const repeatsUntilMs = mayRepeat ? feeds.now() + leaseMs : 0
    const [resetId, recordMs] = [record?.generation, record?.savedMs]
    return { session, group, repeatsUntilMs, recordMs, anchor: anchor ?? 'none', isAwaiting: false, resetId, saved: undefined }
  }

  /** A position that is of no use here, such as `sinceGap`, leads to a gap. If no position would do, the feed ends. */
  #begin(beginning: Beginning, record?: GroupRecord): void {
    const { since } = beginning
    const { feeds, records } = this.#ports
    const start = startOf(this.#name, since, feeds)
    if (isFault(start)) {
      this.#rollback.noteGap()
      const unknown = encodePosition(unknownPosition, feeds.placeOf(this.#name.bucket))
      const why = since === unknown ? start : startOf(this.#name, '', feeds)
      return isFault(why)
        ? this.end(why)
        : this.#begin({ ...beginning, since: unknown, mayRepeat: true, handled: undefined }, record)
    }
    const holders = this.#run.group.holders()
    const { resetId } = this.#run
    this.session.end()
    this.#run = this.#runFrom(start, beginning, record)
    this.#run.group.await(holders, feeds.now() + leaseMs, resetId !== undefined && resetId !== record?.generation)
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
    const { member, seen: lastReply, report, leavesAfter } = share
    const { feeds, reply } = this.#ports
    const { group } = this.#run
    this.#state = 'serving'
    this.#askedMs = feeds.now()
    if (lastReply !== 0 && !group.has(member)) this.#rollback.add(pull.since)
    if (!group.isMember(member)) {
      this.#sync.recordFirst(member)
      if (isLocal(pull, this.#ports.records.thread)) this.#local.add(member)
    }
    if (leavesAfter === undefined && report?.keeps !== undefined)
      return reply(replyTo, noChanges(this.#positionFor(pull), lastReply, group.renews(share, report)))
    const earlier = this.#waiting.get(member)?.pull
    this.#waiting.delete(member)
    if (earlier !== undefined) reply(earlier.replyTo, noChanges(earlier.since, earlier.share.seen))
    if (leavesAfter === undefined) {
      if (group.asks(share)) this.#sync.recordFirst(member)
      this.#waiting.set(member, { pull, untilMs: this.#askedMs + pull.waitMs })
      return
    }
    group.leaves(share, leavesAfter)
    this.#sync.replyAfter(why => reply(replyTo, why ?? noChanges(this.#positionFor(pull), lastReply)))
  }

  #positionFor({ since }: MemberPull): string {
    return this.#rollback.suspects(since) ? since : this.#run.group.position || since
  }

  /** Reads the record, follows it, and stores the position. If a sync is in flight, another follows it. */
  #syncNow(): void {
    const { records, feeds } = this.#ports
    if (this.hasEnded || !this.#sync.begin(feeds.now())) return
    const run = this.#run
    // The position also moves while the bucket has no changes. Otherwise the changes of other buckets would leave it behind.
    if (run.group.isConfirmed && this.#state === 'serving') this.#take(run)
    const { position } = run.group
    if (keepsGroups(feeds.view())) return records.read(this.#name, found => this.#onRead(found, run, position))
    this.#follow('unknown')
    this.#run.anchor = 'member'
    this.#onSynced('settled')
  }

  /** @param run the run before the read, and its `position` at that time */
  #onRead(found: FoundGroup | Fault, run: Run, position: string): void {
    if (this.hasEnded) return
    if (isFault(found) && this.#needsRecord) {
      this.#ports.failed(this.#name, found, true)
      return this.end(found)
    }
    this.#follow(isFault(found) ? 'unknown' : (found.record ?? 'none'))
    if (this.hasEnded) return
    if (isFault(found)) return this.#onSynced(found)
    const { record, rivals } = found
    const { group, saved } = this.#run
    for (const rival of rivals) if (this.#servesMembers(rival)) this.#awaitMembersOf(rival)
    if (!group.hasBegun) return this.#onSynced('settled')
    const isClaim = record?.writer !== this.#ports.records.thread && saved === undefined
    if (record !== undefined) return this.#save(found, group.position, record.generation, isClaim ? 'claimed' : 'settled')
    // A first position must be older than the read. Then it precedes any reply of a host that creates the group meanwhile.
    if (run === this.#run && position !== '') return this.#create(found, position)
    this.#onSynced('claimed')
  }

  /** Whether another thread wrote this record, and can be expected to serve the members that it names. */
  #servesMembers({ writer, members }: GroupRecord): boolean {
    const { records, feeds } = this.#ports
    return members !== undefined && writer !== records.thread && writer !== this.#silent && isServingThread(writer, feeds.view())
  }

  /** Carries out what `decide` says, and admits the requests that are held. */
  #follow(stored: Stored): void {
    this.#sync.enter('deciding')
    const record = recordIn(stored)
    if (record !== undefined) this.#settleDoubts(record)
    const facts = this.#factsWith(stored)
    const decision = decide(facts)
    if (decision.kind === 'move') return this.#moveTo(decision.to)
    if (decision.kind === 'end') {
      for (const { replyTo, since, share } of this.#held.splice(0)) this.#ports.reply(replyTo, noChanges(since, share.seen))
      return this.end()
    }
    this.#owner = ownerOf(facts)
    if (isMoveDenied(facts)) this.#ports.moveDenied(this.#name, facts.first?.caller?.user)
    if (decision.kind === 'start-over') this.#startOver(record)
    if (decision.kind === 'begin') this.#begin(decision, record)
    // Another host has served the group during this run, for example while this one was frozen.
    if (facts.writer === 'former' && record?.savedMs !== this.#run.recordMs) this.#run.group.expectRepeats()
    for (const pull of this.#held.splice(0)) this.#admit(pull)
    this.#sync.cover()
  }

  #startOver(record: GroupRecord | undefined): void {
    this.#rollback.end()
    this.#ports.wentBack(this.#name)
    this.#begin({ since: sinceGap, mayRepeat: true }, record)
  }

  #factsWith(stored: Stored): GroupFacts {
    const { group, resetId } = this.#run
    const record = recordIn(stored)
    const isOwn = record === undefined || record.writer === this.#ports.records.thread
    const pull = this.#held.find(({ share }) => share.leavesAfter === undefined)
    return {
      stored,
      writer: isOwn ? 'this' : this.#servesMembers(record) ? 'serving' : 'former',
      use: this.#use,
      resetId,
      owner: this.#owner,
      first: pull && {
        caller: pull.client === undefined ? embedder : pull.share.caller,
        since: pull.since,
        startsFirst: pull.share.startsFirst === true,
        member: pull.share.seen !== 0 ? 'continuing' : group.has(pull.share.member) ? 'known' : 'new'
      },
      hasRequests: this.#held.length > 0,
      needsGap: this.#rollback.needsGap
    }
  }

  /** If this run ends because another host has served the group, its members may have overwritten newer work of that host's. */
  #settleDoubts(record: GroupRecord): void {
    const { feeds, records } = this.#ports
    const isForeign = record.writer !== records.thread && record.generation === this.#run.resetId
    const hasMoved = this.#servesMembers(record)
    if (isForeign && !hasMoved && this.#use === 'active') return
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

  #create(found: FoundGroup, position: string): void {
    this.#sync.enter('counting')
    const { records, feeds } = this.#ports
    records.list(all => {
      if (this.hasEnded) return
      if (isFault(all)) return this.#onSynced(all)
      const excess = records.excess(all)
      // The group may have been served before: in another datacenter, or here without room for its record.
      const isInOtherDatacenter = all.some(other => other.dc !== records.dc && groupIdOf(other) === groupIdOf(this.#name))
      const hasNoPlace = this.#run.anchor === 'none' && [...this.#waiting.values()].every(({ pull }) => pull.since === '')
      const hasGap = hasNoPlace && (isInOtherDatacenter || excess !== undefined)
      if (hasGap) this.#begin({ since: sinceGap, mayRepeat: true })
      if (this.hasEnded) return
      if (excess === undefined) return this.#save(found, hasGap ? sinceGap : position, Math.floor(feeds.wallMs()), 'claimed')
      this.#run.anchor = 'member'
      this.#sync.postpone(feeds.now() + roomCheckMs)
      this.#onSynced(excess)
    })
  }

  #save({ record, rivals, seen }: FoundGroup, position: string, resetId: number, success: SyncSuccess): void {
    assert(position !== '', 'a group stores a position only once it has one')
    const run = this.#run
    const mayRepeat = !run.group.isSettled || this.#ports.feeds.now() < run.repeatsUntilMs
    const place: GroupPlace = {
      position,
      generation: resetId,
      mayRepeat,
      owner: this.#owner,
      ...this.#namedMembers(),
      ...run.group.kept()
    }
    const { handled } = place
    const isPlain = record !== undefined && (handled ?? record.handled) === undefined
    const isSaved = rivals.length === 0 && JSON.stringify(run.saved) === JSON.stringify(place)
    if (isSaved && (handled !== undefined || (isPlain && run.anchor !== 'none'))) return this.#onSynced(success)
    this.#sync.enter('storing')
    if (handled !== undefined) run.anchor = 'none'
    this.#ports.records.write(this.#name, place, seen, why => {
      run.saved = why === undefined ? place : undefined
      if (why === undefined) [run.resetId, this.#silent] = [resetId, undefined]
      if (isPlain || (why === undefined && handled === undefined)) run.anchor = 'record'
      this.#onSynced(why ?? success)
    })
  }

  #namedMembers(): Pick<GroupPlace, 'members' | 'localMembers'> {
    const members = this.#run.group.holders().slice(0, namedMembersMax).sort()
    const local = members.filter(name => this.#local.has(name))
    return { members: members.length === 0 ? undefined : members, localMembers: local.length === 0 ? undefined : local }
  }

  #onSynced(outcome: SyncSuccess | Fault): void {
    if (this.hasEnded) return
    if (isFault(outcome)) {
      this.#ports.failed(this.#name, outcome, !this.#sync.isFailing)
      if (this.#run.anchor === 'none' || !this.#isInRing) return this.end(outcome)
    }
    this.#sync.answer(outcome)
    for (const member of this.#local) if (!this.#run.group.isMember(member)) this.#local.delete(member)
    this.#serve()
    this.#sync.enter('resting')
    if (this.#sync.isWanted) this.#syncNow()
  }

  #mayAnswer(member: string): boolean {
    return this.#run.anchor !== 'none' && this.#run.group.hasBegun && !this.#sync.holdsBack(member)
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
    if (isFault(pulled)) return this.#ports.reply(pull.replyTo, pulled)
    if (this.#doubtful.size < doubtfulMax) for (const { key } of pulled.changes) this.#doubtful.add(key)
    const position = this.#positionFor(pull)
    this.#ports.reply(pull.replyTo, { ...pulled, position, positionWithin: position })
  }
}

/** Whether a request comes from a program that has embedded this host. Doors name their client, and guests have other threads. */
function isLocal({ client, replyTo }: MemberPull, thread: ThreadAddress): boolean {
  return client === undefined && replyTo.address.startsWith(threadAddressOf(hostOf(thread), 'api'))
}
