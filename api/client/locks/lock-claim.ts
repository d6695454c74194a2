import { backoffMs } from '../../../model/backoff.ts'
import { holderType } from '../../../model/consistent/lock-holder.ts'
import { serialIn } from '../../../model/consistent/shown-value.ts'
import { type Fault, fault, type FaultCode, isFinal } from '../../../model/fault.ts'
import { hexOf } from '../../../model/hex-word.ts'
import { type Key, keyBytesOf } from '../../../model/key.ts'
import { decodeSiblingsOrEmpty, digestOf } from '../../../model/versions/siblings-codec.ts'
import type { Cancellable } from '../../../runtime/time/clock.ts'
import { type LeaseClock, LeaseTerm } from '../../../runtime/time/lease-term.ts'
import type { DeleteRequest, GetRequest, Got, PutRequest, Written } from '../../../actors/coordinator/coordinator-protocol.ts'
import { lateUntilMs } from '../calls/late-attempts.ts'

type Unsent<R> = R extends unknown ? Omit<R, 'options' | 'hops' | 'replyTo'> : never
export type ClaimRequest = Unsent<GetRequest | PutRequest | DeleteRequest>
export type ClaimReply = Got | Written | Fault

export interface ClaimTerms {
  readonly key: Key
  /** The lock's value, as JSON. No other claim may have the same. */
  readonly holder: Uint8Array
  readonly ttlSeconds: number
  readonly waitMs: number
  /** Pause before the first attempt; default: none. */
  readonly delayMs?: number
  /** Longest time for one request, and for all attempts to release. */
  readonly timeoutMs: number
}

export interface ClaimPorts {
  readonly clock: LeaseClock
  random(): number
  /** Sends a request once. Calls `onReply` exactly once, and not before it has returned. */
  ask(request: ClaimRequest, timeoutMs: number, onReply: (reply: ClaimReply) => void): void
  /** Another claim holds the lock. @returns the longest time to wait for a call of `wake` */
  onTaken(): number
  onHeld(fence: number): void
  /** The claim does not hold the lock, and never will again. */
  onEnded(why: Fault): void
  /** Follows `onEnded`, once the claim has released what it could. */
  onOver(): void
}

/** Share of the time to live after which a holder renews. */
const renewalShare = 1 / 3
/** Share of the time to live after which a request counts as lost, and the least time for it. */
const requestShare = 1 / 5
const requestMsMin = 250
/** Longest pause after a first failure. It doubles with each further one, up to `pauseMsMax`. */
const pauseMsFirst = 20
const pauseMsMax = 1_000

/**
 * A client's side of one lock: it takes, renews and releases it, with one request at a time. It uses no promises, so that the
 * simulator can run it.
 * @see docs/decisions/0039-locks.md
 */
export class LockClaim {
  readonly #terms: ClaimTerms
  readonly #ports: ClaimPorts
  #state: 'taking' | 'held' | 'releasing' | 'over' = 'taking'
  /** When taking or releasing is given up, on the monotonic clock. */
  #untilMs: number
  /** That of the latest write that succeeded in time; undefined once its timer has fired. */
  #term: LeaseTerm | undefined
  /** ETag of this claim's latest known version; '' if it knows none. */
  #etag = ''
  /** Undefined until the lock is held. */
  #fence: number | undefined
  /** Whether any write of this claim may have been stored. */
  #mayOwn = false
  /**
   * Until when an unanswered take may still be carried out; undefined if the release need not wait for one. A late renewal or
   * delete is harmless, since it names an ETag.
   */
  #lateUntilMs: number | undefined
  #isAsking = false
  /** Whether the lock was released while a request was in flight. */
  #isWoken = false
  #failures = 0
  #pause: Cancellable | undefined
  #expiry: Cancellable | undefined

  constructor(terms: ClaimTerms, ports: ClaimPorts) {
    this.#terms = terms
    this.#ports = ports
    this.#untilMs = ports.clock.now() + terms.waitMs
    const delayMs = Math.min(terms.delayMs ?? 0, terms.waitMs)
    if (delayMs > 0) this.#pause = ports.clock.after(delayMs, () => this.#next())
    else this.#next()
  }

  /** Tries again at once, because the lock may be free. */
  wake(): void {
    if (this.#state !== 'taking') return
    this.#isWoken = true
    if (!this.#isAsking) this.#next()
  }

  /** Whether the lock was held, and its time is up. */
  get isOverdue(): boolean {
    return this.#state === 'held' && (this.#term?.isOver ?? true)
  }

  /** Ends a claim whose time is up. In a process that was paused, other code can run before the timer that does this. */
  check(): void {
    if (this.isOverdue) this.end(this.#fault('timeout', 'was not renewed in time: stop the work that it guards'))
  }

  /** Stops waiting or holding, and releases the lock. Idempotent. */
  end(why: Fault = this.#fault('unavailable', 'was released')): void {
    if (this.#state !== 'taking' && this.#state !== 'held') return
    this.#state = 'releasing'
    this.#untilMs = this.#ports.clock.now() + this.#terms.timeoutMs
    this.#expiry?.cancel()
    this.#ports.onEnded(why)
    if (!this.#isAsking) this.#next()
  }

  #next(): void {
    this.#pause?.cancel()
    this.#isWoken = false
    const { key, holder: value, ttlSeconds } = this.#terms
    const ifMatch = this.#etag
    if (this.#lateUntilMs !== undefined && this.#ports.clock.now() >= this.#lateUntilMs) this.#lateUntilMs = undefined
    if (this.#state !== 'releasing') {
      const mode = ifMatch === '' ? 'create' : 'put'
      this.#ask({ kind: 'put', key, value, contentType: holderType(this.#fence), context: undefined, mode, ifMatch, ttlSeconds })
    } else if (ifMatch !== '') this.#ask({ kind: 'delete', key, context: undefined, ifMatch })
    else if (this.#lateUntilMs !== undefined) this.#outlast(this.#lateUntilMs)
    else if (this.#mayOwn) this.#ask({ kind: 'get', key })
    else this.#finish()
  }

  /** Waits until no take can arrive any more, and then looks whether one has. Other claims can get the lock meanwhile. */
  #outlast(untilMs: number): void {
    const { clock } = this.#ports
    this.#lateUntilMs = undefined
    this.#pause = clock.after(Math.max(0, untilMs - clock.now()), () => {
      this.#untilMs = clock.now() + this.#terms.timeoutMs
      this.#next()
    })
  }

  /** @param leftMs for a read after a refusal: how long the lock that refused the write still lasts */
  #ask(request: ClaimRequest, leftMs = 0): void {
    const { ttlSeconds, timeoutMs } = this.#terms
    const term = new LeaseTerm(this.#ports.clock, ttlSeconds * 1000)
    const renewalMs = Math.min(timeoutMs, Math.max(requestMsMin, Math.ceil(ttlSeconds * 1000 * requestShare)))
    const begunMs = this.#ports.clock.now()
    this.#isAsking = true
    this.#ports.ask(request, this.#state === 'held' ? renewalMs : timeoutMs, reply => {
      this.check()
      this.#isAsking = false
      if ('code' in reply) this.#refused(request, reply, begunMs)
      else if (reply.kind === 'got') this.#read(reply, leftMs)
      else if (request.kind === 'delete') this.#released()
      else this.#written(reply, term)
    })
  }

  #written({ digest, context }: Written, term: LeaseTerm): void {
    this.#etag = hexOf(digest!)
    this.#mayOwn = true
    this.#failures = 0
    if (this.#state === 'releasing') return this.#next()
    const isNew = this.#state === 'taking'
    if (term.isOver)
      return this.#retry(0, this.#fault('timeout', 'expired while it was still being acquired or renewed: raise its ttl'))
    this.#state = 'held'
    this.#term = term
    this.#expiry?.cancel()
    this.#expiry = term.atEnd(() => {
      this.#term = undefined
      this.check()
    })
    this.#pause = term.at(renewalShare, () => this.#next())
    this.#fence ??= serialIn(context)
    if (isNew) this.#ports.onHeld(this.#fence)
  }

  /** Finds out whether the lock's value comes from a write of this claim whose reply was lost. */
  #read({ siblings }: Got, leftMs: number): void {
    const [version] = decodeSiblingsOrEmpty(siblings).versions
    if (version === undefined || Buffer.compare(version.value, this.#terms.holder) !== 0) return this.#notOwned(leftMs)
    this.#etag = hexOf(digestOf(siblings))
    this.#next()
  }

  #refused(request: ClaimRequest, why: Fault, begunMs: number): void {
    const { code, outcome, etag, retryAfterMs = 0 } = why
    if (code === 'key_exists' || code === 'precondition_failed') {
      this.#failures = 0
      // The client has sent it twice, so it may have met its own value.
      if (outcome === 'indeterminate') this.#doubt(request, why, begunMs)
      if (etag !== undefined && this.#mayOwn) return this.#ask({ kind: 'get', key: request.key }, retryAfterMs)
      return this.#notOwned(retryAfterMs)
    }
    if (isFinal(code)) return this.#state === 'releasing' ? this.#finish() : this.end(why)
    if (outcome !== 'refused') this.#doubt(request, why, begunMs)
    const renewalMs = this.#state === 'held' ? (this.#terms.ttlSeconds * 1000 * requestShare) / 2 : pauseMsMax
    const pauseMs = backoffMs(this.#failures++, pauseMsFirst, Math.min(renewalMs, pauseMsMax), this.#ports.random()) / 2
    this.#retry(Math.max(retryAfterMs, pauseMs), why)
  }

  #doubt(request: ClaimRequest, why: Fault, begunMs: number): void {
    if (request.kind !== 'put') return
    this.#mayOwn = true
    if (request.mode === 'create') this.#lateUntilMs = lateUntilMs(why, begunMs, this.#terms.timeoutMs, this.#ports.clock.now())
  }

  /** @param leftMs time until the lock expires, unless its holder renews it */
  #notOwned(leftMs: number): void {
    this.#etag = ''
    if (this.#state === 'releasing') return this.#released()
    if (this.#state === 'held') return this.end(this.#fault('precondition_failed', 'was deleted: stop the work that it guards'))
    const { waitMs } = this.#terms
    const why = { ...this.#fault('timeout', `is still held after ${waitMs} ms: try again, or raise waitMs`), limit: waitMs }
    if (this.#ports.clock.now() >= this.#untilMs) return this.end(why)
    const pauseMs = Math.min(leftMs, this.#ports.onTaken())
    this.#retry(this.#isWoken ? 0 : pauseMs, why)
  }

  /** Makes another attempt after a pause, or gives up if the time of the present state is over. */
  #retry(pauseMs: number, why: Fault): void {
    const { clock } = this.#ports
    const leftMs = this.#state === 'held' ? this.#term!.leftMs() : this.#untilMs - clock.now()
    if (leftMs <= 0) return this.#state === 'releasing' ? this.#finish() : this.end(why)
    if (pauseMs === 0) this.#next()
    else this.#pause = clock.after(Math.min(pauseMs, leftMs), () => this.#next())
  }

  /** The lock does not have this claim's value now. */
  #released(): void {
    this.#etag = ''
    if (this.#lateUntilMs === undefined) this.#finish()
    else this.#outlast(this.#lateUntilMs)
  }

  #finish(): void {
    this.#state = 'over'
    this.#ports.onOver()
  }

  #fault(code: FaultCode, what: string): Fault {
    return fault(code, `the lock ${JSON.stringify(keyBytesOf(this.#terms.key).toString().slice(0, 80))} ${what}`)
  }
}
