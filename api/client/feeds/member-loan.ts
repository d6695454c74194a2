import { type ChangesPulled, type FeedShare, leaseMs, wholeReply } from '../../../actors/feed/feed-protocol.ts'
import { LeaseTerm } from '../../../runtime/time/lease-term.ts'
import type { Cancellable, Clock } from '../../../runtime/time/clock.ts'

/** How much work a member asks for in one reply. */
export const workMs = 500
/** A member that is still busy with a reply after this time renews its lease, and gives back all that it has not begun. */
const firstRenewalMs = 2 * workMs
const renewalMs = 2_000
const retryMs = 200

/** What a member says about its last reply. */
export type Progress = Pick<FeedShare, 'seen' | 'report' | 'leavesAfter'>

/** The progress of a member that has had no reply yet. */
export const noProgress: Progress = Object.freeze({
  seen: 0,
  report: { handled: 0, hasFailed: false, keys: { handled: [], begun: [], isLate: false } }
})

export interface LoanPorts {
  /** The clock of requests, on which the host counts the lease, too. */
  readonly clock: Clock
  /** The program's clock, for the time of a handler. A test store can move it further than the other. */
  nowMs(): number
  readonly handlerTimeoutMs: number
  /** @returns whether the member still holds what it keeps; undefined if no host has said. It never rejects. */
  renew(progress: Progress): Promise<boolean | undefined>
}

/** One reply to a member of a group, while its loop works through it. It renews the member's lease until it is ended. */
export class MemberLoan {
  readonly #changes: ChangesPulled['changes']
  readonly #number: number
  readonly #ports: LoanPorts | undefined
  /** Numbers of changes, each at most the next: that a host has confirmed, that are handled, begun, and not given back. */
  #confirmed = 0
  #handled = 0
  #begun = 0
  #kept: number
  #begunMs: number
  /** The lease counts from when the last request was sent that a host has answered. */
  #leased: LeaseTerm
  #isLate = false
  /** Set if the change in hand could not be given to the loop. */
  #isUnread = false
  /** Whether the reply has a gap or the end of a snapshot, whose callback may take time like a handler. */
  readonly #hasNotice: boolean
  #timer: Cancellable | undefined
  #hasEnded = false

  /** @param ports undefined if the host has an earlier release. It confirms only whole replies, and knows no renewals. */
  constructor({ changes, number = 0, gap, isCurrent }: ChangesPulled, asked: LeaseTerm, ports: LoanPorts | undefined) {
    this.#changes = changes
    this.#number = number
    this.#ports = ports
    this.#kept = changes.length
    this.#leased = asked
    this.#hasNotice = gap !== undefined || isCurrent
    this.#begunMs = ports?.nowMs() ?? 0
    if (ports !== undefined && (changes.length > 0 || this.#hasNotice))
      this.#renewAfter(ports, Math.min(firstRenewalMs, ports.handlerTimeoutMs))
  }

  /** Whether the loop has a change that it has not confirmed. */
  get isBusy(): boolean {
    return this.#begun > this.#handled
  }

  /** @returns whether the loop may begin the next change. If not, it must not begin any further one of this reply. */
  begin(): boolean {
    if (this.#begun < this.#kept && this.#hasLapsed()) this.#kept = this.#begun
    if (this.#begun === this.#kept) return false
    this.#begun++
    this.#isUnread = false
    this.#begunMs = this.#ports?.nowMs() ?? 0
    return true
  }

  /** The change in hand fails with the next renewal, unless the loop reads on before that. */
  markUnread(): void {
    this.#isUnread = true
  }

  confirm(): void {
    this.#handled = this.#begun
  }

  /** Stops the renewals. @returns the report for the member's next request, in which a change in hand counts as failed */
  end(): Progress {
    this.#hasEnded = true
    this.#timer?.cancel()
    return this.#report(this.isBusy, undefined)
  }

  /** The report on a change that was in hand when the member left, and that the loop may have finished since. */
  lateReport(): Progress {
    const handled = this.#changes.slice(this.#handled, this.#begun).map(({ key }) => key)
    const report = { handled: this.#begun, hasFailed: false, keys: { handled, begun: [], isLate: true } }
    return { seen: this.#number, leavesAfter: this.#begun, report }
  }

  /** @param isAtEnd whether the loop has gone past the reply's changes and notices */
  leave(isAtEnd: boolean): Progress {
    return { leavesAfter: isAtEnd && this.#handled === this.#changes.length ? wholeReply : this.#handled, ...this.end() }
  }

  #hasLapsed(): boolean {
    return this.#ports !== undefined && this.#leased.leftMs(1) === 0
  }

  #report(hasFailed: boolean, keeps: number | undefined): Progress {
    const keysOf = (from: number, to: number) => this.#changes.slice(from, to).map(({ key }) => key)
    this.#isLate ||= this.#hasLapsed()
    const keys = {
      handled: keysOf(this.#confirmed, this.#handled),
      begun: keysOf(this.#handled, this.#begun),
      isLate: this.#isLate
    }
    return { seen: this.#number, report: { handled: this.#handled, hasFailed, keeps, keys } }
  }

  #renewAfter(ports: LoanPorts, delayMs: number): void {
    this.#timer = ports.clock.after(delayMs, () => void this.#renew(ports))
  }

  async #renew(ports: LoanPorts): Promise<void> {
    this.#kept = this.#begun
    const leftMs = (): number => this.#begunMs + ports.handlerTimeoutMs - ports.nowMs()
    const hasFailed = this.isBusy && (this.#isUnread || leftMs() <= 0)
    this.#isLate ||= hasFailed
    const handled = this.#handled
    const keeps = this.#begun - handled
    const asked = new LeaseTerm(ports.clock, leaseMs)
    const isHeld = await ports.renew(this.#report(hasFailed, keeps))
    if (this.#hasEnded) return
    if (isHeld === undefined) return this.#renewAfter(ports, retryMs)
    if (!isHeld) return void (this.#isLate = true)
    this.#leased = asked
    this.#confirmed = handled
    if (keeps > 0 || (this.#hasNotice && leftMs() > 0)) this.#renewAfter(ports, Math.max(0, Math.min(renewalMs, leftMs())))
  }
}
