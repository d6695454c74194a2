import { hostOf, type ThreadAddress, threadAddressOf } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import { type Fault, fault, isFault } from '../../../model/fault.ts'
import { encodePosition } from '../../../model/feed-position.ts'
import type { Key } from '../../../model/key.ts'
import { hostNamed, type RingView } from '../../ring/ring-view.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { type ChangesPulled, leaseMs, noChanges, type PullChanges } from '../feed-protocol.ts'
import { type FeedStart, startOf, unknownPosition } from '../feed-session.ts'
import { type Beginning, decide, type GroupFacts, isMoveDenied, ownerOf, type Use } from './group-decision.ts'
import { GroupLease, hostLeaseMs } from './group-lease.ts'
import { type GroupStart, lateMsMax, unnamedMembers } from './group-loans.ts'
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
  mergedRecord,
  sinceGap
} from './group-records.ts'
import { isServingThread, type MemberPull } from './group-relays.ts'
import { GroupRun } from './group-run.ts'
import { GroupSync } from './group-sync.ts'
import { RollbackCheck } from './rollback-check.ts'

export interface GroupPorts {
  readonly feeds: FeedPorts
  readonly records: GroupRecords
  /** When the feed server started, and whether any of its groups has since ended while members could hold keys. */
  readonly history: { readonly startedMs: number; hasLeftMembers: boolean }
  random(): number
  reply(to: PullChanges['replyTo'], reply: ChangesPulled | Fault): void
  /** Another thread serves the group, and has to get its requests. @param hasLost whether this one had members */
  moved(name: GroupName, to: ThreadAddress, hasLost: boolean): void
  /** Handles a request as if it had just arrived. @param silent see `RelayPorts.takeOver` */
  pullAgain(pull: MemberPull, silent: ThreadAddress | undefined): void
  /** The record could not be read or stored. */
  failed(name: GroupName, why: Fault): void
  /** A member has changes that the store has lost, so the group gets a gap. */
  wentBack(name: GroupName): void
  /** The `since` of this user was ignored, because the group is another's. */
  moveDenied(name: GroupName, user: string | undefined): void
  /** An attempt at a change has failed. @param isStored whether the record has room for its key */
  attemptFailed(name: GroupName, failure: Failure, isStored: boolean): void
}

/** A request that waits for changes. */
interface Waiting {
  readonly pull: MemberPull
  readonly untilMs: number
}

/** A renewal whose reply waits for the lease. */
interface Renewal {
  readonly pull: MemberPull
  readonly isHeld: boolean
}

/** How often a group beyond the limit, which lives in memory, looks for room for its record. */
const roomCheckMs = 30_000
/** Least time that a host waits for the members that it had before its restart. Live ones renew more often. */
const awaitMsMin = 3_000
/** Most members that a record names. */
const namedMembersMax = 1_000
/** Most requests that wait for the record to be read. */
const heldMax = 4_096
/** The caller of a request that has passed no door. */
const embedder: GroupCaller = Object.freeze({ user: '', isProven: true, mayReset: true })
const closed = fault('unavailable', 'this host no longer serves the group: send the request again')
/** Its code is not `unavailable`, since a host that has relayed the request would then take the group over. */
const outdated = fault(
  'overloaded',
  'a later request from the same group member has replaced this one: if you did not send another request, try again in a moment'
)
const crowded = fault(
  'overloaded',
  `${heldMax} requests are already waiting for the position of the group: try again in a moment`
)

/**
 * Serves the members of a group while it holds the group's lease, and keeps the group's record up to date. It ends as soon as
 * another thread has written that record, so nothing that it has in memory can be outdated by another host's work.
 * @see docs/decisions/0050-groups.md
 */
export class GroupServer {
  /** The client that started the group. */
  readonly client: string | undefined
  readonly #name: GroupName
  readonly #ports: GroupPorts
  readonly #lease: GroupLease
  readonly #sync = new GroupSync()
  readonly #rollback: RollbackCheck
  #run: GroupRun
  #owner: GroupOwner | undefined
  /** Requests that are admitted only after the record has been read. */
  readonly #held: MemberPull[] = []
  /** Admitted requests without a reply, by member. */
  readonly #waiting = new Map<string, Waiting>()
  readonly #renewals = new Map<string, Renewal>()
  /** Members in this host's process. */
  readonly #local = new Set<string>()
  /** A thread that the record names, but that does not answer. */
  #silent: ThreadAddress | undefined
  /** Set if the run awaits only members of an earlier process of this thread: when that process had ended. */
  #formerEndedMs: number | undefined
  #askedMs = Number.NEGATIVE_INFINITY

  /** @param now the start of a feed that begins now */
  constructor(name: GroupName, client: string | undefined, now: FeedStart, ports: GroupPorts) {
    this.#name = name
    this.client = client
    this.#ports = ports
    this.#lease = new GroupLease(ports.feeds)
    this.#rollback = new RollbackCheck(name.bucket, ports.feeds, () => this.#syncNow())
    // If the group turns out to be new, it begins now, and not only once that is known.
    this.#run = this.#runFrom(now, { since: '', mayRepeat: false }, undefined)
    this.#serve()
  }

  get members(): number {
    return this.#run.loans.size
  }

  /** Whether no member has asked for a while. Such a group does not count as a watcher, and may be closed to make room. */
  get isIdle(): boolean {
    return this.members + this.#held.length === 0 && !this.#sync.hasReplies
  }

  get hasEnded(): boolean {
    return this.#lease.state === 'ended'
  }

  /** Handles a request for changes, a renewal or a leave. @param silent see `RelayPorts.takeOver` */
  pull(pull: MemberPull, silent?: ThreadAddress): void {
    if (this.hasEnded) return this.#ports.reply(pull.replyTo, this.#run.fault ?? closed)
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
    if (this.hasEnded || resetId !== this.#run.resetId) return done('not-served')
    if (!this.#run.loans.skip(`${this.#name.bucket}\0${key}` as Key)) return done('not-failing')
    this.#sync.replyAfter(why => done(why ?? 'skipped'))
    this.#syncNow()
  }

  /** A host that has left the ring is about to exit, and would leave its members waiting for a reply. */
  follow(view: RingView): void {
    if (hostNamed(view, hostOf(this.#ports.records.thread)) === undefined) this.end()
    else if (!this.hasEnded) this.#run.follow(view)
  }

  tick(nowMs: number): void {
    const { loans, saved } = this.#run
    loans.tick()
    if (this.isIdle && nowMs - this.#askedMs >= lateMsMax) return this.end()
    for (const [member, { untilMs }] of this.#waiting) if (untilMs <= nowMs && this.#mayAnswer(member)) this.#answer(member)
    this.#serve()
    const needsSync = !this.isIdle || this.#sync.isFailing || saved?.members !== undefined
    if (this.#sync.isDue(nowMs) && needsSync) this.#syncNow()
  }

  /** @param why the reply to members that wait */
  end(why = closed): void {
    this.#ports.history.hasLeftMembers ||= this.#run.loans.holders().length > 0
    this.#lease.end()
    this.#run.end()
    this.#rollback.end()
    this.#refuse([...this.#takeAdmitted(), ...this.#held.splice(0)], why)
    this.#sync.refuseAll(why)
  }

  get #use(): Use {
    if (this.#lease.state === 'starting') return 'new'
    if (this.members > 0) return 'active'
    return this.#ports.feeds.now() - this.#askedMs >= leaseMs ? 'unused' : 'empty'
  }

  /** Removes the admitted requests of all members, or of some. */
  #takeAdmitted(isTaken: (member: string) => boolean = () => true): MemberPull[] {
    return [this.#renewals, this.#waiting].flatMap(requests =>
      [...requests].flatMap(([member, { pull }]) => (isTaken(member) && requests.delete(member) ? pull : []))
    )
  }

  #refuse(pulls: readonly MemberPull[], why: Fault): void {
    for (const { replyTo } of pulls) this.#ports.reply(replyTo, why)
  }

  #runFrom(start: FeedStart, beginning: Beginning & Omit<GroupStart, 'bucket'>, resetId: number | undefined): GroupRun {
    const { feeds, random, attemptFailed } = this.#ports
    return new GroupRun(start, { bucket: this.#name.bucket, ...beginning }, resetId, {
      feeds,
      random,
      failed: (failure, isStored) => attemptFailed(this.#name, failure, isStored),
      progressed: isFirst => {
        this.#serve()
        if (isFirst && this.#lease.state !== 'starting') this.#syncNow()
      }
    })
  }

  /** A position that is of no use here, such as `sinceGap`, leads to a gap. If no position would do, the feed ends. */
  #begin(beginning: Beginning, record?: GroupRecord, writer: GroupFacts['writer'] = 'this'): void {
    const { since } = beginning
    const { feeds, history } = this.#ports
    const start = startOf(this.#name, since, feeds)
    if (isFault(start)) {
      this.#rollback.noteGap()
      const unknown = encodePosition(unknownPosition, feeds.placeOf(this.#name.bucket))
      const why = since === unknown ? start : startOf(this.#name, '', feeds)
      return isFault(why)
        ? this.end(why)
        : this.#begin({ ...beginning, since: unknown, mayRepeat: true, handled: undefined }, record, writer)
    }
    const { loans, resetId } = this.#run
    const isStarting = this.#lease.state === 'starting'
    // After a restart, the leases stem from the earlier process, and the members in that process have ended.
    const isRestart = isStarting && writer === 'this' && !history.hasLeftMembers
    const ended = (isRestart && record?.localMembers) || []
    const holders = isStarting ? (record?.members ?? []).filter(name => !ended.includes(name)) : loans.holders()
    // Only a new group begins now. Any holders belong to the one that was removed.
    const awaited = since === '' ? [] : holders
    const superseded = resetId !== undefined && resetId !== record?.generation ? awaited : []
    this.#formerEndedMs = isRestart ? history.startedMs : undefined
    this.#run.end()
    this.#run = this.#runFrom(start, { ...beginning, pending: record?.pending, awaited, superseded }, record?.generation)
    this.#lease.claim()
    for (const pull of this.#takeAdmitted()) this.#admit(pull)
  }

  /** From now on, no other host can renew its lease. */
  #limitWait(): void {
    const nowMs = this.#ports.feeds.now()
    const membersEndMs = (this.#formerEndedMs ?? nowMs) + hostLeaseMs + leaseMs
    this.#run.loans.limitWait(nowMs + hostLeaseMs, Math.max(membersEndMs, nowMs + awaitMsMin))
  }

  /** Takes in a request's report at once. Only the reply needs the lease: without a reply, the member repeats its report. */
  #admit(pull: MemberPull): void {
    const { share, replyTo } = pull
    const { member, seen: lastReply, report, leavesAfter } = share
    const { feeds, reply } = this.#ports
    const { loans } = this.#run
    const isRenewal = leavesAfter === undefined && report?.keeps !== undefined
    if (leavesAfter === undefined && !isRenewal && loans.isOutdated(share)) return reply(replyTo, outdated)
    if (this.#lease.state === 'starting') this.#lease.claim()
    this.#askedMs = feeds.now()
    if (lastReply !== 0 && !loans.has(member)) this.#rollback.add(pull.since)
    if (!loans.isInStep(share)) this.#suspend(member, loans.isMember(member) ? 'read' : 'write')
    if (isLocal(pull, this.#ports.records.thread)) this.#local.add(member)
    const earlier = (isRenewal ? this.#renewals : this.#waiting).get(member)?.pull
    if (earlier !== undefined)
      reply(earlier.replyTo, this.#lease.covers(member) ? noChanges(earlier.since, earlier.share.seen) : outdated)
    if (isRenewal) return void this.#renewals.set(member, { pull, isHeld: loans.renews(share, report) })
    this.#waiting.delete(member)
    if (leavesAfter === undefined) {
      if (loans.asks(share)) this.#suspend(member, 'write')
      return void this.#waiting.set(member, { pull, untilMs: this.#askedMs + pull.waitMs })
    }
    loans.leaves(share, leavesAfter)
    this.#sync.replyAfter(why => reply(replyTo, why ?? noChanges(this.#positionFor(pull), lastReply)))
  }

  #suspend(member: string, until: 'write' | 'read'): void {
    this.#lease.suspend(member, until)
    this.#sync.want()
  }

  #positionFor({ since }: MemberPull): string {
    return this.#rollback.suspects(since) ? since : this.#run.loans.position || since
  }

  /** Reads the record, follows it, and stores the position. If a sync is in flight, another follows it. */
  #syncNow(): void {
    const { records, feeds } = this.#ports
    if (this.hasEnded || !this.#sync.begin(feeds.now())) return
    const run = this.#run
    // The position also moves while the bucket has no changes. Otherwise the changes of other buckets would leave it behind.
    if (run.loans.isConfirmed && this.#lease.state !== 'starting') run.take()
    const { position } = run.loans
    this.#lease.beginRead()
    if (keepsGroups(feeds.view())) return records.read(this.#name, found => this.#onRead(found, run, position))
    this.#decide(undefined)
    if (!this.hasEnded) this.#waiveLease(undefined)
  }

  /** @param run the run before the read, and its `position` at that time */
  #onRead(found: FoundGroup | Fault, run: GroupRun, position: string): void {
    if (this.hasEnded) return
    if (isFault(found)) return this.#onReadFailed(found)
    this.#decide(found)
    if (this.hasEnded) return
    const { record } = found
    const { loans } = this.#run
    if (!loans.hasBegun) return this.#onSynced(undefined)
    if (record !== undefined) {
      this.#lease.confirm()
      this.#serve()
      return this.hasEnded ? undefined : this.#save(found, loans.position, record.generation)
    }
    // A first position must be older than the read. Then it precedes any reply of a host that creates the group meanwhile.
    if (run === this.#run && position !== '') return this.#create(found, position)
    this.#sync.want()
    this.#onSynced(undefined)
  }

  #onReadFailed(why: Fault): void {
    this.#sync.enter('deciding')
    if (this.#lease.state === 'unrecorded') for (const pull of this.#held.splice(0)) this.#admit(pull)
    this.#refuse(this.#held.splice(0), why)
    if (this.#lease.rule.withoutRecord === 'refuse') this.#refuse(this.#takeAdmitted(), why)
    this.#sync.cover()
    this.#onSynced(why)
  }

  /** Carries out what `decide` says, and admits the requests that are held. */
  #decide(found: FoundGroup | undefined): void {
    this.#sync.enter('deciding')
    const facts = this.#factsWith(found)
    const { record, writer } = facts
    const decision = decide(facts)
    if (decision.kind === 'move') return this.#giveWay(decision.to)
    if (decision.kind === 'lost') return this.#giveWay(undefined)
    if (decision.kind === 'end') {
      for (const { replyTo, since, share } of this.#held.splice(0)) this.#ports.reply(replyTo, noChanges(since, share.seen))
      return this.end()
    }
    this.#owner = ownerOf(facts)
    if (isMoveDenied(facts)) this.#ports.moveDenied(this.#name, facts.first?.caller?.user)
    if (decision.kind === 'start-over') {
      this.#rollback.end()
      this.#ports.wentBack(this.#name)
      this.#begin({ since: sinceGap, mayRepeat: true }, record)
    }
    if (decision.kind === 'begin') this.#begin(decision, record, writer)
    for (const pull of this.#held.splice(0)) this.#admit(pull)
    this.#sync.cover()
  }

  #factsWith(found: FoundGroup | undefined): GroupFacts {
    const { loans, resetId } = this.#run
    const pull = this.#held.find(({ share }) => share.leavesAfter === undefined)
    return {
      record: found && mergedRecord(found),
      writer: found === undefined ? 'this' : this.#writerOf(found),
      use: this.#use,
      resetId,
      owner: this.#owner,
      first: pull && {
        caller: pull.client === undefined ? embedder : pull.share.caller,
        since: pull.since,
        startsFirst: pull.share.startsFirst === true,
        member: pull.share.seen !== 0 ? 'continuing' : loans.has(pull.share.member) ? 'known' : 'new'
      },
      hasRequests: this.#held.length > 0,
      needsGap: this.#rollback.needsGap
    }
  }

  /** Of concurrent records, all hosts take the same one as the latest. So only one of their writers claims the group again. */
  #writerOf({ record, rivals }: FoundGroup): GroupFacts['writer'] {
    const { records, feeds } = this.#ports
    if (record === undefined || [record, ...rivals].every(({ writer }) => writer === records.thread)) return 'this'
    const { writer, members } = record
    const isOther = writer !== records.thread && writer !== this.#silent
    return isOther && members !== undefined && isServingThread(writer, feeds.view()) ? 'serving' : 'former'
  }

  /** Ends this server, and passes its requests on. @param to the thread that serves the group; undefined if none does */
  #giveWay(to: ThreadAddress | undefined): void {
    const pulls = [...this.#takeAdmitted(), ...this.#held.splice(0)]
    this.end()
    if (to !== undefined) this.#ports.moved(this.#name, to, this.members > 0)
    for (const pull of pulls)
      if (to !== undefined && pull.share.isRelayed === true) this.#ports.reply(pull.replyTo, closed)
      else this.#ports.pullAgain(pull, this.#silent)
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
      const hasNoPlace = this.#lease.state === 'claiming' && [...this.#waiting.values()].every(({ pull }) => pull.since === '')
      const hasGap = hasNoPlace && (isInOtherDatacenter || excess !== undefined)
      if (hasGap) this.#begin({ since: sinceGap, mayRepeat: true })
      if (this.hasEnded) return
      if (excess === undefined) return this.#save(found, hasGap ? sinceGap : position, Math.floor(feeds.wallMs()))
      this.#sync.postpone(feeds.now() + roomCheckMs)
      this.#waiveLease(excess)
    })
  }

  #waiveLease(why: Fault | undefined): void {
    if (this.#lease.state === 'claiming') this.#limitWait()
    this.#lease.waive()
    this.#onSynced(why)
  }

  #save({ record, rivals, seen }: FoundGroup, position: string, resetId: number): void {
    assert(position !== '', 'a group stores a position only once it has one')
    const run = this.#run
    const place: GroupPlace = {
      position,
      generation: resetId,
      mayRepeat: run.mayRepeat,
      owner: this.#owner,
      ...this.#namedMembers(),
      ...run.loans.kept()
    }
    const onWritten = (why: Fault | undefined): void => {
      if (this.hasEnded) return
      run.saved = why === undefined ? place : undefined
      if (why === undefined) {
        run.resetId = resetId
        if (this.#lease.state === 'claiming') this.#limitWait()
        this.#lease.endWrite()
      } else
        this.#refuse(
          this.#takeAdmitted(member => this.#lease.awaitsWrite(member)),
          why
        )
      this.#onSynced(why)
    }
    this.#lease.beginWrite()
    if (record !== undefined && rivals.length === 0 && JSON.stringify(run.saved) === JSON.stringify(place))
      return onWritten(undefined)
    this.#sync.enter('storing')
    this.#ports.records.write(this.#name, place, seen, onWritten)
  }

  #namedMembers(): Pick<GroupPlace, 'members' | 'localMembers'> {
    const all = this.#run.loans.holders()
    const members = (all.length > namedMembersMax ? [unnamedMembers, ...all.slice(0, namedMembersMax)] : all).sort()
    const local = members.filter(name => this.#local.has(name))
    return { members: members.length === 0 ? undefined : members, localMembers: local.length === 0 ? undefined : local }
  }

  #onSynced(why: Fault | undefined): void {
    if (why !== undefined) {
      this.#ports.failed(this.#name, why)
      if (this.#lease.rule.withoutRecord === 'end') return this.end(why)
    }
    const { loans } = this.#run
    this.#sync.answer(why)
    if (this.#lease.state === 'serving') this.#silent = undefined
    for (const member of this.#local) if (!loans.isMember(member)) this.#local.delete(member)
    this.#lease.retain(member => loans.isMember(member))
    this.#serve()
    this.#sync.enter('resting')
    if (this.#sync.isWanted || (why === undefined && this.#lease.needsRead)) this.#syncNow()
  }

  #mayAnswer(member: string): boolean {
    return this.#lease.covers(member) && this.#run.loans.hasBegun
  }

  #serve(): void {
    if (this.hasEnded) return
    const run = this.#run
    if (run.fault !== undefined) return this.end(run.fault)
    for (const [member, { pull, isHeld }] of this.#renewals) {
      if (!this.#lease.covers(member)) continue
      this.#renewals.delete(member)
      this.#ports.reply(pull.replyTo, noChanges(this.#positionFor(pull), pull.share.seen, isHeld))
    }
    for (const member of this.#waiting.keys()) if (run.loans.hasNews(member) && this.#mayAnswer(member)) this.#answer(member)
    run.pull()
  }

  #answer(member: string): void {
    const { pull } = this.#waiting.get(member)!
    const { loans } = this.#run
    // The request may have waited so long that its member counts as gone.
    const pulled = loans.isMember(member) ? loans.give(member, this.#waiting.size) : closed
    this.#waiting.delete(member)
    if (isFault(pulled)) return this.#ports.reply(pull.replyTo, pulled)
    const position = this.#positionFor(pull)
    this.#ports.reply(pull.replyTo, { ...pulled, position, positionWithin: position })
  }
}

/** Whether a request comes from a program that has embedded this host. Doors name their client, and guests have other threads. */
function isLocal({ client, replyTo }: MemberPull, thread: ThreadAddress): boolean {
  return client === undefined && replyTo.address.startsWith(threadAddressOf(hostOf(thread), 'api'))
}
