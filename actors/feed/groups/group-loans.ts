import { assert } from '../../../model/assertion.ts'
import type { Key } from '../../../model/key.ts'
import { type ChangesPulled, type FeedShare, leaseMs, lentChangesMax, type MemberReport, wholeReply } from '../feed-protocol.ts'
import { type BacklogPorts, type Delivery, GroupBacklog, lentByOtherHost } from './group-backlog.ts'
import { GroupProgress, type Notice, type Notices } from './group-progress.ts'
import type { GroupPlace } from './group-records.ts'

/** How long a member is remembered after its lease has ended. A group without members stays in memory for this long. */
export const lateMsMax = 600_000
const lateMembersMax = 1_024
/** Stands in a record for the members that it has no room for. The next host waits for it in vain. */
export const unnamedMembers = '*'
/** Number of changes in a member's first reply. Later ones grow by this factor at most, up to `lentChangesMax`. */
const replyGrowth = 4
/** Unless a member asks for less, a reply has as many changes as it handles in this time, judging by its previous reply. */
const workMsDefault = leaseMs / 4

/** The group reads no further while this many keys can be lent. More would only wait, and burden the garbage collector. */
const readAheadKeys = 10 * lentChangesMax

/** The changes of one reply. */
interface Loan {
  /**
   * Only while it is `held` are its keys kept from other members. It is `lapsed` after the member's lease has ended, and `void` if
   * the member's time has run out or this host has not lent it.
   */
  state: 'held' | 'lapsed' | 'void'
  /** Number of changes that the member has reported as handled, and (`open`) the later ones that it has not given back. */
  handled: number
  open: Delivery[]
  readonly size: number
  /** A reply has either notices or changes. */
  readonly notices: Notices
  /** When it began, when it was last renewed, and when `handled` last rose. */
  readonly lentMs: number
  renewedMs: number
  progressMs: number
}

interface Member {
  /** Time of its last request or reply. */
  heardMs: number
  /** Whether it waits for its first reply. */
  isNew: boolean
  /** Whether it has asked for its last reply again. */
  isAskingAgain: boolean
  /** Most changes in its next reply. */
  size: number
  /** Number of the reply that `loan` stands for, of the one that its last request confirmed, and of the last one from here. */
  number: number | undefined
  confirmed: number | undefined
  lastNumber: number
  /** Whether another member has had changes since its last reply. */
  isOvertaken: boolean
  loan: Loan
  /** Notices for its next reply. */
  due: Notices
}

export interface GroupLoansPorts extends BacklogPorts {
  now(): number
  /** The number after which the replies to a new member are counted. */
  firstNumber(): number
}

/** Where a group begins. */
export interface GroupStart extends Pick<GroupPlace, 'handled' | 'pending'> {
  readonly bucket: string
  /** '' if the group begins where its feed does. */
  readonly since: string
  /** Members of an earlier run, which may still hold keys. Nothing is lent until they have reported, or their leases have ended. */
  readonly awaited?: readonly string[]
  /** Those of them whose changes are from before a reset. If they fail, the group does not take that up. */
  readonly superseded?: readonly string[]
}

/**
 * Consumers that share the changes of a bucket under one group name. A member borrows keys with each reply, and holds them until
 * it reports on them or its lease ends. All changes before the group's position are confirmed or pending.
 */
export class GroupLoans {
  readonly #ports: GroupLoansPorts
  readonly #progress: GroupProgress
  readonly #backlog: GroupBacklog
  readonly #members = new Map<string, Member>()
  /** Members whose lease has ended, but that may still be working. The oldest comes first. */
  readonly #late = new Map<string, Member>()
  /** See `GroupStart`. Each awaited member has the end of the lease that it has renewed here, if any. */
  readonly #awaited: Map<string, number>
  readonly #superseded: Set<string>
  /** See `limitWait`. */
  #formerHostEndsMs = Number.POSITIVE_INFINITY
  #waitEndsMs = Number.POSITIVE_INFINITY
  /** A gap waits until all before it is confirmed. Otherwise an earlier put could be taken for a key that still exists. */
  #afterGap: ChangesPulled | undefined = undefined
  /** Nothing is lent while members handle this gap. Otherwise one of them could forget keys that another has got since. */
  #gap: Notice | undefined = undefined

  constructor({ bucket, since, handled = [], pending = [], awaited = [], superseded = [] }: GroupStart, ports: GroupLoansPorts) {
    assert(since !== '' || awaited.length === 0, 'a group that waits for members has a position, since its feed starts later')
    this.#ports = ports
    this.#awaited = new Map(awaited.map(name => [name, Number.NEGATIVE_INFINITY]))
    this.#superseded = new Set(superseded)
    this.#progress = new GroupProgress(since, handled)
    this.#backlog = new GroupBacklog(this.#progress, ports)
    this.#backlog.restore(bucket, pending)
  }

  get position(): string {
    return this.#progress.position
  }

  /** Whether the group has its starting position. */
  get hasBegun(): boolean {
    return this.position !== ''
  }

  /** Whether the position has passed all that the group has taken. */
  get isConfirmed(): boolean {
    return this.#progress.isConfirmed
  }

  /** Whether all members have left, and none has received anything after the position. */
  get isSettled(): boolean {
    return this.isConfirmed && this.#members.size + this.#awaited.size === 0
  }

  get isAwaiting(): boolean {
    return this.#awaited.size > 0
  }

  get isFull(): boolean {
    return this.#progress.isFull || this.#backlog.lendable >= readAheadKeys || this.#afterGap !== undefined
  }

  /** Number of members whose lease has not ended. */
  get size(): number {
    return this.#members.size
  }

  /** Members that may hold keys. */
  holders(): string[] {
    return [...new Set([...this.#awaited.keys(), ...this.#members.keys()])]
  }

  /** What the group's record needs besides the position. `handled` is set only while the group has no members. */
  kept(): Pick<GroupPlace, 'handled' | 'pending' | 'failingCount'> {
    const handled = this.#members.size > 0 ? [] : this.#progress.handled(this.#backlog)
    const pending = this.#backlog.pending()
    return {
      handled: handled.length === 0 ? undefined : handled,
      pending: pending.length === 0 ? undefined : pending,
      failingCount: this.#backlog.failingCount || undefined
    }
  }

  has(name: string): boolean {
    return this.#members.has(name) || this.#late.has(name)
  }

  isMember(name: string): boolean {
    return this.#members.has(name)
  }

  /** Whether a request follows the member's last exchange with this run. If not, the member may have asked another host. */
  isInStep({ member, seen }: FeedShare): boolean {
    return this.#members.get(member)?.number === seen
  }

  /** Whether a member has had later replies since it sent this request for changes, which may have waited at a frozen host. */
  isOutdated({ member: name, seen, report }: FeedShare): boolean {
    const member = this.#members.get(name)
    if (member === undefined || member.number !== member.lastNumber) return false
    // A consumer may also start over under its old name.
    const mayStartOver = seen === 0 && report?.keys === undefined && member.loan.open.length === 0
    return seen !== member.number && seen !== member.confirmed && !mayStartOver
  }

  /**
   * Sets the end of the wait for the awaited members, once the earlier host is certain to stop.
   * @param hostEndsMs when that host's lease has ended @param membersEndMs when the leases that it has granted have ended
   */
  limitWait(hostEndsMs: number, membersEndMs: number): void {
    this.#formerHostEndsMs = hostEndsMs
    this.#waitEndsMs = membersEndMs
  }

  /** See `GroupBacklog.readPending`. */
  readPending(): void {
    this.#backlog.readPending()
  }

  /**
   * Handles a member's request for changes, which ends its loan. If it is a copy of the request before, the reply may or may not
   * have arrived. So the loan stays, and the member gets the same reply again.
   * @returns whether the member has worked on keys that it did not hold. The record must be stored before it gets a reply.
   */
  asks(share: FeedShare): boolean {
    const { report = { handled: wholeReply, hasFailed: false } } = share
    const member = this.#members.get(share.member)
    if (member === undefined || !this.#mayHaveReply(member, share)) return this.#endLoan(share, report, !report.hasFailed)
    member.isAskingAgain = true
    member.heardMs = this.#ports.now()
    return false
  }

  /** Removes a member. What it has not handled can go to the others at once. */
  leaves(share: FeedShare, leavesAfter: number): void {
    this.#endLoan(share, share.report ?? { handled: leavesAfter, hasFailed: leavesAfter === 0 }, leavesAfter > 0)
    this.#members.delete(share.member)
    this.#awaited.delete(share.member)
  }

  /** Extends a member's lease. @returns whether it still holds the changes that it keeps */
  renews(share: FeedShare, report: MemberReport): boolean {
    const { member: name, seen: lastReply, handlerTimeoutMs = Number.POSITIVE_INFINITY } = share
    const member = this.#hear(name)
    if (member.number === undefined) this.#adopt(share, member, report)
    // A later request has overtaken this one.
    if (lastReply !== member.number) return false
    const { loan } = member
    loan.renewedMs = member.heardMs
    if (loan.state !== 'held') this.#noteWork(member)
    this.#takeHandled(loan, report.handled)
    const isOverdue = member.heardMs - loan.progressMs >= handlerTimeoutMs
    const hasFailed = report.hasFailed || isOverdue
    if (loan.state === 'held' && hasFailed) this.#backlog.fail(loan.open, false)
    const givenBack = loan.open.splice(report.hasFailed ? 1 : (report.keeps ?? 0))
    if (hasFailed) loan.state = 'void'
    if (loan.state === 'held') this.#backlog.giveBack(givenBack, false)
    // If the member does not name its keys, all are kept from the others until it is done.
    if (this.#awaited.has(name) && report.keys === undefined && !hasFailed) this.#awaited.set(name, member.heardMs + leaseMs)
    else this.#noteReport(member, share)
    this.#advance()
    return loan.state === 'held'
  }

  /** Adds the changes of a reply of the feed. They belong to no member until one asks. */
  take(pulled: ChangesPulled): void {
    assert(this.#afterGap === undefined, 'a group takes no changes while a gap waits')
    assert(!this.isAwaiting, 'a group takes no changes while members of an earlier run may hold keys')
    if (pulled.gap !== undefined && !this.isConfirmed) {
      this.#afterGap = pulled
      return
    }
    const part = this.#progress.add(pulled)
    if (part.gap !== undefined) this.#backlog.forgetClosed()
    for (const change of pulled.changes) this.#backlog.add(change, part)
    if (part.gap !== undefined) {
      this.#gap = part.gap
      for (const member of this.#members.values()) member.due = { gap: part.gap }
      this.#backlog.readPending()
    }
    this.#advance()
  }

  /** Whether there is anything to send to the member. Its first reply is always sent, since it carries the position. */
  hasNews(name: string): boolean {
    const member = this.#members.get(name)
    if (member === undefined || !this.hasBegun) return false
    return (
      member.isNew || member.isAskingAgain || hasNotice(member.due) || (this.#gap === undefined && this.#backlog.lendable > 0)
    )
  }

  /** The next reply to a member that has asked. @param asking number of members that wait, which get equal shares */
  give(name: string, asking: number): ChangesPulled {
    const member = this.#members.get(name)
    assert(member !== undefined, 'only a member gets changes')
    member.heardMs = this.#ports.now()
    if (member.isAskingAgain) for (const delivery of member.loan.open) delivery.isRepeated = true
    else this.#lend(member, asking)
    member.isNew = member.isAskingAgain = false
    const { loan, number } = member
    const { position } = this
    const changes = loan.open.map(delivery => this.#backlog.changeOf(delivery))
    const { gap, current } = loan.notices
    const isCurrent = current !== undefined
    return { kind: 'changes-pulled', gap: gap?.text, changes, isCurrent, position, positionWithin: position, number }
  }

  /** See `GroupBacklog.skip`. */
  skip(key: Key): boolean {
    const wasFailing = this.#backlog.skip(key)
    this.#advance()
    return wasFailing
  }

  /** Ends the leases and pauses that are over. */
  tick(): void {
    const nowMs = this.#ports.now()
    for (const [name, untilMs] of this.#awaited) if (Math.max(untilMs, this.#waitEndsMs) <= nowMs) this.#awaited.delete(name)
    for (const [name, member] of this.#members) {
      if (nowMs - member.heardMs < leaseMs) continue
      this.#members.delete(name)
      this.#late.set(name, member)
      if (member.loan.state !== 'held') continue
      member.loan.state = 'lapsed'
      this.#backlog.fail(member.loan.open, true)
    }
    for (const [name, { heardMs }] of this.#late) {
      if (nowMs - heardMs < lateMsMax && this.#late.size <= lateMembersMax) break
      this.#late.delete(name)
    }
    this.#backlog.tick()
    this.#advance()
  }

  /** Whether a request is a copy of the one before the member's last reply, and the member may still be working on that reply. */
  #mayHaveReply({ confirmed, number, lastNumber, loan }: Member, { seen }: FeedShare): boolean {
    return seen === confirmed && seen !== number && number === lastNumber && this.#ports.now() - loan.renewedMs < leaseMs
  }

  #lend(member: Member, asking: number): void {
    assert(member.loan.open.length === 0, 'a member gets changes only after it has reported on the earlier ones')
    const notices = member.due
    member.due = {}
    const isLending = this.#gap === undefined && !hasNotice(notices)
    const lent = isLending ? this.#backlog.lend(member.size, Math.ceil(this.#backlog.lendable / asking)) : []
    member.loan = loanOf('held', lent, 0, member.heardMs, notices)
    member.lastNumber += member.isOvertaken ? 2 : 1
    member.number = member.lastNumber
    member.isOvertaken = false
    if (lent.length > 0) this.#noteWork(member)
  }

  /**
   * Ends the wait for a member that has reported, unless it can still return to its earlier host and get more. That host refuses
   * it once its own lease has ended, or once the member brings the number of a reply from here.
   */
  #noteReport({ heardMs, lastNumber }: Member, { member, seen }: FeedShare): void {
    if (seen === lastNumber || heardMs >= this.#formerHostEndsMs) this.#awaited.delete(member)
  }

  #noteWork(worker: Member): void {
    for (const member of this.#members.values()) member.isOvertaken ||= member !== worker
  }

  /** The member of a request, which joins if it is new or late. */
  #hear(name: string): Member {
    const heardMs = this.#ports.now()
    let member = this.#members.get(name)
    if (member === undefined) {
      member = this.#late.get(name) ?? newMember(this.#ports.firstNumber(), heardMs)
      member.isNew = true
      member.due = this.#progress.announced
      member.isOvertaken = this.#late.delete(name)
      this.#members.set(name, member)
    }
    member.heardMs = heardMs
    return member
  }

  /** @param hasNoted whether the member has handled the notices of the reply */
  #endLoan(share: FeedShare, report: MemberReport, hasNoted: boolean): boolean {
    const { member: name, seen: lastReply, workMs = workMsDefault } = share
    const member = this.#hear(name)
    member.isAskingAgain = false
    if (lastReply !== member.number) {
      this.#recall(member, report.keys === undefined)
      if (lastReply !== member.confirmed) this.#adopt(share, member, report)
    }
    this.#noteReport(member, share)
    const { loan } = member
    const wasLate = loan.state !== 'held' && loan.open.length > 0
    if (wasLate) this.#noteWork(member)
    this.#takeHandled(loan, report.handled)
    if (hasNoted) confirmNotices(loan.notices)
    member.due = stillDue(member)
    const [failed] = report.hasFailed ? loan.open : []
    if (loan.state === 'held' && failed !== undefined) this.#backlog.fail(loan.open, false)
    else if (loan.state === 'held') this.#backlog.giveBack(loan.open, false)
    else if (failed !== undefined) this.#backlog.repair(failed.key)
    if (loan.size > 0) member.size = sizeAfter(member, workMs)
    member.loan = loanOf('held', [], 0, member.heardMs)
    member.number = member.confirmed = lastReply
    this.#advance()
    return wasLate
  }

  /** Takes back a reply that was lost. @param mayHaveFailed whether the member may instead have got it, and started over */
  #recall(member: Member, mayHaveFailed: boolean): void {
    const { state, open } = member.loan
    if (state === 'held' && mayHaveFailed) this.#backlog.fail(open, true)
    else if (state === 'held') this.#backlog.giveBack(open, false)
    member.due = stillDue(member)
    member.loan = loanOf('held', [], 0, member.heardMs)
  }

  /** Takes over a loan from an earlier run. It still holds only if the member is awaited, since nothing was lent meanwhile. */
  #adopt({ member: name, seen: lastReply }: FeedShare, member: Member, { handled, keys }: MemberReport): void {
    const all = keys === undefined ? [] : [...keys.handled, ...keys.begun]
    const isNamed = this.#awaited.has(name)
    const isHeld = isNamed || this.#awaited.has(unnamedMembers)
    const open = all.map(key => (isHeld ? this.#backlog.hold(key) : lentByOtherHost(key)))
    if (this.#superseded.delete(name)) for (const delivery of open) delivery.isDone = true
    if (isHeld && (!isNamed || keys?.isLate === true)) for (const key of all) this.#backlog.repair(key)
    member.loan = loanOf(isHeld ? 'held' : 'void', open, handled - (keys?.handled.length ?? 0), member.heardMs)
    member.number = lastReply
  }

  #takeHandled(loan: Loan, handled: number): void {
    const done = loan.open.splice(0, Math.max(0, handled - loan.handled))
    if (done.length === 0) return
    loan.handled += done.length
    loan.progressMs = this.#ports.now()
    if (loan.state === 'held') for (const delivery of done) this.#backlog.confirm(delivery)
    else {
      for (const last of new Map(done.map(delivery => [delivery.key, delivery])).values())
        if (loan.state === 'lapsed') this.#backlog.confirmLate(last)
        else this.#backlog.repair(last.key)
    }
  }

  #advance(): void {
    const current = this.#progress.advance()
    if (current !== undefined) for (const member of this.#members.values()) member.due.current = current
    if (this.#gap?.state === 'confirmed' && ![...this.#members.values()].some(({ loan }) => hasNotice(loan.notices))) {
      this.#gap = undefined
      for (const { due } of this.#members.values()) due.gap = undefined
    }
    const pulled = this.#afterGap
    if (pulled === undefined || !this.isConfirmed) return
    this.#afterGap = undefined
    this.take(pulled)
  }
}

function newMember(lastNumber: number, heardMs: number): Member {
  const loan = loanOf('held', [], 0, heardMs)
  return {
    heardMs,
    isNew: true,
    isAskingAgain: false,
    isOvertaken: false,
    size: replyGrowth,
    number: undefined,
    confirmed: undefined,
    lastNumber,
    loan,
    due: {}
  }
}

function loanOf(state: Loan['state'], open: Delivery[], handled: number, nowMs: number, notices: Notices = {}): Loan {
  return { state, handled, open, size: open.length, notices, lentMs: nowMs, renewedMs: nowMs, progressMs: nowMs }
}

function hasNotice({ gap, current }: Notices): boolean {
  return (gap ?? current) !== undefined
}

function confirmNotices({ gap, current }: Notices): void {
  for (const notice of [gap, current]) if (notice !== undefined) notice.state = 'confirmed'
}

/** The notices for a member's next reply, with those of its last one that no member has confirmed. */
function stillDue({ due, loan: { notices } }: Member): Notices {
  const [gap, current] = [notices.gap, notices.current].map(notice => (notice?.state === 'announced' ? notice : undefined))
  return due.gap === undefined ? { gap, current: due.current ?? current } : due
}

/** Size of the next reply to a member that has just reported on its last one. */
function sizeAfter({ size, loan, heardMs }: Member, workMs: number): number {
  const handled = Math.max(1, Math.min(loan.handled, loan.size))
  const handledInTime = Math.floor((handled * workMs) / Math.max(1, heardMs - loan.lentMs))
  return Math.max(1, Math.min(handledInTime, Math.max(size, handled * replyGrowth), lentChangesMax))
}
