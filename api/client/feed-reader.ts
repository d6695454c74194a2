import type { ChangesPulled, FeedShare, PullChanges } from '../../actors/feed/feed-protocol.ts'
import { type HostView, isReachable } from '../../actors/ring/ring-view.ts'
import { fault } from '../../model/fault.ts'
import { pause } from '../../runtime/time/clock.ts'
import { feedServerAt, knowsLeaving, meetingPlace } from '../feed-place.ts'
import { errorOf, StoreError } from './errors.ts'
import type { StoreCore } from './store-core.ts'

/** The part of a client's cluster connection that a feed reader needs. */
export type FeedCore = Pick<StoreCore, 'ask' | 'clock' | 'isClosed' | 'view'>

export interface FeedTerms {
  readonly bucket: string
  /** Prefix of the keys, one character per byte. */
  readonly prefix: string
  /** '' to begin now, `first` for a snapshot and then its changes, or a position. */
  readonly since: string
  /** Host that is asked first. */
  readonly preferredHost?: string | undefined
  /** The group with which this consumer shares the changes, and the consumer's name in that group. */
  readonly share?: Pick<FeedShare, 'group' | 'member'> | undefined
}

/**
 * Extra time allowed for an answer. The first answer takes longer if the host waits for other hosts before it starts the feed.
 */
const graceMs = 2_000
const firstGraceMs = 6_000
const retryMsMin = 50
const retryMsMax = 1_000
const avoidHostMs = 5_000
/** Errors that another host would answer, too. */
const finalCodes: readonly string[] = ['bad_request', 'unauthorized', 'forbidden']

/** Follows the changes of a bucket. If a host does not answer, the reader continues from the same position on another host. */
export class FeedReader {
  readonly #core: FeedCore
  readonly #random: () => number
  readonly #options: FeedTerms
  #since: string
  #host: string | undefined
  /** Requests that failed since the last answer. */
  #failures = 0
  /** Whether the host has begun the feed. */
  #isFollowing = false
  /** Sequence number of the last reply, if this consumer is a member of a group. */
  #seen = 0
  /** The host that got the last request. */
  #asked: HostView | undefined = undefined
  /** Hosts that did not answer, each with the time until which a group avoids it. */
  readonly #avoided = new Map<string, number>()

  constructor(core: FeedCore, random: () => number, options: FeedTerms) {
    this.#core = core
    this.#random = random
    this.#options = options
    this.#since = options.since
    this.#host = options.preferredHost
  }

  /**
   * Returns the next changes, or an empty list if none arrive within `waitMs`. Returns undefined once the signal is aborted or
   * the core is closed.
   * @param failuresMax number of consecutive host failures after which the call throws
   * @throws {StoreError} `bad_request` for an invalid position; `unauthorized` or `forbidden` if access has ended; otherwise the error of the last failure
   */
  async next(waitMs: number, failuresMax: number, signal?: AbortSignal): Promise<ChangesPulled | undefined> {
    const { bucket, prefix, share } = this.#options
    const isOver = (): boolean => signal?.aborted === true || this.#core.isClosed
    while (!isOver()) {
      const host = (this.#asked = this.#chooseHost())
      const extraMs = this.#isFollowing ? graceMs : firstGraceMs
      const shared = share === undefined ? {} : { share: { ...share, seen: this.#seen } }
      const message: Omit<PullChanges, 'replyTo'> = {
        kind: 'pull-changes',
        bucket,
        prefix,
        since: this.#since,
        waitMs,
        ...shared
      }
      try {
        if (host === undefined) throw errorOf(fault('unavailable', 'no host of the ring can be reached: try again in a moment'))
        const pulled = await this.#core.ask<ChangesPulled>(feedServerAt(host, message), message, waitMs + extraMs)
        this.#since = pulled.position
        this.#seen = pulled.number ?? 0
        this.#failures = 0
        this.#isFollowing = true
        return pulled
      } catch (error) {
        if (!(error instanceof StoreError) || finalCodes.includes(error.code) || ++this.#failures >= failuresMax) throw error
        this.#host = undefined
        this.#isFollowing = false
        if (host !== undefined) this.#avoided.set(host.name, this.#core.clock.now() + avoidHostMs)
        await pause(this.#core.clock, Math.min(retryMsMax, retryMsMin * 2 ** this.#failures), signal)
      }
    }
    return undefined
  }

  /** Leaves the group. It never fails: if the host does not get the message, it passes the changes on a little later. */
  async leave(confirmed: Pick<FeedShare, 'seen' | 'leavesAfter'>): Promise<void> {
    const { bucket, prefix, share } = this.#options
    const host = this.#asked
    if (share === undefined || host === undefined || !knowsLeaving(host)) return
    const message = { kind: 'pull-changes', bucket, prefix, since: this.#since, waitMs: 0, share: { ...share, ...confirmed } }
    await this.#core.ask(feedServerAt(host, message), message, graceMs).catch(() => {})
  }

  /** Stays with a host as long as it answers, because that host remembers what it has delivered. */
  #chooseHost(): HostView | undefined {
    const reachable = (this.#core.view?.hosts ?? []).filter(isReachable)
    if (this.#options.share !== undefined) return this.#meetingPlace(reachable, this.#options.share.group)
    const same = reachable.find(({ name }) => name === this.#host)
    const host = same ?? reachable[Math.floor(this.#random() * reachable.length)]
    this.#host = host?.name
    return host
  }

  /** All members of a group choose the same host, provided that they see the same hosts. */
  #meetingPlace(reachable: readonly HostView[], group: string): HostView | undefined {
    const nowMs = this.#core.clock.now()
    const answering = reachable.filter(({ name }) => (this.#avoided.get(name) ?? 0) < nowMs)
    return meetingPlace(answering.length > 0 ? answering : reachable, group)
  }
}
