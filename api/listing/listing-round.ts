import { type HostView, isReachable } from '../../actors/ring/ring-view.ts'
import type { ParcelPair } from '../../actors/vnode/moves/parcel.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { hasPartition, isInRange, rangeUpTo, sortedIn } from '../../model/key-range.ts'
import type { StoreCore } from '../client/store-core.ts'
import { type ListingPlan, type OwnerGroup, readsFor } from './listing-plan.ts'
import { askOwner, type OwnerAnswer, type OwnerRead, type RangeQuestion } from './owner-reads.ts'

/** What the owners that answered hold for one key. */
export interface Copies {
  readonly key: Key
  /** The different records; empty ones if only keys were asked for. */
  readonly records: readonly Uint8Array[]
  /** `same`: all have the same record. `confirmed`: that is also what a get would return. */
  readonly agreement: 'differ' | 'same' | 'confirmed'
}

/** How long to wait for an owner before another is asked. It doubles whenever the same owners are asked again. */
const patienceMsAtFirst = 500
const retryPauseMs = 50

/** Asks the owners of partitions for the first keys of a range, until enough have answered, and puts their answers together. */
export class ListingRound {
  readonly #core: StoreCore
  readonly #plan: ListingPlan
  readonly #question: RangeQuestion
  readonly #silent: Set<number>
  readonly #answers: OwnerAnswer[] = []
  /** Ends the present wait if all wanted answers are there. */
  #onLateAnswer: (() => void) | undefined

  /** @param silent uids of hosts that did not answer, which are asked last. The round adds to it */
  constructor(core: StoreCore, plan: ListingPlan, question: RangeQuestion, silent: Set<number>) {
    this.#core = core
    this.#plan = plan
    this.#question = question
    this.#silent = silent
  }

  /**
   * Ends when enough owners have answered, the time is up, the others are considered down, or the ring has changed.
   * @param acceptsDamage whether an answer that lacks a damaged record will do, if there is no better one
   * @returns the partitions for which too few have answered
   */
  async run(untilMs: number, acceptsDamage: boolean): Promise<readonly number[]> {
    const core = this.#core
    const { view } = core
    const failed = new Set<number>()
    const { reads, partitions } = this.#plan
    // While all goes as planned, a round does no work for each partition.
    if (reads !== undefined && this.#question.partitions.length === partitions.length && this.#silent.size === 0) {
      await this.#ask(reads, failed, patienceMsAtFirst, untilMs)
      if (failed.size === 0 && this.#answers.every(({ damaged, unowned }) => damaged.length + unowned.length === 0)) return []
    }
    for (let patienceMs = patienceMsAtFirst; ; patienceMs *= 2) {
      for (let asks = this.#choose(failed); asks.length > 0; asks = this.#choose(failed))
        await this.#ask(asks, failed, patienceMs, untilMs)
      const { groups } = this.#plan
      const open = this.#question.partitions.filter(partition =>
        groups.some(group => this.#count(group, partition, acceptsDamage) < group.needed)
      )
      const mayAnswer = (host: HostView): boolean => failed.has(host.uid) || host.state === 'suspect'
      const isWorthRetry = open.some(partition => groups.some(({ owners }) => owners[partition]!.some(mayAnswer)))
      if (!isWorthRetry || core.isClosed || core.view !== view || core.now() + retryPauseMs >= untilMs) return open
      await core.pause(retryPauseMs)
      failed.clear()
    }
  }

  /** @returns the keys that any owner has, in order, up to the last key that all answers cover; that is `next` */
  merged(): { readonly keys: readonly Copies[]; readonly next: Key | undefined } {
    let { range } = this.#question
    let next: Key | undefined
    for (const answer of this.#answers)
      if (answer.next !== undefined && isInRange(range, answer.next)) range = rangeUpTo(range, (next = answer.next))
    const pairs = sortedIn(range, ([] as ParcelPair[]).concat(...this.#answers.map(answer => answer.pairs)))
    while (pairs.length > 0 && !isInRange(range, pairs.at(-1)!.key)) pairs.pop()
    const keys: Copies[] = []
    for (let at = 0; at < pairs.length; ) {
      const first = at
      const { key, siblings } = pairs[at]!
      const records = [siblings]
      while (pairs[++at]?.key === key) if (Buffer.compare(siblings, pairs[at]!.siblings) !== 0) records.push(pairs[at]!.siblings)
      keys.push({ key, records, agreement: records.length > 1 ? 'differ' : this.#agreementOn(key, at - first) })
    }
    return { keys, next }
  }

  #agreementOn(key: Key, copies: number): Copies['agreement'] {
    const present = this.#plan.groups[0]!
    const partition = partitionOf(positionOf(key), present.owners.length)
    const answers = this.#answers.filter(answer => hasPartition(answer.partitions, partition))
    if (copies < answers.length) return 'differ'
    const isSettled = this.#plan.strength !== undefined && answers.every(answer => answer.isSettled)
    return isSettled && this.#count(present, partition) >= present.wanted ? 'confirmed' : 'same'
  }

  #answerOf({ uid }: HostView, partition: number): OwnerAnswer | undefined {
    for (const answer of this.#answers) if (answer.uid === uid && hasPartition(answer.partitions, partition)) return answer
    return undefined
  }

  #count({ owners, isFuture }: OwnerGroup, partition: number, acceptsDamage = false): number {
    let count = 0
    for (const host of owners[partition]!) {
      const answer = this.#answerOf(host, partition)
      if (answer === undefined || (!isFuture && answer.unowned.includes(partition))) continue
      if (acceptsDamage || !answer.damaged.includes(partition)) count++
    }
    return count
  }

  /** The requests by which all partitions get the answers that they still want. */
  #choose(failed: ReadonlySet<number>): OwnerRead[] {
    return readsFor(this.#plan.groups, this.#question.partitions, (group, partition) => {
      const missing = group.wanted - this.#count(group, partition)
      if (missing <= 0) return []
      return this.#inTurn(group.owners[partition]!)
        .filter(host => isReachable(host) && !failed.has(host.uid) && this.#answerOf(host, partition) === undefined)
        .slice(0, missing)
    })
  }

  #inTurn(hosts: readonly HostView[]): readonly HostView[] {
    const silent = this.#silent
    return silent.size === 0 ? hosts : hosts.toSorted((a, b) => Number(silent.has(a.uid)) - Number(silent.has(b.uid)))
  }

  /** A request stays open after `patienceMs`, so that the work of a slow owner is not wasted. */
  async #ask(reads: readonly OwnerRead[], failed: Set<number>, patienceMs: number, untilMs: number): Promise<void> {
    const leftMs = Math.max(retryPauseMs, Math.ceil(untilMs - this.#core.now()))
    let isLate = false
    const take = (answer: OwnerAnswer | undefined): void => {
      if (answer === undefined) return
      this.#answers.push(answer)
      if (isLate) this.#onLateAnswer?.()
    }
    const replies = reads.map(read => askOwner(this.#core, read, this.#question, leftMs))
    let end!: () => void
    const ended = new Promise<void>(resolve => (end = resolve))
    const timer = patienceMs < leftMs ? this.#core.clock.after(patienceMs, end) : undefined
    this.#onLateAnswer = () => (this.#choose(new Set()).length === 0 ? end() : undefined)
    await Promise.race([Promise.all(replies.map(reply => reply.then(take))), ended])
    timer?.cancel()
    isLate = true
    for (const { host, partitions } of reads) {
      if (this.#answers.some(answer => answer.partitions === partitions)) continue
      if (partitions.every(partition => this.#answerOf(host, partition) !== undefined)) continue
      failed.add(host.uid)
      this.#silent.add(host.uid)
    }
  }
}
