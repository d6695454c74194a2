import type { AsyncResource } from 'node:async_hooks'
import type { Key } from '../../../model/key.ts'
import type { BatchWindow } from './batch-window.ts'
import { Waiting } from '../../requests/timeout-wheel.ts'

/**
 * Which neighbours on its key a call may run beside.
 * - `alone`: none.
 * - `update`: none, and it never passes the function of another call.
 * - `set`, `put`: those of its kind, if `burstTail` more of them follow.
 * - `shared …`: those of exactly its kind, since their order does not change what is stored.
 */
export type CallKind = 'alone' | 'update' | 'set' | 'put' | `shared ${string}`

/**
 * How a read is ordered with the other calls on its key.
 * - `true`: like any call.
 * - `false`: not at all, as if another client made it.
 * - `yielding`: it follows earlier writes, but in a crowded line it does not hold up later ones, and may see them.
 */
export type ReadOrder = boolean | 'yielding'

/** Waiting calls from which a line is crowded. Higher: readers of the adapters wait longer. Lower: more of them see later writes. */
const crowdedCallsMin = 8
/** How many calls longer an overdue line may get. Higher: longer waits behind slow functions. Lower: more refusals. */
const overdueGrowthMax = 16
/** The last writes of a burst, which run one at a time. Higher: a burst takes more round trips. Lower: more of it is concurrent. */
const burstTail = 16
/** Most writes of a burst in flight. Higher: fewer round trips, but each write waits longer at its host. */
const burstInFlightMax = 256

/** A function of the program that runs as part of a call: the change of an update, or a merge function. */
export interface Callback {
  /** The line in which its call runs. */
  readonly line: KeyLine
  /** Calls on the same key that do not wait for it. */
  readonly passing: KeyLine
  /** Calls that it has made, until they end. */
  readonly calls: Set<KeyCall>
  state: 'running' | 'overdue' | 'ended'
}

/** One call on a key. While it waits, it is in the wheel. */
export class KeyCall extends Waiting {
  readonly key: Key
  readonly kind: CallKind
  readonly timeoutMs: number
  readonly work: (line: KeyLine) => Promise<unknown>
  readonly window: BatchWindow | undefined
  readonly caller: Callback | undefined
  /** Size of its value. */
  bytes = 0
  /** Undefined while it waits for a clear. */
  line: KeyLine | undefined = undefined
  /** When it joined its line. */
  sinceMs = 0
  /** Whether it has waited for its `timeoutMs`. That is excused once if the program was blocked meanwhile. */
  overdue: 'no' | 'excused' | 'yes' = 'no'
  /** The caller's promise. Set if the call has had to wait. */
  result: Promise<unknown> | undefined = undefined
  /** Settles the caller's promise. Set exactly while the call waits. */
  resolve: ((result: Promise<unknown>) => void) | undefined = undefined
  context: AsyncResource | undefined = undefined
  ahead: KeyCall | undefined = undefined
  behind: KeyCall | undefined = undefined

  constructor(key: Key, kind: CallKind, timeoutMs: number, work: KeyCall['work'], window?: BatchWindow, caller?: Callback) {
    super()
    this.key = key
    this.kind = kind
    this.timeoutMs = timeoutMs
    this.work = work
    this.window = window
    this.caller = caller
  }
}

/** The calls on one key: some of one kind that run, and the others in order. Calls wait only while some run. */
export class KeyLine {
  readonly key: Key
  /** Hash of the key; undefined if this is not the key's own line. */
  readonly hash: number | undefined
  /** Whether it has only a read that is not ordered with other calls. */
  isAside = false
  /** The line of another key with the same hash. */
  collision: KeyLine | undefined = undefined
  running = 0
  /** Running calls that still wait for room in their batch. */
  unsent = 0
  /** Kind of the running calls. */
  kind: CallKind = 'alone'
  /** Timeout of the call that started last. */
  timeoutMs = 0
  /** When a call last ended with an answer of the hosts while others waited. */
  servedMs = Number.NEGATIVE_INFINITY
  /** When the line last made progress while calls waited, also within a call. Never before `servedMs`. */
  movedMs = Number.NEGATIVE_INFINITY
  /** How many turns in a row have ended without being served, and when the last did. One may just have met a host's death. */
  stalls = 0
  stalledMs = Number.NEGATIVE_INFINITY
  /** What a function of the program threw last. It says nothing about the hosts of this key. */
  thrown: unknown = undefined
  callbacks: Set<Callback> | undefined = undefined
  first: KeyCall | undefined = undefined
  #last: KeyCall | undefined = undefined
  /** Number of waiting calls. */
  length = 0
  /** The greatest `length` before the first call was overdue. A pool of workers stays within it, whereas a growing load does not. */
  #longest = 0

  constructor(key: Key, hash?: number) {
    this.key = key
    this.hash = hash
  }

  /** @param call a new call, or the first that waits */
  admits(call: KeyCall): boolean {
    if ((this.first ?? call) !== call) return false
    if (this.running === 0) return true
    const { kind } = call
    if (kind !== this.kind || kind === 'alone' || kind === 'update') return false
    if (kind !== 'set' && kind !== 'put') return true
    if (this.running >= burstInFlightMax) return false
    let following = 0
    for (let next = call.behind; next?.kind === kind && following < burstTail; next = next.behind) following += 1
    return following === burstTail
  }

  /** Whether a new call would only lengthen a wait that is already beyond its timeout. */
  isOverdueFor({ timeoutMs }: KeyCall, nowMs: number): boolean {
    return this.length >= this.#longest + overdueGrowthMax && nowMs - this.first!.sinceMs >= timeoutMs && this.#isOverdue
  }

  get #isOverdue(): boolean {
    return this.first?.overdue === 'yes'
  }

  /** The write that a yielding read follows instead of joining the line. Not an update, whose function may await the read. */
  get crowdedWrite(): KeyCall | undefined {
    const last = this.length >= crowdedCallsMin ? this.#last : undefined
    return last?.kind === 'shared read' || last?.kind === 'update' ? undefined : last
  }

  push(call: KeyCall): void {
    this.length += 1
    if (!this.#isOverdue) this.#longest = Math.max(this.#longest, this.length)
    call.line = this
    call.ahead = this.#last
    if (this.#last === undefined) this.first = call
    else this.#last.behind = call
    this.#last = call
  }

  remove(call: KeyCall): void {
    const { ahead, behind } = call
    if (--this.length === 0) this.#longest = 0
    if (ahead === undefined) this.first = behind
    else ahead.behind = behind
    if (behind === undefined) this.#last = ahead
    else behind.ahead = ahead
    call.ahead = call.behind = undefined
  }

  /** The line that a call joins: this one, unless it passes a callback that is overdue or that waits for the caller. */
  lineFor(call: KeyCall, beforeClears: BeforeClears): KeyLine {
    if (this.callbacks === undefined) return this
    const { caller, kind } = call
    if (caller?.line === this && caller.state !== 'ended') return caller.passing.lineFor(call, beforeClears)
    for (const callback of this.callbacks) {
      if (
        (callback.state === 'overdue' && kind !== 'update') ||
        (caller !== undefined && waitsFor([callback], caller, beforeClears))
      )
        return callback.passing.lineFor(call, beforeClears)
    }
    return this
  }
}

/** The callbacks that keep clears from beginning, and so the calls behind those clears. */
export type BeforeClears = () => readonly Callback[]

/** Whether one of `callbacks` is `other`, or has calls that wait for it, directly or through further callbacks. */
export function waitsFor(callbacks: readonly Callback[], other: Callback, beforeClears: BeforeClears): boolean {
  const reached = new Set(callbacks)
  const seen = new Set<KeyLine | undefined>()
  for (const { calls } of reached)
    for (const { line } of calls) {
      if (reached.has(other)) return true
      if (seen.has(line)) continue
      seen.add(line)
      for (const next of line === undefined ? beforeClears() : (line.callbacks ?? [])) reached.add(next)
    }
  return reached.has(other)
}
