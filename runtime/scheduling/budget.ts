import type { Cancellable, Clock } from '../time/clock.ts'
import type { Metrics } from '../metrics/metrics.ts'
import type { RunQueue } from './run-queue.ts'
import type { Timer } from './timers.ts'

/** The least part of a thread's time that background work gets while the thread is busy, or serves requests. */
const shareMinIfBusy = 1 / 8
/** The least and the most otherwise. A slice that has to wait for the CPU is charged for that too, so it gets less than this. */
const shareMin = 1 / 3
const shareMax = 4 / 5
/** The share is adjusted at most this often: up by a step, or down by a factor. */
const windowMs = 20
const shareStep = 0.05
const shareFactor = 0.75
/** Requests are likely to wait if other messages take more than this part of the time that background work leaves. */
const busyMax = 0.75
/** If timers are later than this on average, other threads or processes are waiting for the CPU too. */
const lateMsMax = 5
/** The same while the thread serves requests. Each of them waits that long several times, at each thread on its way. */
const lateMsMaxIfServing = 2
/** How much unused time can be saved up. */
const creditMsMax = 4
/** The least that a slice costs. On virtual time every slice costs this, so endless work lets time pass. */
const sliceMsMin = 0.02
/** Short slices of one kind share a turn for this long, so that their writes and their output are batched. */
const turnMs = 0.5
/** The most that a slice costs, so that one that was held up, as in a paused process, does not stop all work for long. */
const sliceMsMax = 50

/** Why the share was reduced: the thread is busy with other messages, it waits for the CPU, or requests wait for the disk. */
export type Pressure = 'requests' | 'cpu' | 'disk'

/** What a thread knows about its requests. Slices also cause work elsewhere, so requests can wait although the thread is idle. */
export interface Demand {
  /** Number of requests so far. */
  requests(): number
  isDiskSlow(): boolean
  /** The part of the thread's time that a kind of work may take even if the share is smaller. Default: 0. */
  assuredShare?(work: string): number
}

const noDemand: Demand = { requests: () => 0, isDiskSlow: () => false }

/** One kind of work. */
interface Work {
  readonly name: string
  /** Oldest first. May hold timers that were cancelled. */
  readonly waiting: Timer[]
  /** Time used, for fairness. A kind that had nothing to do does not save up. */
  usedMs: number
  /** Time that its slices really took. */
  spentMs: number
}

/**
 * The time that a thread gives to background work. Slices run in turns of their own, after the messages that
 * wait. The kind of work that has used the least time goes next. When the credit is used up, the budget rests, and learns from
 * its rests whether the thread and the machine have time to spare.
 * @see Jacobson, Congestion Avoidance and Control (SIGCOMM 1988): additive increase, multiplicative decrease
 */
export class Budget {
  readonly #clock: Clock
  readonly #queue: RunQueue
  readonly #metrics: Metrics
  readonly #demand: Demand
  readonly #works = new Map<string, Work>()
  #share = shareMin
  /** Of the last window. */
  #pressure: Pressure | undefined = undefined
  #creditMs = creditMsMax
  #creditedAtMs = 0
  /** `usedMs` of the kind that ran last, before its slice. */
  #fairMs = 0
  #window = { startMs: 0, idleMs: 0, requests: 0, usedMs: 0, lateMs: 0, rests: 0 }
  #state: 'idle' | 'working' | 'closed' = 'idle'
  #rest: Cancellable | undefined = undefined
  readonly #step = (): void => this.#runSlice()

  constructor(clock: Clock, queue: RunQueue, metrics: Metrics, demand = noDemand) {
    this.#clock = clock
    this.#queue = queue
    this.#metrics = metrics
    this.#demand = demand
  }

  /** Queues a timer whose delay has passed. */
  add(timer: Timer, name: string): void {
    const work = this.#works.get(name) ?? this.#begin(name)
    if (work.waiting.length === 0) work.usedMs = Math.max(work.usedMs, this.#fairMs)
    work.waiting.push(timer)
    if (this.#state !== 'idle') return
    this.#state = 'working'
    this.#clock.defer(this.#step)
  }

  /** Time spent so far, by kind of work. */
  spentMs(): Map<string, number> {
    return new Map([...this.#works].map(([name, work]) => [name, work.spentMs]))
  }

  /** Stops using the clock. */
  close(): void {
    this.#state = 'closed'
    this.#rest?.cancel()
  }

  #begin(name: string): Work {
    const labels = { work: name }
    const work: Work = { name, waiting: [], usedMs: 0, spentMs: 0 }
    const seconds = (): number => work.spentMs / 1_000
    this.#metrics.observe('background_seconds_total', 'Time spent on background work, by kind', seconds, labels)
    this.#metrics.observe(
      'background_waiting',
      'Slices of background work that are waiting for the time budget',
      () => work.waiting.length,
      labels
    )
    this.#works.set(name, work)
    return work
  }

  #runSlice(): void {
    if (this.#state === 'closed') return
    if (this.#queue.hasWork) this.#queue.runNow()
    const work = this.#next()
    if (work === undefined) {
      if (this.#state === 'working') this.#state = 'idle'
      return
    }
    const startMs = this.#clock.now()
    if (startMs - this.#window.startMs >= windowMs) this.#adjust(startMs)
    this.#creditMs = Math.min(creditMsMax, this.#creditMs + (startMs - this.#creditedAtMs) * this.#share)
    this.#creditedAtMs = startMs
    if (this.#creditMs < 0) return this.#restFor(Math.ceil(-this.#creditMs / this.#share), startMs)
    this.#fairMs = work.usedMs
    let slices = 0
    const usedMs = (): number => Math.max(slices * sliceMsMin, this.#clock.now() - startMs)
    // The whole turn is charged, since the slices have caused its messages and its output.
    this.#queue.runNow(() => {
      const timer = slices === 0 || usedMs() < turnMs ? work.waiting.shift() : undefined
      if (timer === undefined) return false
      slices += 1
      timer.owner?.due(timer)
      return true
    })
    const tookMs = usedMs()
    work.usedMs += Math.min(tookMs, sliceMsMax)
    work.spentMs += tookMs
    this.#window.usedMs += tookMs
    // Credit grows by the share, so work that is assured of more pays less.
    const price = this.#share / Math.max(this.#share, this.#demand.assuredShare?.(work.name) ?? 0)
    this.#creditMs -= Math.min(tookMs, sliceMsMax) * price
    this.#clock.defer(this.#step)
  }

  #next(): Work | undefined {
    let next: Work | undefined
    for (const work of this.#works.values()) {
      while (work.waiting.length > 0 && work.waiting[0]!.owner === undefined) work.waiting.shift()
      if (work.waiting.length > 0 && (next === undefined || work.usedMs < next.usedMs)) next = work
    }
    return next
  }

  #restFor(restMs: number, nowMs: number): void {
    if (this.#state === 'closed') return
    this.#rest = this.#clock.after(restMs, () => {
      this.#window.lateMs += Math.max(0, this.#clock.now() - nowMs - restMs)
      this.#window.rests += 1
      if (this.#pressure !== undefined) {
        const help = 'Time that background work waited because its share of the time was reduced, by cause'
        this.#metrics.counter('background_held_seconds_total', help, { by: this.#pressure }).add(restMs / 1_000)
      }
      // Input that has arrived is read first.
      this.#clock.defer(this.#step)
    })
  }

  #adjust(nowMs: number): void {
    const { startMs, usedMs, lateMs, rests } = this.#window
    const idleMs = this.#clock.idleMs?.() ?? nowMs
    const isBusy = idleMs - this.#window.idleMs < (nowMs - startMs - usedMs) * (1 - busyMax)
    const requests = this.#demand.requests()
    // A window is longer if there was no work. The rare probes of an idle host must not add up in it.
    const isServing = requests - this.#window.requests >= Math.floor((nowMs - startMs) / windowMs)
    const isLate = lateMs > rests * (isServing ? lateMsMaxIfServing : lateMsMax)
    const pressure = isBusy ? 'requests' : isLate ? 'cpu' : isServing && this.#demand.isDiskSlow() ? 'disk' : undefined
    // A share that was not used up shrinks too, since only rests show whether timers are late.
    const share = pressure === undefined && rests > 0 ? this.#share + shareStep : this.#share * shareFactor
    this.#share = Math.max(isBusy || isServing ? shareMinIfBusy : shareMin, Math.min(shareMax, share))
    this.#pressure = pressure
    this.#window = { startMs: nowMs, idleMs, requests, usedMs: 0, lateMs: 0, rests: 0 }
  }
}
