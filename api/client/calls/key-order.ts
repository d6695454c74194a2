import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { assert } from '../../../model/assertion.ts'
import { closedDetail, type Fault, fault } from '../../../model/fault.ts'
import { type Key, keyText, positionOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Clock } from '../../../runtime/time/clock.ts'
import { IdTable } from '../../../runtime/id-table.ts'
import { type BatchWindow, isStall } from './batch-window.ts'
import { AbortError, errorOf, Overloaded } from '../../requests/errors.ts'
import { overtakenFault } from '../../requests/request.ts'
import { type BeforeClears, type Callback, type CallKind, KeyCall, KeyLine, type ReadOrder, waitsFor } from './key-line.ts'
import type { StoreCore } from '../../requests/store-core.ts'
import { TimeoutWheel } from '../../requests/timeout-wheel.ts'
import { passedMsMax } from '../../requests/waiting-calls.ts'

/** A call on all keys with a prefix. */
interface Clear {
  readonly prefix: string
  readonly caller: Callback | undefined
  /** Later calls on these keys, in order. */
  readonly held: Set<KeyCall>
  readonly ended: Promise<void>
  hasBegun: boolean
}

const nothing = (): Promise<void> => Promise.resolve()

/**
 * Makes one client's calls on one key take effect in the order in which they were made.
 * @see docs/decisions/0049-order-of-calls.md
 */
export class KeyOrder {
  readonly #core: StoreCore
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #waitingMax: number
  /** By hash. A line is here exactly while one of its calls runs. */
  readonly #lines = new IdTable<KeyLine>()
  readonly #waiting = new Set<KeyCall>()
  /** Waiting calls that are part of a batch. The program holds those anyway, so they do not count towards the limit. */
  #batched = 0
  /** Size of the values of the other waiting calls. */
  #waitingBytes = 0
  /** Reads that wait for a write outside its line. */
  #yielding = 0
  readonly #wheel: TimeoutWheel<KeyCall>
  /** Oldest first. */
  #clears: readonly Clear[] = []
  /** Enabled only while a callback runs, since it slows every promise of the process before Node 24. */
  readonly #current = new AsyncLocalStorage<Callback>()
  readonly #callbacks = new Set<Callback>()
  #hasWarned = false
  #isClosed = false

  /** @param timeoutMs the client's default */
  constructor(core: StoreCore, timeoutMs: number) {
    const { clock } = core
    this.#core = core
    this.#clock = clock
    this.#timeoutMs = timeoutMs
    this.#waitingMax = Math.max(core.requestsMax, limits.clientRequestsMax)
    this.#wheel = new TimeoutWheel(clock, call => this.#due(call))
  }

  /** Number of calls that wait for earlier ones. */
  get waiting(): number {
    return this.#waiting.size + this.#yielding
  }

  /** If true, a call on the key would have to follow no other. */
  isIdle(key: Key): boolean {
    return this.#clears.length === 0 && (this.#lines.size === 0 || this.#lines.get(positionOf(key)) === undefined)
  }

  /**
   * @param timeoutMs how long the call waits while the earlier ones make no progress
   * @param work starts when its turn has come: at once, if the key is idle
   * @throws {StoreError} also `timeout`, `overloaded` or `unavailable` if the work was never started
   */
  run<T>(
    key: Key,
    kind: CallKind,
    timeoutMs: number,
    work: (line: KeyLine) => Promise<T>,
    window?: BatchWindow,
    bytes = 0
  ): Promise<T> {
    const caller = this.#caller()
    const call = new KeyCall(key, kind, timeoutMs, work, window, caller)
    call.bytes = bytes
    const clear = this.#clears.length === 0 ? undefined : this.#clearsOf(key, false, caller).at(-1)
    if (clear === undefined && caller?.line.key === key && caller.line.kind === 'update')
      return this.#followCaller(call, caller) as Promise<T>
    return this.#enter(call, clear ?? this.#lineFor(call)) as Promise<T>
  }

  /** As `run`, for a read. */
  read<T>(key: Key, order: ReadOrder, timeoutMs: number, work: (line: KeyLine) => Promise<T>, window?: BatchWindow): Promise<T> {
    if (order === true || (order === 'yielding' && (this.#waiting.size === 0 || this.#clears.length > 0)))
      return this.run(key, 'shared read', timeoutMs, work, window)
    const call = new KeyCall(key, 'shared read', timeoutMs, work, window, this.#caller())
    if (order === false) return this.#startAside(call) as Promise<T>
    const inLine = (): Promise<T> => this.run(key, call.kind, timeoutMs, work, window)
    const line = call.caller === undefined ? lineAmong(this.#lines.get(positionOf(key)), key) : undefined
    const write = line?.crowdedWrite
    if (write === undefined || this.#whyRefused(call, line) !== undefined) return inLine()
    this.#yielding += 1
    // A write that has failed may never have had its turn, so earlier ones can still be running.
    return write.result!.finally(() => (this.#yielding -= 1)).then(() => this.#startAside(call) as Promise<T>, inLine)
  }

  /** Runs a function of the program within the work of a call. The function may itself make calls on the key. */
  async callBack<T>(line: KeyLine, run: () => T | Promise<T>): Promise<T> {
    const passing = new KeyLine(line.key)
    const callback: Callback = { line, passing, calls: new Set(), state: 'running' }
    line.callbacks = (line.callbacks ?? new Set()).add(callback)
    line.movedMs = this.#clock.now()
    this.#callbacks.add(callback)
    try {
      return await this.#current.run(callback, run)
    } catch (error) {
      throw (line.thrown = error)
    } finally {
      callback.state = 'ended'
      if (passing.running > 0) await this.#wait(new KeyCall(line.key, 'update', Number.POSITIVE_INFINITY, nothing), passing)
      line.callbacks.delete(callback)
      line.movedMs = this.#clock.now()
      this.#callbacks.delete(callback)
      if (this.#callbacks.size === 0) this.#current.disable()
    }
  }

  /**
   * Runs work on all keys with a prefix, before later calls on any of them.
   * @param work has to await `earlier()` first, which resolves when the earlier calls on these keys have ended
   */
  async runOnPrefix<T>(prefix: string, work: (earlier: () => Promise<void>) => Promise<T>): Promise<T> {
    const caller = this.#caller()
    const before = this.#clearsOf(prefix, true, caller).map(({ ended }) => ended)
    let end!: () => void
    const clear: Clear = { prefix, caller, held: new Set(), ended: new Promise(resolve => (end = resolve)), hasBegun: false }
    this.#clears = [...this.#clears, clear]
    try {
      return await work(async () => {
        await Promise.all(before)
        const marks = this.#busyKeys(prefix).map(key => new KeyCall(key, 'alone', this.#timeoutMs, nothing, undefined, caller))
        await Promise.all(marks.map(mark => this.#wait(mark, this.#lineFor(mark))))
        clear.hasBegun = true
      })
    } finally {
      // If it was aborted while it waited, the calls behind it still have to follow the earlier clears.
      void Promise.all(before).then(() => {
        this.#clears = this.#clears.filter(each => each !== clear)
        for (const call of clear.held) this.#join(call, this.#lineFor(call))
        end()
      })
    }
  }

  /** Fails the calls that wait. */
  close(): void {
    this.#isClosed = true
    this.#wheel.close()
    for (const call of this.#waiting) this.#fail(call, closed)
  }

  #caller(): Callback | undefined {
    const callback = this.#callbacks.size === 0 ? undefined : this.#current.getStore()
    return callback?.state === 'ended' ? undefined : callback
  }

  /** The clears that a new call follows. It passes those that may be waiting for its caller. */
  #clearsOf(key: string, isPrefix: boolean, caller: Callback | undefined): Clear[] {
    const clears = this.#clears.filter(({ prefix }) => key.startsWith(prefix) || (isPrefix && prefix.startsWith(key)))
    if (caller === undefined || clears.length === 0) return clears
    // `waitsFor` cannot see that one clear waits for another, so a callback's clear always passes.
    const passes = isPrefix || waitsFor(this.#beforeClears(), caller, this.#beforeClears)
    return passes ? clears.filter(clear => clear.hasBegun || clear.caller === caller) : clears
  }

  readonly #beforeClears: BeforeClears = () =>
    [...this.#callbacks].filter(({ line }) =>
      this.#clears.some(({ prefix, hasBegun }) => !hasBegun && line.key.startsWith(prefix))
    )

  // ---- the life of a call

  /**
   * A call of an update's function on its own key. A write that passes makes the update start over, and the function would then
   * repeat that write. So the call passes only if the function goes on running, and may be awaiting it.
   */
  #followCaller(call: KeyCall, caller: Callback): Promise<unknown> {
    const place = this.#clearsOf(call.key, false, undefined).at(-1) ?? caller.line
    const timer = this.#clock.after(call.kind === 'update' ? this.#timeoutMs : 0, () => {
      if (caller.state === 'ended' || call.resolve === undefined || (call.line ?? caller.line) !== caller.line) return
      call.line?.remove(call)
      for (const { held } of this.#clears) held.delete(call)
      this.#join(call, caller.passing.lineFor(call, this.#beforeClears))
    })
    return this.#enter(call, place).finally(() => timer.cancel())
  }

  #enter(call: KeyCall, place: KeyLine | Clear): Promise<unknown> {
    if (place instanceof KeyLine && place.admits(call)) return this.#start(call, place)
    const why = this.#whyRefused(call, place instanceof KeyLine ? place : undefined)
    return why === undefined ? this.#wait(call, place) : refusal(call, why)
  }

  /** @returns undefined if the call may wait */
  #whyRefused(call: KeyCall, line: KeyLine | undefined): Fault | undefined {
    const nowMs = this.#clock.now()
    // A function's call on its own key belongs to a call that was accepted.
    if (line?.isOverdueFor(call, nowMs) === true && call.caller?.line.key !== call.key) return overdue(call, line, nowMs)
    const size = this.waiting - this.#batched
    const limit = this.#waitingBytes < limits.clientCallBytesMax ? this.#waitingMax : limits.clientRequestsMax
    if (size < limit) return undefined
    const detail = `${size} operations are waiting for earlier operations on the same keys, over the limit of ${limit}: wait for some to complete`
    return fault('overloaded', detail, { limit, size })
  }

  #wait(call: KeyCall, place: KeyLine | Clear): Promise<unknown> {
    if (this.#isClosed) return refusal(call, closed)
    call.result = new Promise(resolve => {
      call.resolve = resolve
      // Spans and the program's own functions belong to the caller's context, not to that of the call before.
      call.context = new AsyncResource('CarillonCall')
      call.caller?.calls.add(call)
      this.#waiting.add(call)
      this.#defer(call, 1)
      if (call.window !== undefined) this.#batched += 1
      else this.#waitingBytes += call.bytes
      if (place instanceof KeyLine) return this.#join(call, place)
      place.held.add(call)
      if (call.timeoutMs < this.#timeoutMs && call.kind !== 'update') this.#startTimer(call)
    })
    return call.result
  }

  #join(call: KeyCall, line: KeyLine): void {
    line.push(call)
    call.sinceMs = this.#clock.now()
    call.overdue = 'no'
    this.#startTimer(call)
    if (line.first === call) this.#advance(line)
  }

  #startTimer(call: KeyCall): void {
    this.#wheel.remove(call)
    if (Number.isFinite(call.timeoutMs)) this.#wheel.add(call, this.#clock.now() + call.timeoutMs)
  }

  #deadlineOf({ kind, sinceMs, timeoutMs }: KeyCall, { movedMs, stalls, stalledMs }: KeyLine): number {
    const excusedMs = kind === 'update' && stalls === 1 ? stalledMs : sinceMs
    return Math.max(sinceMs, excusedMs, movedMs, this.#core.resumedMs) + timeoutMs
  }

  /** Starts the calls whose turn has come. */
  #advance(line: KeyLine): void {
    for (let call = line.first; call !== undefined && line.admits(call); call = line.first) {
      if (line.running === 0 && this.#deadlineOf(call, line) <= this.#clock.now()) this.#fail(call, timedOut(call))
      else {
        this.#defer(call, -1)
        this.#stopWaiting(call)(this.#start(call, line))
      }
    }
    if (line.running === 0) this.#forget(line)
  }

  #defer({ kind, window }: KeyCall, calls: number): void {
    if (window === undefined) this.#core.defer(kind !== 'shared read', calls)
  }

  #startAside(call: KeyCall): Promise<unknown> {
    const line = new KeyLine(call.key)
    line.isAside = true
    return this.#start(call, line)
  }

  #start(call: KeyCall, line: KeyLine): Promise<unknown> {
    assert(line.running === 0 || line.kind === call.kind, 'calls of different kinds never run together on a key')
    line.running += 1
    line.kind = call.kind
    line.timeoutMs = call.timeoutMs
    call.line = line
    call.caller?.calls.add(call)
    // A merge within a batch must not wait for the room that its own read takes.
    const window = line.hash !== undefined || line.isAside ? call.window : undefined
    const result = window === undefined ? begin(call, line) : this.#beginIn(window, call, line)
    result.then(
      () => this.#end(call, line, undefined),
      error => this.#end(call, line, error)
    )
    return result
  }

  #beginIn(window: BatchWindow, call: KeyCall, line: KeyLine): Promise<unknown> {
    if (window.hasRoom) return window.run(() => begin(call, line))
    line.unsent += 1
    return window.runLater(() => {
      line.unsent -= 1
      if (window.hasStalledFor(call.timeoutMs)) return refusal(call, batchTimedOut(call))
      if (line.first !== undefined) line.movedMs = this.#clock.now()
      return begin(call, line)
    })
  }

  #end(call: KeyCall, line: KeyLine, error: unknown): void {
    call.caller?.calls.delete(call)
    if (line.first !== undefined && !(error instanceof AbortError)) {
      if (error === line.thrown || !isStall(error)) {
        line.stalls = 0
        line.servedMs = this.#clock.now()
      } else if (line.running === 1) {
        line.stalls += 1
        line.stalledMs = this.#clock.now()
      }
      // The steps of a call that was not served were no progress: hosts may answer each update's read, and none of the writes.
      line.movedMs = line.servedMs
    }
    if (error instanceof Overloaded && error.fault === overtakenFault) this.#shedBehind(call, line)
    if (--line.running === 0) this.#advance(line)
  }

  /** In an overload, calls that have waited long behind a refused one would otherwise enter the window as if they were new. */
  #shedBehind({ timeoutMs }: KeyCall, line: KeyLine): void {
    const beforeMs = this.#clock.now() - passedMsMax
    for (let call = line.first; call !== undefined && call.sinceMs < beforeMs; call = line.first) {
      if (call.timeoutMs > timeoutMs || call.window !== undefined || call.work === nothing) return
      this.#fail(call, overtakenFault)
    }
  }

  #due(call: KeyCall): void {
    const { line, timeoutMs, resolve } = call
    if (resolve === undefined) return
    if (line === undefined) return this.#fail(call, timedOut(call))
    call.overdue = call.overdue === 'no' && this.#core.resumedMs > call.sinceMs ? 'excused' : 'yes'
    const deadlineMs = this.#deadlineOf(call, line)
    if (deadlineMs > this.#clock.now()) return this.#wheel.add(call, deadlineMs)
    const [callback] = line.callbacks ?? []
    const waitsForProgram = callback !== undefined || line.unsent > 0
    // The call ahead may take many steps and pauses. It fails by itself as soon as one of its requests is not answered in time.
    const awaitsOutcome = line.timeoutMs <= timeoutMs && line.stalls < 2
    if (call.kind === 'update' ? !waitsForProgram && !awaitsOutcome : !waitsForProgram || timeoutMs < this.#timeoutMs) {
      this.#fail(call, timedOut(call))
      this.#advance(line)
    } else if (callback?.state === 'running' && call.kind !== 'update') this.#pass(callback)
    else this.#startTimer(call)
  }

  /** The callback may be awaiting a call that was made elsewhere. Its write is conditional, so it undoes none that passes. */
  #pass(callback: Callback): void {
    const { line, passing } = callback
    callback.state = 'overdue'
    for (let call = line.first, next; call !== undefined; call = next) {
      next = call.behind
      if (call.kind === 'update') continue
      line.remove(call)
      this.#join(call, passing)
    }
    if (this.#hasWarned) return
    this.#hasWarned = true
    const text = `an update or merge function took longer than ${this.#timeoutMs} ms, so later calls on its key were allowed to run first`
    process.emitWarning(`${text}: do slow work outside the function, or raise the client's timeoutMs`, {
      code: 'CARILLON_SLOW_FUNCTION'
    })
  }

  #fail(call: KeyCall, why: Fault): void {
    call.caller?.calls.delete(call)
    for (const { held } of this.#clears) held.delete(call)
    this.#stopWaiting(call)(refusal(call, why))
  }

  /** @returns the function that settles the caller's promise */
  #stopWaiting(call: KeyCall): (result: Promise<unknown>) => void {
    const { resolve } = call
    assert(resolve !== undefined, 'a waiting call starts or fails only once')
    call.resolve = undefined
    call.line?.remove(call)
    this.#wheel.remove(call)
    this.#waiting.delete(call)
    if (call.window !== undefined) this.#batched -= 1
    else this.#waitingBytes -= call.bytes
    return resolve
  }

  // ---- the table of lines

  #lineFor(call: KeyCall): KeyLine {
    const { key, caller } = call
    // The merge of a read outside the line writes back outside it, too.
    if (caller?.line.isAside === true && caller.line.key === key) return caller.passing.lineFor(call, this.#beforeClears)
    const hash = positionOf(key)
    const head = this.#lines.get(hash)
    const known = lineAmong(head, key)
    if (known !== undefined) return known.lineFor(call, this.#beforeClears)
    const line = new KeyLine(key, hash)
    line.collision = head
    this.#lines.set(hash, line)
    return line
  }

  #forget(line: KeyLine): void {
    const { hash, collision } = line
    if (hash === undefined) return
    let before = this.#lines.get(hash)!
    if (before !== line) {
      while (before.collision !== line) before = before.collision!
      before.collision = collision
    } else if (collision === undefined) this.#lines.delete(hash)
    else this.#lines.set(hash, collision)
  }

  #busyKeys(prefix: string): Key[] {
    const keys: Key[] = []
    for (const head of this.#lines.values())
      for (let line: KeyLine | undefined = head; line !== undefined; line = line.collision) keys.push(line.key)
    return keys.filter(key => key.startsWith(prefix))
  }
}

/** @param head the first of the lines with the key's hash */
function lineAmong(head: KeyLine | undefined, key: Key): KeyLine | undefined {
  let line = head
  while (line !== undefined && line.key !== key) line = line.collision
  return line
}

function begin(call: KeyCall, line: KeyLine): Promise<unknown> {
  try {
    return call.context === undefined ? call.work(line) : call.context.runInAsyncScope(call.work, undefined, line)
  } catch (error) {
    return Promise.reject(error)
  }
}

const closed = fault('unavailable', closedDetail)

const keyCharactersMax = 160

function shownKey(key: Key): string {
  return JSON.stringify(keyText(key).slice(0, keyCharactersMax))
}

function timedOut({ key, timeoutMs }: KeyCall): Fault {
  const what = `an earlier call on the key ${shownKey(key)} did not complete within ${timeoutMs} ms`
  return fault('timeout', `${what}, so this call was not sent: try again`)
}

function batchTimedOut({ timeoutMs }: KeyCall): Fault {
  return fault('timeout', `the batch made no progress for ${timeoutMs} ms, so this operation was not sent: try again`)
}

function overdue({ key, kind, timeoutMs }: KeyCall, { first, length }: KeyLine, nowMs: number): Fault {
  const size = Math.round(nowMs - first!.sinceMs)
  const counting = kind === 'update' ? 'use increment if the updates add to a number, ' : ''
  const detail =
    `${length} calls are queued on the key ${shownKey(key)}, and the first has waited ${size} ms, longer than the timeout of ` +
    `${timeoutMs} ms: ${counting}read the key with { ordered: false }, make fewer calls on it, or raise timeoutMs`
  return fault('overloaded', detail, { limit: timeoutMs, size })
}

function refusal({ kind }: KeyCall, why: Fault): Promise<never> {
  return Promise.reject(errorOf(kind === 'shared read' ? why : { ...why, outcome: 'refused' }))
}
