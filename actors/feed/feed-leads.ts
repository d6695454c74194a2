import { threadAddressOf } from '../../bus/bus.ts'
import { leadIdOf, type Mark } from '../../model/feed-position.ts'
import { wireOfLeads, wireRangeOf } from '../../model/wire-version.ts'
import { dataThreadOf, isReachable, ownersOf } from '../ring/ring-view.ts'
import { hasLostMark } from '../vnode/changes/list-head.ts'
import type { FeedPorts } from './feed-ports.ts'
import { changeListerOf } from './feed-protocol.ts'
import { type FeedSource, isUndone, type OpenNote } from './feed-source.ts'
import type { ListDescribed } from './list-protocol.ts'

/** The feed whose position has the leads. */
export interface LeadHolder {
  readonly sources: ReadonlyMap<string, FeedSource>
  readonly marks: ReadonlyMap<number, Mark>
  mark(mark: Mark): void
}

const answerMsMax = 1_000

/**
 * A consumer can have changes beyond its marks: a read returns the present value for an old note, and notes are done out of order.
 * Its *lead* in a list is the number up to which it may have them, so that a list which has lost them can tell.
 * @see docs/decisions/0032-change-feeds.md
 */
export class FeedLeads {
  readonly #bucket: string
  readonly #ports: FeedPorts
  readonly #feed: LeadHolder
  /** Reads that wait for the next round. `limits.feedReadsMax` bounds them. */
  #waiting: { readonly partition: number; readonly covered: () => void }[] = []
  /** When a source last missed a round. It is left out until it has listed notes again. */
  readonly #missedMs = new WeakMap<FeedSource, number>()
  #isAsking = false
  #hasEnded = false

  constructor(bucket: string, ports: FeedPorts, feed: LeadHolder) {
    this.#bucket = bucket
    this.#ports = ports
    this.#feed = feed
  }

  end(): void {
    this.#hasEnded = true
  }

  /** Call after a read of the partition, and deliver its result in `covered`. The leads include all that its owners have noted. */
  cover(partition: number, covered: () => void): void {
    this.#waiting.push({ partition, covered })
    if (!this.#isAsking) this.#ask()
  }

  /** Call after the mark has moved as far as it can. */
  done({ source, list, number }: OpenNote): void {
    this.#raise(source, list, number)
  }

  /** Drops the lead in a list once its mark has reached it. */
  moved([list, , to]: Mark): void {
    const lead = this.#feed.marks.get(leadIdOf(list))
    if (lead !== undefined && lead[2] <= to) this.#feed.mark([lead[0], 0, 0])
  }

  /** A lost lead is evidence, so no later number may replace it. */
  #raise(source: FeedSource, list: number, number: number): void {
    const { marks } = this.#feed
    if (number <= (marks.get(list)?.[2] ?? 0) || isUndone(source)) return
    if (number > (marks.get(leadIdOf(list))?.[2] ?? 0)) this.#feed.mark([leadIdOf(list), 0, number])
  }

  /** A round serves only the reads that ended before it began. */
  #ask(): void {
    const round = this.#waiting
    const partitions = new Set(round.map(({ partition }) => partition))
    const asked = new Set([...partitions].flatMap(partition => this.#answeringOwnersOf(partition)))
    const finish = (): void => {
      for (const { covered } of round) if (!this.#hasEnded) covered()
      this.#isAsking = false
      if (this.#waiting.length > 0 && !this.#hasEnded) this.#ask()
    }
    this.#waiting = []
    this.#isAsking = true
    if (asked.size === 0) return finish()
    const request = { kind: 'describe-list', bucket: this.#bucket }
    for (const source of asked)
      this.#ports.ask<ListDescribed>(changeListerOf(source.thread), request, answerMsMax, reply => {
        if (this.#hasEnded) return
        if (reply === undefined) this.#missedMs.set(source, this.#ports.now())
        else if (reply.head?.id === source.list && !hasLostMark(reply.head, this.#feed.marks))
          this.#raise(source, source.list, reply.end ?? 0)
        if (asked.delete(source) && asked.size === 0) finish()
      })
  }

  #answeringOwnersOf(partition: number): FeedSource[] {
    return ownersOf(this.#ports.view(), partition, this.#ports.replicaCountsOf(this.#bucket)[0]!)
      .filter(host => isReachable(host) && wireRangeOf(host.version).most >= wireOfLeads)
      .flatMap(host => this.#feed.sources.get(threadAddressOf(host.name, dataThreadOf(host, partition))) ?? [])
      .filter(source => source.silentMs === undefined && source.lastAskedMs >= (this.#missedMs.get(source) ?? 0))
  }
}
