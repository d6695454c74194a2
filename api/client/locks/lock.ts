import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { type ClaimReply, type ClaimRequest, LockClaim } from './lock-claim.ts'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import { closedDetail, type Fault, fault } from '../../../model/fault.ts'
import { type Key, lockBucket } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { holderOf } from '../../../model/consistent/lock-holder.ts'
import { unixTimeHint } from '../../../model/unix-time.ts'
import type { Clock } from '../../../runtime/time/clock.ts'
import { abortError, checkAbort, onAbort, signalOf } from '../../requests/abort.ts'
import { errorOf, StoreError } from '../../requests/errors.ts'
import { bad, checkNames } from '../operation-options.ts'
import type { KeyStore } from '../../requests/store-core.ts'
import { keyIn } from '../values/store-key.ts'
import { ReleaseWatches, type WatchPorts } from './release-watches.ts'
import { checkMilliseconds } from '../duration-warnings.ts'

export interface LockOptions {
  /** Seconds for which the lock outlasts a holder that has died or is cut off: 0.1 to 86,400; default 10. */
  readonly ttl?: number | undefined
  /** How long to wait for the lock; default 30,000. With 0 there is one attempt, and `Infinity` sets no limit. */
  readonly waitMs?: number | undefined
  /** Ends the wait, with an `AbortError`. It has no effect on a lock that is held. */
  readonly signal?: AbortSignal | undefined
}

/** A lock that renews itself until it is released. Created by `Store.lock`. */
export interface Lock extends AsyncDisposable {
  /** Higher than that of every earlier holder. Send it with each write that the lock guards. */
  readonly fence: number
  /** Aborts when the lock is released or lost, before another client can hold it. */
  readonly signal: AbortSignal
  /** Idempotent, and never rejects: if the cluster cannot be reached, the lock expires. */
  readonly release: () => Promise<void>
}

interface LockPorts extends WatchPorts {
  readonly core: KeyStore
  readonly clock: Clock
  readonly opening?: string
  random(): number
}

const ttlDefault = 10
const waitMsDefault = 30_000
/** Longest pause of a waiting claim, since an event can be lost. It is shorter if the client gets no events. */
const watchedPauseMsMax = 10_000
const unwatchedPauseMsMax = 1_000
/**
 * A caller that takes a lock again right after releasing it is faster than the event that wakes other clients. So after a turn of
 * `turnMs`, it waits for `yieldMs`.
 */
const turnMs = 250
const yieldMs = 25
const machineCharactersMax = 64

const closed = fault('unavailable', closedDetail, { outcome: 'refused' })

/** Makes its signal and error only if the holder asks for them. They cost a sixth of the caller's time for a lock. */
class LazySignal {
  #controller: AbortController | undefined
  #why: Fault | undefined

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#why !== undefined) this.abort(this.#why)
    }
    return this.#controller.signal
  }

  abort(why: Fault): void {
    this.#why = why
    this.#controller?.abort(errorOf(why))
  }
}

/** The locks of one store. */
export class Locks {
  readonly #ports: LockPorts
  readonly #timeoutMs: number
  readonly #pairBytesMax: () => number
  /** Claims that are not over, each with the function that releases it. */
  readonly #claims = new Map<LockClaim, () => Promise<void>>()
  /** Claims that do not hold their lock yet, oldest first. */
  readonly #waiting = new Map<Key, Set<LockClaim>>()
  readonly #releases: ReleaseWatches
  /** Locks released within the last `yieldMs`, oldest first, and since when this store had held them without a pause. */
  readonly #released = new Map<Key, { readonly atMs: number; readonly sinceMs: number }>()
  #process: string | undefined
  #isClosed = false

  constructor(ports: LockPorts, timeoutMs: number, pairBytesMax: () => number) {
    this.#ports = ports
    this.#timeoutMs = timeoutMs
    this.#pairBytesMax = pairBytesMax
    this.#releases = new ReleaseWatches(ports, key => this.#wakeFirst(key))
  }

  async take(name: string, options: LockOptions): Promise<Lock> {
    const { ttl, waitMs, signal } = checked(name, options)
    const key = keyIn(lockBucket, name)
    checkAbort(signal)
    if (this.#isClosed) throw errorOf(closed)
    const held = new LazySignal()
    const { clock, opening } = this.#ports
    const turn = this.#recentlyReleased().get(key)
    const delayMs = turn !== undefined && turn.atMs - turn.sinceMs >= turnMs ? yieldMs : 0
    const holder = newHolder((this.#process ??= processName()), opening, this.#pairBytesMax() - key.length)
    const terms = { key, holder, ttlSeconds: ttl, waitMs, delayMs, timeoutMs: this.#timeoutMs }
    return await new Promise((resolve, reject) => {
      let sinceMs: number | undefined
      let onOver: () => void
      const over = new Promise<void>(resolve => (onOver = resolve))
      const release = (): Promise<void> => (claim.end(), over)
      const stopListening =
        signal &&
        onAbort(signal, () => {
          reject(abortError(signal))
          claim.end()
        })
      const stopWaiting = (): void => {
        stopListening?.()
        this.#stopWaiting(key, claim)
      }
      const claim: LockClaim = new LockClaim(terms, {
        clock,
        random: () => this.#ports.random(),
        ask: (request, timeoutMs, onReply) => void this.#ask(request, timeoutMs).then(onReply),
        onTaken: () => this.#watchRelease(key),
        onHeld: fence => {
          sinceMs = turn !== undefined && delayMs === 0 ? turn.sinceMs : clock.now()
          stopWaiting()
          resolve({
            fence,
            get signal() {
              claim.check()
              return held.signal
            },
            release,
            [Symbol.asyncDispose]: release
          })
        },
        onEnded: why => {
          if (sinceMs !== undefined) return held.abort(why)
          stopWaiting()
          reject(errorOf(why))
        },
        onOver: () => {
          this.#claims.delete(claim)
          if (sinceMs !== undefined) {
            this.#recentlyReleased().delete(key)
            this.#released.set(key, { atMs: clock.now(), sinceMs })
          }
          // After a release, all clients start on the same event. A claim that gave up may have used up an event.
          if (sinceMs === undefined || !this.#releases.hears(key)) this.#wakeFirst(key)
          onOver()
        }
      })
      this.#claims.set(claim, release)
      // From the start, since the event of a release can overtake the first refusal.
      this.#waiting.set(key, (this.#waiting.get(key) ?? new Set()).add(claim))
    })
  }

  /** Ends all waits, and releases all locks. @returns what to wait for */
  close(): Promise<void>[] {
    this.#isClosed = true
    return [...this.#claims].map(([claim, release]) => {
      claim.end(closed)
      return release()
    })
  }

  #recentlyReleased() {
    for (const [key, { atMs }] of this.#released) {
      if (this.#ports.clock.now() - atMs < yieldMs) break
      this.#released.delete(key)
    }
    return this.#released
  }

  async #ask(request: ClaimRequest, timeoutMs: number): Promise<ClaimReply> {
    const { core } = this.#ports
    try {
      if (request.kind === 'get') return await core.get(request.key, noOptions, timeoutMs)
      return await (request.kind === 'put' ? core.put(request, noOptions, timeoutMs) : core.delete(request, noOptions, timeoutMs))
    } catch (error) {
      return error instanceof StoreError ? error.fault : fault('internal', String(error))
    }
  }

  /** @returns the longest pause of a waiting claim */
  #watchRelease(key: Key): number {
    this.#releases.add(key)
    return this.#releases.hears(key) ? watchedPauseMsMax : unwatchedPauseMsMax
  }

  #stopWaiting(key: Key, claim: LockClaim): void {
    const claims = this.#waiting.get(key)
    if (claims?.delete(claim) !== true || claims.size > 0) return
    this.#waiting.delete(key)
    this.#releases.remove(key)
  }

  /** Only one claim can get the lock, so the others of this store keep waiting. */
  #wakeFirst(key: Key): void {
    const [first] = this.#waiting.get(key) ?? []
    first?.wake()
  }
}

function processName(): string {
  const machine = hostname().replaceAll(/[^\w.-]/g, '_')
  return `${machine.slice(0, machineCharactersMax)}:${process.pid}`
}

/** A unique value for a lock. If there is room, it tells operators which process holds it. */
function newHolder(name: string, opening: string | undefined, bytesMax: number): Uint8Array {
  const named = holderOf(`${name}:${randomUUID()}`, opening)
  return named.length <= bytesMax ? named : holderOf(randomUUID(), opening)
}

/** @throws {BadRequest} */
function checked(name: unknown, options: LockOptions) {
  if (typeof name !== 'string') throw bad('the name of a lock', name, 'a string')
  checkNames(options, ['ttl', 'waitMs', 'signal'])
  const { ttl = ttlDefault, waitMs = waitMsDefault } = options
  const { lockSecondsMin: min, lockSecondsMax: max } = limits
  if (typeof ttl !== 'number' || !(ttl >= min && ttl <= max))
    throw bad('ttl', ttl, `a number of seconds from ${min} to ${max}${unixTimeHint(ttl)}`)
  if (typeof waitMs !== 'number' || !(waitMs >= 0)) throw bad('waitMs', waitMs, '0 or more milliseconds, or Infinity')
  checkMilliseconds(waitMs, 'waitMs of a lock')
  return { ttl, waitMs, signal: signalOf(options) }
}
