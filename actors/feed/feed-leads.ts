import { threadAddressOf } from '../../bus/bus.ts'
import type { Mark, PlaceMark, ReadonlyMarks } from '../../model/feed-marks.ts'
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
  readonly marks: ReadonlyMarks
  mark(mark: Mark): void
}

const answerMsMax = 1_000
/** An owner that takes longer is slow. Rounds wait for it only if they lack most owners without it. */
const promptMsMax = 20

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
  /** Sources whose last answer was late or missing. */
  readonly #slow = new WeakSet<FeedSource>()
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

  /** Call after a read of the partition, and deliver its result in `covered`. The leads include what most owners have noted. */
  cover(partition: number, covered: () => void): void {
    this.#waiting.push({ partition, covered })
    if (!this.#isAsking) this.#ask()
  }

  /** Call after the mark has moved as far as it can. */
  done({ source, list, number }: OpenNote): void {
    this.#raise(source, list, number)
  }

  /** Drops the lead in a list once its mark has reached it. */
  moved({ list, after }: PlaceMark): void {
    const lead = this.#feed.marks.leadIn(list)
    if (lead !== undefined && lead.upTo <= after) this.#feed.mark({ kind: 'lead', list, upTo: 0 })
  }

  /** A lost lead is evidence, so no later number may replace it. */
  #raise(source: FeedSource, list: number, number: number): void {
    const lead = isUndone(source) ? undefined : this.#feed.marks.raisedLead(list, number)
    if (lead !== undefined) this.#feed.mark(lead)
  }

  /** A round serves only the reads that ended before it began. An answer that comes after its end still raises the lead. */
  #ask(): void {
    const [round, askedMs] = [this.#waiting, this.#ports.now()]
    const n = this.#ports.replicaCountsOf(this.#bucket)[0]!
    const ownersByPartition = [...new Set(round.map(({ partition }) => partition))].map(each => this.#answeringOwnersOf(each, n))
    const [pending, answered] = [new Set(ownersByPartition.flat()), new Set<FeedSource>()]
    const isCovered = (owners: readonly FeedSource[]): boolean => {
      const hasMost = 2 * owners.filter(each => answered.has(each)).length > n
      return owners.every(each => !pending.has(each) || (hasMost && this.#slow.has(each)))
    }
    let isOver = false
    const finishIfCovered = (): void => {
      if (isOver || !ownersByPartition.every(isCovered)) return
      isOver = true
      for (const { covered } of round) if (!this.#hasEnded) covered()
      this.#isAsking = false
      if (this.#waiting.length > 0 && !this.#hasEnded) this.#ask()
    }
    this.#waiting = []
    this.#isAsking = true
    const request = { kind: 'describe-list', bucket: this.#bucket }
    for (const source of pending)
      this.#ports.ask<ListDescribed>(changeListerOf(source.thread), request, answerMsMax, reply => {
        if (this.#hasEnded) return
        pending.delete(source)
        if (reply !== undefined) answered.add(source)
        if (reply === undefined || this.#ports.now() - askedMs > promptMsMax) this.#slow.add(source)
        else this.#slow.delete(source)
        if (reply?.head?.id === source.list && !hasLostMark(reply.head, this.#feed.marks))
          this.#raise(source, source.list, reply.end ?? 0)
        finishIfCovered()
      })
    finishIfCovered()
  }

  #answeringOwnersOf(partition: number, n: number): FeedSource[] {
    return ownersOf(this.#ports.view(), partition, n)
      .filter(host => isReachable(host) && wireRangeOf(host.version).most >= wireOfLeads)
      .flatMap(host => this.#feed.sources.get(threadAddressOf(host.name, dataThreadOf(host, partition))) ?? [])
      .filter(source => source.silentMs === undefined)
  }
}
