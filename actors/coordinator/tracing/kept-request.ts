import { hostOf, type Ref } from '../../../bus/bus.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { requestIdOf } from './request-id.ts'
import { type RequestPart, spansOf } from './request-spans.ts'
import type { RequestTrace } from './request-trace.ts'
import type { RequestSpan, SlowRequest } from './slow-protocol.ts'

/** What a request has done so far. */
export interface RequestProgress {
  /** When the client sent the request, as far as the coordinator knows. */
  readonly begunMs: number
  /** How long the request waited in the coordinator's mailbox. Default: 0. */
  readonly queuedMs?: number
  readonly parts: readonly RequestPart[]
  readonly trace?: RequestTrace | undefined
}

/** A request that was answered. */
export interface EndedRequest extends RequestProgress {
  readonly operation: SlowRequest['operation']
  readonly key: Key
  readonly replyTo: Ref<never>
  readonly fault: Fault | undefined
  /** Steps in other datacenters. */
  readonly others?: readonly RequestSpan[] | undefined
}

/** How long to keep tracking replicas that have not answered when the client gets its reply, in milliseconds. */
const followedMs = 2_000

/** Shorter waits are not shown: they are only the time between two readings of the clock. */
const waitMsMin = 1

/**
 * Whether the progress of a request is final: every replica has answered or is too late.
 * @param ms time from the start of the request to the reply
 */
export function isOver({ begunMs, parts }: RequestProgress, ms: number, nowMs: number): boolean {
  return nowMs >= begunMs + ms + followedMs || !parts.some(({ slots }) => slots.isWaiting)
}

/** A request and what its replicas did, including what they did after the reply. */
export class KeptRequest {
  readonly atMs: number
  readonly ms: number
  readonly #host: string
  /** Dropped once the progress is final, because its parts keep a reference to the ring of that time. */
  #request: EndedRequest | undefined
  #shown: SlowRequest | undefined

  /**
   * @param host name of the coordinator's host
   * @param atMs when the request arrived, in milliseconds since 1970
   * @param ms time until the reply
   */
  constructor(request: EndedRequest, host: string, atMs: number, ms: number) {
    this.#request = request
    this.#host = host
    this.atMs = atMs
    this.ms = ms
  }

  /** @returns whether the progress of the request is final */
  settle(nowMs: number): boolean {
    if (this.#request === undefined) return true
    if (!isOver(this.#request, this.ms, nowMs)) return false
    this.#shown = this.shown
    this.#request = undefined
    return true
  }

  get shown(): SlowRequest {
    return this.#shown ?? this.#describe(this.#request!)
  }

  #describe(request: EndedRequest): SlowRequest {
    const { operation, key, replyTo, begunMs, fault, parts, trace, others = [] } = request
    const spans = [...this.#waits(request), ...others, ...parts.flatMap(part => spansOf(part, begunMs))]
    return {
      id: requestIdOf(replyTo, trace?.traceparent),
      operation,
      key,
      from: hostOf(replyTo.address) === 'client' ? 'client' : replyTo.address,
      atMs: this.atMs,
      ms: this.ms,
      code: fault?.code,
      detail: fault?.detail ?? '',
      spans: spans.sort((one, other) => one.startMs - other.startMs)
    }
  }

  /** What happened before the first replica was asked. */
  #waits({ begunMs, queuedMs = 0, parts, replyTo }: EndedRequest): RequestSpan[] {
    const waitedMs = parts.length === 0 ? this.ms : parts[0]!.slots.startedMs - begunMs
    const span = (step: RequestSpan['step'], host: string, startMs: number, ms: number): RequestSpan[] =>
      ms < waitMsMin ? [] : [{ step, host, role: null, startMs, ms, isHedge: false, trouble: '' }]
    const doorMs = Math.max(0, waitedMs - queuedMs)
    return [...span('door', hostOf(replyTo.address), 0, doorMs), ...span('queue', this.#host, doorMs, waitedMs - doorMs)]
  }
}
