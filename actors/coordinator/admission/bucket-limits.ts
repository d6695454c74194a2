import type { Ref } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import type { Fault } from '../../../model/fault.ts'
import { bucketOf, keyLengthOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { excessFault, type LimitKind, type UseLimits } from '../../../model/load/use-limits.ts'
import { isInternalKey } from '../../../model/probe-key.ts'
import type { Context } from '../../../runtime/actor.ts'
import { LimitNotes } from '../../ring/limit-notes.ts'
import type { CoordinatorMessage, PeekRequest, StoreReply, StoreRequest } from '../coordinator-protocol.ts'

const propertyOf: Readonly<Record<LimitKind, string>> = Object.freeze({
  requests: 'rate',
  bytes: 'bandwidth',
  in_flight: 'concurrency',
  watchers: 'watchers'
})

/** Enforces the limits set in bucket properties, for the clients' requests that this coordinator serves itself. */
export class BucketLimits {
  readonly #use: UseLimits
  readonly #notes: LimitNotes
  /** Until a request has had a limit, answers need not look at `#use`, which a recording would note each time. */
  #hasCounted = false

  constructor(use: UseLimits, { metrics, log }: Pick<Context, 'metrics' | 'log'>) {
    this.#use = use
    // The requests of a coordinator that crashed have ended with it.
    use.endAll()
    this.#notes = new LimitNotes('bucket', metrics, log)
  }

  /**
   * Counts a request, unless its bucket is over a limit.
   * @returns why the request is refused; undefined if it is accepted
   */
  charge(
    request: StoreRequest | PeekRequest,
    { rate, bandwidth, concurrency }: BucketProperties,
    context: Context<CoordinatorMessage>
  ): Fault | undefined {
    if (rate === 0 && !bandwidth && !concurrency) return undefined
    if ((request.kind === 'get' && request.isForHost) || isInternalKey(request.key)) return undefined
    const bucket = bucketOf(request.key)
    const nowMs = context.now()
    const allowance = { requestsPerSecond: rate, bytesPerSecond: bandwidth, requestsInFlight: concurrency }
    const about = {
      id: idOf(request.replyTo),
      bytes: keyLengthOf(request.key) + (request.kind === 'put' ? request.value.length : 0),
      deadlineMs: Math.min(context.deadlineMs, nowMs + limits.requestTimeoutMsMax)
    }
    this.#hasCounted = true
    const excess = this.#use.begin(bucket, allowance, about, nowMs)
    if (excess === undefined) return undefined
    this.#notes.refused(excess.kind, bucket, nowMs)
    return excessFault(excess, `bucket ${bucket}`, `bucket property "${propertyOf[excess.kind]}"`)
  }

  /** Call when a request is answered: it stops counting as in flight, and the bytes of the reply are counted. */
  answered(to: Ref<never>, reply: StoreReply | undefined): void {
    if (!this.#hasCounted || !this.#use.isHolding) return
    const bytes = reply?.kind === 'got' ? reply.siblings.length : reply?.kind === 'written' ? (reply.value?.length ?? 0) : 0
    this.#use.end(idOf(to), bytes)
  }

  /** Like `answered`, for a client that reads a replica directly. */
  peeked(to: Ref<never>, bytes: number): void {
    if (this.#hasCounted && this.#use.isHolding) this.#use.end(idOf(to), bytes)
  }
}

function idOf({ address, correlation }: Ref<never>): string {
  return `${correlation} ${address}`
}
