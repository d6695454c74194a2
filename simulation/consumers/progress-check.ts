import type { EventKind } from './consumer-scenario.ts'
import { type ConsumerWorld, promised } from './consumer-world.ts'
import type { Call, Follower } from './follower.ts'
import type { WriteLedger } from './write-ledger.ts'

/** Longest wait of a change while a consumer is free. The share of a dead consumer waits for 10 s. */
const delayMsMax = 15_000
/** Time that a change may take to reach the lists and the consumers of a calm cluster. */
const latencyMs = 2_500
/** The position of a consumer that has caught up may be this much older. */
const positionAgeMs = 5_000
/** More than a change takes in a list. */
const entryBytesMax = 256
const moves: readonly EventKind[] = ['join', 'leave', 'heal', 'cut-off-heal', 'replace-all']

/** Compares a follower's copy with the writes: for delays, gaps, `behind`, and at the end. */
export class ProgressCheck {
  readonly follower: Follower
  readonly #world: ConsumerWorld
  readonly #ledger: WriteLedger
  /** When the follower was last up to date, and the number of writes a little before that. */
  #caughtUp: { readonly atMs: number; readonly writes: number }
  /** The number of writes at each recent `tick`. */
  readonly #counts: { readonly atMs: number; readonly writes: number }[] = []
  /** When it was last further behind than the bucket's limits. */
  #pastLimitsMs = Number.NEGATIVE_INFINITY

  constructor(world: ConsumerWorld, ledger: WriteLedger, follower: Follower) {
    this.#world = world
    this.#ledger = ledger
    this.follower = follower
    this.#caughtUp = { atMs: world.nowMs, writes: ledger.count }
  }

  /** Call it once a second. */
  tick(): void {
    const { nowMs, calmSinceMs } = this.#world
    const { processes, startsOver } = this.follower
    this.#counts.push({ atMs: nowMs, writes: this.#ledger.count })
    while (this.#counts[0]!.atMs < nowMs - positionAgeMs) this.#counts.shift()
    this.#noteLimits()
    const waiting = this.#missing(nowMs - latencyMs)
    const isStuck = [...processes.values()].some(calls => calls.length > 0 && busyMs(calls.slice(-1), nowMs - 1_000, nowMs) > 999)
    const isServed = calmSinceMs < nowMs && [...processes.keys()].some(({ core }) => core.feedAnsweredMs > nowMs - positionAgeMs)
    if (isServed && waiting.length === 0 && !isStuck && !startsOver) this.#caughtUp = this.#counts[0]!
    if (waiting.length > 0) this.#checkDelay()
  }

  /** A consumer was told of a gap. */
  gap(why: string): void {
    this.#noteLimits()
    const { nowMs, replicasLostUntilMs } = this.#world
    if (Math.max(replicasLostUntilMs, this.#pastLimitsMs) >= this.#caughtUp.atMs - positionAgeMs) return
    const text = `${this.follower.plan.name} got a gap, though it was up to date ${Math.round(nowMs - this.#caughtUp.atMs)} ms before`
    this.#world.report(promised.gap, undefined, `${text}, and no replicas are lost: ${why}`)
  }

  /** The cluster has said that nothing waits for the group. @param askedMs when the request began */
  notBehind(askedMs: number): void {
    if (this.#world.calmSinceMs > askedMs || this.follower.startsOver) return
    const key = this.#missing(askedMs - latencyMs).find(each => !this.follower.overwritten.has(each))
    if (key === undefined) return
    this.#world.report(promised.behind, key, `${this.follower.plan.name} is 0 behind, but lacks ${this.#keyText(key)}`)
  }

  /** The keys in which the copy differs from the bucket, without those that no feed can get right. */
  differences(bucket: ReadonlyMap<string, readonly number[]>): string[] {
    const { copy, overwritten } = this.follower
    const isExcused = (key: string): boolean => {
      if (this.#ledger.isStranded(key)) return true
      // The consumer finished too late, and ended before it could tell a host.
      const late = overwritten.get(key)
      return late !== undefined && !late.process.isAlive && late.process.core.feedAnsweredMs < late.end!.atMs
    }
    return [...bucket]
      .filter(([key, versions]) => versions.join() !== (copy.get(key) ?? []).join() && !isExcused(key))
      .map(([key]) => key)
  }

  checkCopy(bucket: ReadonlyMap<string, readonly number[]>): void {
    const { plan, gaps, startsOver } = this.follower
    const keys = this.differences(bucket)
    if (startsOver) this.#world.report(promised.copy, undefined, `${plan.name} got a gap, but never \`current\``)
    for (const key of keys.slice(0, 2)) {
      const text = `the copy of ${plan.name} differs in ${keys.length} keys, after ${gaps} gaps`
      this.#world.report(promised.copy, key, `${text}: the bucket has [${bucket.get(key)!.join()}] for ${this.#keyText(key)}`)
    }
  }

  #keyText(key: string): string {
    return `${key}, where the copy has [${(this.follower.copy.get(key) ?? []).join()}]; ${this.#ledger.textOf(key)}`
  }

  #missing(beforeMs: number): string[] {
    return [...this.#ledger.keys.keys()].filter(key => this.#ledger.isMissing(key, this.follower.copy.get(key) ?? [], beforeMs))
  }

  #noteLimits(): void {
    const { nowMs, calmSinceMs, scenario } = this.#world
    const { retention = Number.POSITIVE_INFINITY, backlog = Number.POSITIVE_INFINITY } = scenario.limits
    const { atMs, writes } = this.#caughtUp
    // A partition that moves brings its older notes along, and they take room in the list of its new owner.
    const hasMoved = calmSinceMs > atMs && scenario.events.some(kind => moves.includes(kind))
    const entries = this.#ledger.count - (hasMoved ? 0 : writes)
    if (nowMs - atMs >= retention * 1_000 || entries * entryBytesMax >= backlog) this.#pastLimitsMs = nowMs
  }

  /** If a consumer was idle for most of the time, only the key's own calls may hold a change back. */
  #checkDelay(): void {
    const { nowMs, calmSinceMs } = this.#world
    const { plan, processes, calls, interruptedMs, startsOver, overwritten } = this.follower
    const fromMs = nowMs - delayMsMax
    if (calmSinceMs > fromMs || interruptedMs > fromMs || startsOver || this.#pastLimitsMs > fromMs) return
    const [free] =
      [...processes].find(([{ startedMs }, own]) => startedMs < fromMs && busyMs(own, fromMs, nowMs) < delayMsMax / 10) ?? []
    if (free === undefined) return
    const isHeldBack = ({ end }: Call): boolean => end === undefined || end.atMs > fromMs
    const key = this.#missing(fromMs).find(each => {
      const own = calls.get(each) ?? []
      const last = own.at(-1)
      return !own.some(isHeldBack) && (last === undefined || last.end?.how === 'handled') && !overwritten.has(each)
    })
    if (key === undefined) return
    this.#world.report(
      promised.delay,
      key,
      `${free.name} was free for ${delayMsMax} ms, but ${plan.name} lacks ${this.#keyText(key)}`
    )
  }
}

/** How much of a period these calls took. */
function busyMs(calls: readonly Call[], fromMs: number, toMs: number): number {
  return calls.reduce((sum, { begunMs, end }) => sum + Math.max(0, (end?.atMs ?? toMs) - Math.max(begunMs, fromMs)), 0)
}
