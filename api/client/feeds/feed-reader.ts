import { type ChangesPulled, type FeedShare, type PullChanges, leaseMs } from '../../../actors/feed/feed-protocol.ts'
import { dataThreadOf, type HostView, isReachable } from '../../../actors/ring/ring-view.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { LeaseTerm } from '../../../runtime/time/lease-term.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { fault, type FaultCode, isFinal } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import { wireOfAll, wireOfSkippedNumbers } from '../../../model/wire-version.ts'
import { pause } from '../../../runtime/time/clock.ts'
import { cannotStartFirst, feedServerAt, knowsLeaving, knowsLoans, meetingPlace } from '../../feed-place.ts'
import { errorOf, StoreError } from '../../requests/errors.ts'
import { noProgress, type Progress, workMs } from './member-loan.ts'
import type { StoreCore } from '../../requests/store-core.ts'

/** The part of a client's cluster connection that a feed reader needs. */
export type FeedCore = Pick<StoreCore, 'ask' | 'clock' | 'isClosed' | 'routes' | 'view'>

export interface FeedTerms {
  readonly bucket: string
  /** Prefix of the keys, one character per byte. */
  readonly prefix: string
  /** '' to begin now, `first` for a snapshot and then its changes, or a position. */
  readonly since: string
  /** Host that is asked first. */
  readonly preferredHost?: string | undefined
  /** The group with which this consumer shares the changes. */
  readonly group?: string | undefined
  readonly startsFirst?: boolean | undefined
  /** Whether `failuresMax` applies only if a limit refuses the feed, such as that on the number of groups. */
  readonly outlastsOutages?: boolean | undefined
}

/**
 * Extra time allowed for an answer. The first answer takes longer if the host waits for other hosts before it starts the feed.
 */
const graceMs = 2_000
const firstGraceMs = 6_000
const retryMsMin = 50
const retryMsMax = 1_000
const avoidHostMs = 5_000
/** How long a member that has left keeps trying to report late work. */
const lateReportMsMax = 3_600_000

function isAtLimit({ code, limit }: StoreError): boolean {
  return code === 'rate_limited' || (code === 'overloaded' && limit !== undefined)
}

/** Follows the changes of a bucket. If a host does not answer, the reader continues from the same position on another host. */
export class FeedReader {
  readonly #core: FeedCore
  readonly #random: () => number
  readonly #options: FeedTerms
  /** Tells this consumer from all others. */
  readonly #name: string
  #since: string
  /** The host to stay with. In a group, it is set only if another host than the meeting place serves the group. */
  #host: string | undefined
  /** Requests that failed since the last answer. */
  #failures = 0
  /** Whether the host has begun the feed. */
  #isFollowing = false
  /** The host that got the last request for changes, and the lease that began when it was sent. */
  #asked: { readonly host: HostView; readonly term: LeaseTerm } | undefined = undefined
  /**
   * Hosts that did not answer, each with the time until which a group avoids it. A group cannot go by `Routes`: its members would
   * find different hosts slow, and so meet at different ones.
   */
  readonly #avoided = new Map<string, number>()

  constructor(core: FeedCore, random: () => number, options: FeedTerms) {
    this.#core = core
    this.#random = random
    this.#options = options
    this.#name = Array.from({ length: 3 }, () => Math.floor(random() * 2 ** 32).toString(36)).join('-')
    this.#since = options.since
    this.#host = options.preferredHost
  }

  /** After `next` has returned: the lease that its request began, and whether its host knows renewals. */
  get lease(): { readonly asked: LeaseTerm; readonly isRenewable: boolean } {
    return { asked: this.#asked!.term, isRenewable: knowsLoans(this.#asked!.host) }
  }

  /** Whether the numbers of a group's replies show the work of other members: see `ChangesPulled.number`. */
  get showsOthers(): boolean {
    const { view } = this.#core
    return view !== undefined && wireOfAll(view.hosts) >= wireOfSkippedNumbers
  }

  /**
   * Returns the next changes, or an empty list if none arrive within `waitMs`. Returns undefined once the signal is aborted or
   * the core is closed.
   * @param failuresMax number of consecutive host failures after which the call throws, unless a feed server may yet restart
   * @param progress what a member of a group has done with its last reply
   * @throws {StoreError} `bad_request` for an invalid position; `unauthorized` or `forbidden` if access has ended; otherwise the error of the last failure
   */
  async next(
    waitMs: number,
    failuresMax: number,
    signal?: AbortSignal,
    progress = noProgress
  ): Promise<ChangesPulled | undefined> {
    const { clock } = this.#core
    const isOver = (): boolean => signal?.aborted === true || this.#core.isClosed
    const restartedMs = clock.now() + limits.serviceRestartMsMax
    while (!isOver()) {
      const host = this.#chooseHost()
      const mayRestart = host !== undefined && clock.now() <= restartedMs
      const mayBeNew = this.#options.startsFirst === true && this.#since === ''
      if (mayBeNew && host !== undefined && !knowsLoans(host)) throw errorOf(cannotStartFirst)
      try {
        if (host === undefined) throw errorOf(fault('unavailable', 'no host of the ring can be reached: try again in a moment'))
        this.#asked = { host, term: new LeaseTerm(clock, leaseMs) }
        const pulled = await this.#ask(host, waitMs, this.#isFollowing ? graceMs : firstGraceMs, progress)
        this.#since = pulled.position
        this.#failures = 0
        this.#isFollowing = true
        return pulled
      } catch (error) {
        if (!(error instanceof StoreError) || isFinal(error.code)) throw error
        const mayPass = this.#options.outlastsOutages === true ? !isAtLimit(error) : mayRestart && error.code === 'unavailable'
        if (++this.#failures >= failuresMax && !mayPass) throw error
        if (host !== undefined) this.#avoid(host)
        await pause(clock, backoffMs(this.#failures, retryMsMin, retryMsMax / 2, this.#random()), signal)
      }
    }
    return undefined
  }

  /** See `LoanPorts.renew`. */
  async renew(progress: Progress): Promise<boolean | undefined> {
    if (this.#core.isClosed) return false
    const host = this.#chooseHost()
    if (host === undefined || !knowsLoans(host)) return undefined
    try {
      return (await this.#ask(host, 0, graceMs, progress)).isHeld
    } catch (error) {
      if (error instanceof StoreError && isFinal(error.code)) return false
      this.#avoid(host)
      return undefined
    }
  }

  /**
   * Ends the feed at its host, or leaves the group. It never fails: a host that does not get the message does the same a little
   * later. But only the member knows of work that it has done too late, so it repeats such a report in the background.
   */
  async end(progress = noProgress): Promise<void> {
    const asked = this.#asked?.host
    if (asked === undefined) return
    if (this.#options.group === undefined) {
      const { bucket, prefix } = this.#options
      const message = { kind: 'pull-changes', bucket, prefix, since: this.#since, waitMs: 0, reader: this.#name, ends: true }
      if (knowsLoans(asked)) await this.#core.ask(feedServerAt(asked, message), message, graceMs).catch(() => {})
      return
    }
    // Only the host that has sent a reply can confirm it, unless it passes the request on.
    let why = await this.#leave(knowsLoans(asked) ? this.#chooseHost() : asked, progress)
    // If the host has just stopped, the next one would wait for this member.
    if (why === 'unavailable' && knowsLoans(asked)) why = await this.#leave(this.#chooseHost(), progress)
    const keys = progress.report?.keys
    if (why !== undefined && keys?.isLate === true && keys.handled.length + keys.begun.length > 0) void this.#reportLate(progress)
  }

  /** @returns the code of a temporary failure */
  async #leave(host: HostView | undefined, progress: Progress): Promise<FaultCode | undefined> {
    if (host === undefined) return 'unavailable'
    try {
      if (knowsLeaving(host)) await this.#ask(host, 0, graceMs, progress)
      return undefined
    } catch (error) {
      if (!(error instanceof StoreError) || isFinal(error.code)) return undefined
      this.#avoid(host)
      return error.code
    }
  }

  async #reportLate(progress: Progress): Promise<void> {
    const { clock } = this.#core
    for (const endMs = clock.now() + lateReportMsMax; !this.#core.isClosed && clock.now() < endMs; ) {
      await pause(clock, retryMsMax)
      if ((await this.#leave(this.#chooseHost(), progress)) === undefined) return
    }
  }

  /** Leaves out what the host would misread. */
  async #ask(host: HostView, waitMs: number, extraMs: number, { seen, report, leavesAfter }: Progress): Promise<ChangesPulled> {
    const { bucket, prefix, group, startsFirst } = this.#options
    const member = this.#name
    const isNewHost = knowsLoans(host)
    let share: FeedShare | undefined
    if (group !== undefined)
      share = isNewHost ? { group, member, seen, leavesAfter, startsFirst, report, workMs } : { group, member, seen, leavesAfter }
    const reader = isNewHost && group === undefined ? member : undefined
    const message: Omit<PullChanges, 'replyTo'> = {
      kind: 'pull-changes',
      bucket,
      prefix,
      since: this.#since,
      waitMs,
      share,
      reader
    }
    const pulled = await this.#core.ask<ChangesPulled>(feedServerAt(host, message), message, waitMs + extraMs)
    this.#host = pulled.servedBy ?? this.#host
    return pulled
  }

  #avoid(host: HostView): void {
    const nowMs = this.#core.clock.now()
    this.#host = undefined
    this.#isFollowing = false
    this.#avoided.set(host.name, nowMs + avoidHostMs)
    this.#core.routes?.foundLate(threadAddressOf(host.name, dataThreadOf(host, 0)), graceMs, nowMs)
  }

  /** Stays with a host as long as it answers, because that host remembers what it has delivered. */
  #chooseHost(): HostView | undefined {
    const reachable = (this.#core.view?.hosts ?? []).filter(isReachable)
    const same = reachable.find(({ name }) => name === this.#host)
    if (this.#options.group !== undefined) return this.#meetingPlace(reachable, this.#options.group, same)
    const host = same ?? this.#anyQuick(reachable)
    this.#host = host?.name
    return host
  }

  #anyQuick(reachable: readonly HostView[]): HostView | undefined {
    const slow = this.#core.routes?.slowHosts(this.#core.clock.now())
    const quick = reachable.filter(({ name }) => slow?.has(name) !== true)
    const hosts = quick.length > 0 ? quick : reachable
    return hosts[Math.floor(this.#random() * hosts.length)]
  }

  /** All members of a group choose the same host, provided that they see the same hosts. */
  #meetingPlace(reachable: readonly HostView[], group: string, serving: HostView | undefined): HostView | undefined {
    const nowMs = this.#core.clock.now()
    const answering = reachable.filter(({ name }) => (this.#avoided.get(name) ?? 0) < nowMs)
    // A host of an earlier release would not pass requests on, so its members would be served beside the others.
    if (serving !== undefined && answering.includes(serving) && reachable.every(knowsLoans)) return serving
    return meetingPlace(answering.length > 0 ? answering : reachable, group)
  }
}
