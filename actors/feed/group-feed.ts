import { assert } from '../../model/assertion.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { encodePosition } from '../../model/feed-position.ts'
import { FeedGroup, lateMsMax, memberMsMax } from './feed-group.ts'
import type { FeedPorts } from './feed-ports.ts'
import { type ChangesPulled, type FeedShare, type PullChanges, sinceFirst } from './feed-protocol.ts'
import { FeedSession, startOf, unknownPosition } from './feed-session.ts'
import type { GroupName } from './group-protocol.ts'
import {
  type FoundGroup,
  groupIdOf,
  type GroupPlace,
  type GroupRecord,
  type GroupRecords,
  keepsGroups,
  sinceGap
} from './group-records.ts'

/** A member's request. */
export interface MemberPull extends FeedShare, Pick<PullChanges, 'since' | 'replyTo'> {
  readonly untilMs: number
}

export interface GroupPorts {
  readonly feeds: FeedPorts
  readonly records: GroupRecords
  random(): number
  reply(to: PullChanges['replyTo'], reply: ChangesPulled | Fault): void
  /** The record could not be read or stored. @param isFirst whether the attempt before had succeeded */
  failed(name: GroupName, why: Fault, isFirst: boolean): void
}

/** The group since it last began at a position. */
interface Run {
  readonly session: FeedSession
  readonly group: FeedGroup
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

/** How often a group with members reads its record, and stores its position if that has moved. */
const syncMs = 1_000
/** How often a group beyond the limit, which lives in memory, looks for room for its record. */
const roomCheckMs = 30_000
/** After this long without a request, the members may have been served by another host. */
const idleMs = memberMsMax / 2
/** Replies are numbered from a random start below this, so that a number from another host confirms nothing here. */
const firstNumberMax = 2 ** 30
const closed = fault('unavailable', 'this host no longer serves the group: ask again')

/**
 * One feed for all members of a group, kept in step with the group's record.
 * @see docs/decisions/0050-groups.md
 */
export class GroupFeed {
  /** The client that started the group. */
  readonly client: string | undefined
  readonly #name: GroupName
  readonly #ports: GroupPorts
  #run: Run
  /** By member: requests that wait for the record to be read, and (`#pulls`) for changes. */
  readonly #held = new Map<string, MemberPull>()
  readonly #pulls = new Map<string, MemberPull>()
  /** Members that have left. They get their reply after a sync that began later. */
  readonly #left: MemberPull[] = []
  /** `new` until a member is admitted. */
  #state: 'new' | 'serving' | 'ended' = 'new'
  #askedMs = Number.NEGATIVE_INFINITY
  #syncAtMs = 0
  #isSyncing = false
  #isFailing = false

  constructor(name: GroupName, client: string | undefined, ports: GroupPorts) {
    this.#name = name
    this.client = client
    this.#ports = ports
    // If the group turns out to be new, it begins now, and not only once that is known.
    this.#run = this.#runFrom('', false, undefined)
    this.#serve()
  }

  get session(): FeedSession {
    return this.#run.session
  }

  get members(): number {
    return this.#run.group.activeMembers(this.#ports.feeds.now())
  }

  /** Whether no member has asked for a while. Such a group does not count as a watcher, and may be closed to make room. */
  get isPaused(): boolean {
    return this.members + this.#held.size + this.#left.length === 0
  }

  get hasEnded(): boolean {
    return this.#state === 'ended'
  }

  pull(pull: MemberPull): void {
    if (this.#isIdle) {
      this.#held.set(pull.member, pull)
      return this.#syncNow()
    }
    this.#admit(pull)
    this.#serve()
  }

  /** @param handled see `FeedShare.leavesAfter` */
  leave(pull: MemberPull, handled: number): void {
    for (const pulls of [this.#held, this.#pulls]) {
      const earlier = pulls.get(pull.member)
      pulls.delete(pull.member)
      if (earlier !== undefined) this.#ports.reply(earlier.replyTo, noChanges(earlier))
    }
    if (!this.#run.group.has(pull.member)) return this.#ports.reply(pull.replyTo, noChanges(pull))
    this.#run.group.leaves(pull.member, pull.seen, handled)
    this.#left.push(pull)
    this.#serve()
    this.#syncNow()
  }

  tick(nowMs: number): void {
    const { group, isAnchored } = this.#run
    const mayConfirm = group.expire(nowMs)
    if (this.isPaused && !mayConfirm && nowMs - this.#askedMs >= lateMsMax) return this.end()
    for (const [member, { untilMs }] of this.#pulls) if (untilMs <= nowMs && isAnchored && group.hasBegun) this.#answer(member)
    this.#serve()
    if (nowMs >= this.#syncAtMs && (!this.isPaused || this.#isFailing)) this.#syncNow()
  }

  /** @param why the reply to members that wait */
  end(why = closed): void {
    this.#state = 'ended'
    this.session.end()
    for (const pull of [...this.#held.values(), ...this.#pulls.values(), ...this.#left.splice(0)])
      this.#ports.reply(pull.replyTo, why)
    this.#held.clear()
    this.#pulls.clear()
  }

  get #isIdle(): boolean {
    return this.members === 0 || (this.#pulls.size === 0 && this.#ports.feeds.now() - this.#askedMs >= idleMs)
  }

  /** A position that is of no use here, such as `sinceGap`, leads to a gap. */
  #runFrom(since: string, mayRepeat: boolean, generation: number | undefined, handled?: readonly string[]): Run {
    const { feeds } = this.#ports
    const start = startOf(this.#name, since, feeds)
    if (isFault(start)) return this.#runFrom(encodePosition(unknownPosition, feeds.placeOf(this.#name.bucket)), true, generation)
    return {
      session: new FeedSession({ mayRepeat, ...start }, feeds),
      group: new FeedGroup(since === sinceFirst ? '' : since, () => Math.floor(this.#ports.random() * firstNumberMax), handled),
      repeatsUntilMs: mayRepeat ? feeds.now() + memberMsMax : 0,
      isAnchored: false,
      isAwaiting: false,
      generation,
      saved: undefined
    }
  }

  #begin(since: string, mayRepeat: boolean, generation?: number, handled?: readonly string[]): void {
    this.session.end()
    this.#run = this.#runFrom(since, mayRepeat, generation, handled)
    for (const pull of this.#pulls.values()) this.#admit(pull)
  }

  #admit(pull: MemberPull): void {
    this.#state = 'serving'
    this.#askedMs = this.#ports.feeds.now()
    this.#run.group.asks(pull.member, pull.seen, this.#askedMs)
    this.#pulls.set(pull.member, pull)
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
    const left = this.#left.length
    const done = (why?: Fault): void => this.#onSynced(left, why)
    if (!keepsGroups(this.#ports.feeds.view())) {
      this.#follow('unknown')
      this.#run.isAnchored = true
      return done()
    }
    records.read(this.#name, found => {
      if (this.hasEnded) return
      this.#follow(isFault(found) ? 'unknown' : (found.record ?? 'none'))
      if (this.hasEnded) return
      if (isFault(found)) return done(found)
      if (!this.#run.group.hasBegun) return done()
      if (found.record !== undefined) return this.#save(found, this.#run.group.position, found.record.generation, done)
      // A first position must be older than the read. Then it precedes any reply of a host that creates the group meanwhile.
      if (run === this.#run && position !== '') return this.#create(found, position, done)
      this.#syncAtMs = 0
      done()
    })
  }

  /** Begins again at another position if the record or a new member asks for that, and admits the members that wait. */
  #follow(stored: GroupRecord | 'none' | 'unknown'): void {
    const { group, generation } = this.#run
    const record = typeof stored === 'string' ? undefined : stored
    const [first] = this.#held.values()
    const isReset = record !== undefined && record.generation !== generation
    const hasMoved = record !== undefined && record.writer !== this.#ports.records.thread && this.#isIdle
    const isRemoved = stored === 'none' && generation !== undefined && this.members === 0
    if (first === undefined && this.#isIdle && (isReset || hasMoved || isRemoved || this.#state === 'new')) return this.end()
    const isAlone = this.members === 0 && this.#ports.feeds.now() - this.#askedMs >= memberMsMax
    if (isAlone && first?.seen === 0 && first.since !== '' && !group.has(first.member))
      this.#begin(first.since, record?.mayRepeat ?? false, record?.generation)
    else if (isReset || hasMoved) this.#begin(record.position, record.mayRepeat, record.generation, record.handled)
    else if (first !== undefined && (isRemoved || this.#state === 'new')) {
      const isContinuing = first.seen !== 0
      const since = first.since === '' && isContinuing ? sinceGap : first.since
      if (since !== '' || isRemoved) this.#begin(since, isContinuing)
      // A member that brings its position can go on while the record is out of reach.
      this.#run.isAnchored = stored === 'unknown' && first.since !== ''
    }
    for (const pull of this.#held.values()) this.#admit(pull)
    this.#held.clear()
  }

  #create(found: FoundGroup, position: string, done: (why?: Fault) => void): void {
    const { records, feeds } = this.#ports
    records.list(all => {
      if (this.hasEnded) return
      if (isFault(all)) return done(all)
      const excess = records.excess(all)
      // The group may have been served before: in another datacenter, or here without room for its record.
      const isInOtherDatacenter = all.some(other => other.dc !== records.dc && groupIdOf(other) === groupIdOf(this.#name))
      const hasNoPlace = !this.#run.isAnchored && [...this.#pulls.values()].every(({ since }) => since === '')
      const hasGap = hasNoPlace && (isInOtherDatacenter || excess !== undefined)
      if (hasGap) this.#begin(sinceGap, true)
      if (excess === undefined) return this.#save(found, hasGap ? sinceGap : position, Math.floor(feeds.wallMs()), done)
      this.#run.isAnchored = true
      if (this.#syncAtMs !== 0) this.#syncAtMs = feeds.now() + roomCheckMs
      done(excess)
    })
  }

  #save({ record, seen }: FoundGroup, position: string, generation: number, done: (why?: Fault) => void): void {
    assert(position !== '', 'a group stores a position only once it has one')
    const run = this.#run
    const handled = run.group.handled()
    const mayRepeat = !run.group.isSettled || this.#ports.feeds.now() < run.repeatsUntilMs
    const place = { position, generation, mayRepeat, handled }
    const isPlain = record !== undefined && (handled ?? record.handled) === undefined
    if (isPlain && run.isAnchored && run.saved?.position === position && run.saved.mayRepeat === mayRepeat) return done()
    if (handled !== undefined) run.isAnchored = false
    this.#ports.records.write(this.#name, place, seen, why => {
      run.saved = why === undefined ? place : undefined
      if (why === undefined) run.generation = generation
      run.isAnchored ||= isPlain || (why === undefined && handled === undefined)
      done(why)
    })
  }

  /** @param left number of members that had left when the sync began */
  #onSynced(left: number, why: Fault | undefined): void {
    if (this.hasEnded) return
    if (why !== undefined) this.#ports.failed(this.#name, why, !this.#isFailing)
    this.#isFailing = why !== undefined
    if (why !== undefined && !this.#run.isAnchored) return this.end(why)
    for (const { replyTo, seen } of this.#left.splice(0, left))
      this.#ports.reply(replyTo, why ?? noChanges({ seen, since: this.#run.group.position }))
    this.#serve()
    this.#isSyncing = false
    if (this.#syncAtMs === 0) this.#syncNow()
  }

  #serve(): void {
    const run = this.#run
    const { group } = run
    if (run.isAnchored) for (const member of this.#pulls.keys()) if (group.hasNews(member)) this.#answer(member)
    if (run.isAwaiting || group.isFull || (group.hasBegun && this.members === 0)) return
    run.isAwaiting = true
    run.session.await(() => {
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
    const pull = this.#pulls.get(member)!
    this.#pulls.delete(member)
    const { group } = this.#run
    // The request has waited so long that its member counts as gone.
    const pulled = group.isMember(member) ? group.give(member, this.#ports.feeds.now()) : closed
    this.#ports.reply(pull.replyTo, pulled)
  }
}

/** A reply that leaves a member where it is. */
export function noChanges({ since: position, seen: number }: Pick<MemberPull, 'since' | 'seen'>): ChangesPulled {
  return { kind: 'changes-pulled', gap: undefined, changes: [], isCurrent: false, position, positionWithin: position, number }
}
