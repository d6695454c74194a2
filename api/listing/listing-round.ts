import { type HostView, isReachable } from '../../actors/ring/ring-view.ts'
import type { ParcelPair } from '../../actors/vnode/moves/parcel.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { hasPartition, isInRange, rangeUpTo, sortedIn } from '../../model/key-range.ts'
import type { Cancellable } from '../../runtime/time/clock.ts'
import { slowMsBeside } from '../requests/routes.ts'
import type { StoreCore } from '../requests/store-core.ts'
import { type ListingPlan, mayLackWrites, type OwnerGroup, readsFor } from './listing-plan.ts'
import { askOwner, type OwnerAnswer, type OwnerRead, type RangeQuestion, threadOfRead } from './owner-reads.ts'

/** What the owners that answered hold for one key. */
export interface Copies {
  readonly key: Key
  /** The different records; empty ones if only keys were asked for. */
  readonly records: readonly Uint8Array[]
  /** `same`: all have the same record. `confirmed`: that is also what a get would return. */
  readonly agreement: 'differ' | 'same' | 'confirmed'
}

/** How long to wait for an owner before it counts as failed. It doubles whenever the same owners are asked again. */
const patienceMsAtFirst = 500
const retryPauseMs = 50

/** Asks the owners of partitions for the first keys of a range, until enough have answered, and puts their answers together. */
export class ListingRound {
  readonly #core: StoreCore
  readonly #plan: ListingPlan
  readonly #question: RangeQuestion
  readonly #answers: OwnerAnswer[] = []
  /** Ends the present wait if all wanted answers are there. */
  #onLateAnswer: (() => void) | undefined

  constructor(core: StoreCore, plan: ListingPlan, question: RangeQuestion) {
    this.#core = core
    this.#plan = plan
    this.#question = question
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
    const slow = core.routes!.slowHosts(core.now())
    // While all goes as planned, a round does no work for each partition.
    if (
      reads !== undefined &&
      this.#question.partitions.length === partitions.length &&
      !reads.some(({ host }) => slow.has(host.name))
    ) {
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

  /**
   * The requests by which all partitions get the answers that they still want. Slow hosts are asked last. But if a single answer
   * decides, a slow host is better than one that may lack writes.
   * @param excluded uids of hosts
   * @param isHedge whether the excluded hosts are merely late
   */
  #choose(excluded: ReadonlySet<number>, isHedge = false): OwnerRead[] {
    const slow = this.#core.routes!.slowHosts(this.#core.now())
    return readsFor(this.#plan.groups, this.#question.partitions, (group, partition) => {
      const missing = group.wanted - this.#count(group, partition)
      if (missing <= 0) return []
      const owners = group.owners[partition]!
      const isWorse = (host: HostView): boolean => group.wanted === 1 && mayLackWrites(host) && !mayLackWrites(owners[0]!)
      const rankOf = (host: HostView): number => 2 * Number(isWorse(host)) + Number(slow.has(host.name))
      return owners
        .filter(host => isReachable(host) && !excluded.has(host.uid) && this.#answerOf(host, partition) === undefined)
        .filter(host => !isHedge || !isWorse(host))
        .sort((a, b) => rankOf(a) - rankOf(b))
        .slice(0, missing)
    })
  }

  /**
   * Once half of the hosts have answered, their time shows when the others are slow. Other owners are then asked as well.
   * A request stays open after `patienceMs`, so that the work of a slow owner is not wasted.
   */
  async #ask(reads: readonly OwnerRead[], failed: Set<number>, patienceMs: number, untilMs: number): Promise<void> {
    const core = this.#core
    const startedMs = core.now()
    const leftMs = (): number => Math.max(retryPauseMs, Math.ceil(untilMs - core.now()))
    const hosts = uidsOf(reads).size
    const awaited = new Set<OwnerRead>()
    let state: 'asked' | 'timed' | 'hedged' | 'ended' = 'asked'
    const timers: Cancellable[] = []
    await new Promise<void>((end, fail) => {
      const send = (read: OwnerRead): void => {
        awaited.add(read)
        askOwner(core, read, this.#question, leftMs())
          .then(answer => take(read, answer))
          .catch(fail)
      }
      const take = (read: OwnerRead, answer: OwnerAnswer | undefined): void => {
        awaited.delete(read)
        if (answer !== undefined) this.#answers.push(answer)
        else if (state !== 'ended') {
          failed.add(read.host.uid)
          this.#foundLate([read], patienceMs)
        }
        if (awaited.size === 0) end()
        if (state === 'hedged' || state === 'ended') this.#onLateAnswer?.()
        else if (state === 'asked' && answer !== undefined && awaited.size > 0 && uidsOf(awaited).size <= hosts / 2) {
          state = 'timed'
          const tookMs = core.now() - startedMs
          timers.push(core.clock.after(slowMsBeside(tookMs) - tookMs, hedge))
        }
      }
      const hedge = (): void => {
        state = 'hedged'
        this.#foundLate(awaited, core.now() - startedMs)
        const others = this.#choose(new Set([...failed, ...uidsOf(awaited)]), true)
        if (others.length > 0 && core.spendHedge()) others.forEach(send)
      }
      const giveUp = (): void => {
        this.#foundLate(awaited, patienceMs)
        end()
      }
      this.#onLateAnswer = () => (this.#choose(new Set()).length === 0 ? end() : undefined)
      reads.forEach(send)
      if (reads.length === 0) end()
      if (patienceMs < leftMs()) timers.push(core.clock.after(patienceMs, giveUp))
    })
    state = 'ended'
    this.#onLateAnswer = undefined
    for (const timer of timers) timer.cancel()
    for (const { host, partitions } of awaited)
      if (partitions.some(partition => this.#answerOf(host, partition) === undefined)) failed.add(host.uid)
  }

  #foundLate(reads: Iterable<OwnerRead>, waitedMs: number): void {
    for (const read of reads) this.#core.routes!.foundLate(threadOfRead(read), waitedMs, this.#core.now())
  }
}

function uidsOf(reads: Iterable<OwnerRead>): Set<number> {
  return new Set(Array.from(reads, ({ host }) => host.uid))
}
