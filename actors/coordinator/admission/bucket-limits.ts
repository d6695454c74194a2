import type { Ref } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import type { Fault } from '../../../model/fault.ts'
import { bucketOf, keyLengthOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { excessFault, type LimitKind, UseLimits } from '../../../model/load/use-limits.ts'
import { isInternalKey } from '../../../model/probe-key.ts'
import type { Context } from '../../../runtime/actor.ts'
import { bucketsMax } from '../../ring/bucket-table.ts'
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
  readonly #use = new UseLimits(bucketsMax)
  readonly #notes: LimitNotes

  constructor({ metrics, log }: Pick<Context, 'metrics' | 'log'>) {
    this.#notes = new LimitNotes('bucket', metrics, log)
  }

  /**
   * Counts a request, unless its bucket is over a limit.
   * @param threads number of data threads, each of which enforces its share of the limit
   * @returns why the request is refused; undefined if it is accepted
   */
  excess(
    request: StoreRequest | PeekRequest,
    { rate, bandwidth, concurrency }: BucketProperties,
    threads: number,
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
    const excess = this.#use.begin(bucket, allowance, threads, about, nowMs)
    if (excess === undefined) return undefined
    this.#notes.refused(excess.kind, bucket, nowMs)
    return excessFault(excess, `bucket ${bucket}`, `its property ${propertyOf[excess.kind]}`)
  }

  /** Call when a request is answered: it stops counting as in flight, and the bytes of the reply are counted. */
  answered(to: Ref<never>, reply: StoreReply | undefined): void {
    if (!this.#use.isHolding) return
    const bytes = reply?.kind === 'got' ? reply.siblings.length : reply?.kind === 'written' ? (reply.value?.length ?? 0) : 0
    this.#use.end(idOf(to), bytes)
  }

  /** Like `answered`, for a client that reads a replica directly. */
  peeked(to: Ref<never>, bytes: number): void {
    if (this.#use.isHolding) this.#use.end(idOf(to), bytes)
  }
}

function idOf({ address, correlation }: Ref<never>): string {
  return `${correlation} ${address}`
}
