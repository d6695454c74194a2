import { FeedGroup } from './feed-group.ts'
import type { ChangesPulled, PullChanges } from './feed-protocol.ts'
import type { FeedSession } from './feed-session.ts'

interface Pull {
  readonly replyTo: PullChanges['replyTo']
  readonly untilMs: number
}

/** One feed for all members of a group. */
export class GroupFeed {
  readonly session: FeedSession
  /** The client that started the group. */
  readonly client: string | undefined
  readonly #group: FeedGroup
  readonly #reply: (to: PullChanges['replyTo'], pulled: ChangesPulled) => void
  readonly #now: () => number
  readonly #pulls = new Map<string, Pull>()
  #isAwaiting = false

  /** @param since position at which the group begins; '' if it begins now */
  constructor(
    session: FeedSession,
    since: string,
    reply: (to: PullChanges['replyTo'], pulled: ChangesPulled) => void,
    client: string | undefined,
    now: () => number
  ) {
    this.#now = now
    this.session = session
    this.client = client
    this.#group = new FeedGroup(since)
    this.#reply = reply
  }

  /** Reply addresses of the members that wait for changes. */
  get waiting(): PullChanges['replyTo'][] {
    return [...this.#pulls.values()].map(pull => pull.replyTo)
  }

  /** Whether no member has asked for a while. Such a group does not count as a watcher, and may be closed to make room. */
  get isPaused(): boolean {
    return this.#group.isPaused(this.#now())
  }

  has(member: string): boolean {
    return this.#group.has(member)
  }

  pull(member: string, seen: number, pull: Pull, nowMs: number): void {
    this.#group.asks(member, seen, nowMs)
    this.#pulls.set(member, pull)
    this.#serve()
  }

  /** @returns false if the last member is gone */
  tick(nowMs: number): boolean {
    if (!this.#group.expire(nowMs)) return false
    for (const [member, { untilMs }] of this.#pulls) if (untilMs <= nowMs && this.#group.hasBegun) this.#answer(member)
    this.#serve()
    return true
  }

  #serve(): void {
    for (const member of this.#pulls.keys()) if (this.#group.hasNews(member)) this.#answer(member)
    if (this.#isAwaiting || this.#group.isFull) return
    this.#isAwaiting = true
    this.session.await(() => {
      this.#isAwaiting = false
      const pulled = this.session.take()
      if (pulled === undefined) return
      this.#group.take(pulled)
      this.#serve()
    })
  }

  #answer(member: string): void {
    const { replyTo } = this.#pulls.get(member)!
    this.#pulls.delete(member)
    this.#reply(replyTo, this.#group.give(member, this.#now()))
  }
}
