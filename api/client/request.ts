import type { StoreReply, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Message, Ref } from '../../bus/bus.ts'
import type { KeyReads } from './shared-reads.ts'
import type { DirectRead } from './direct-reads.ts'
import type { Coordinator } from './routes.ts'
import { Waiting } from './timeout-wheel.ts'

/** The answer to a request: a store's reply, or any message if another actor was asked. */
export type Answer = StoreReply | Message

type Resolve = (answer: Answer) => void
type Reject = (error: Error) => void

let takenResolve: Resolve
let takenReject: Reject

// One executor for all promises, so that none needs a closure.
function take(resolve: Resolve, reject: Reject): void {
  takenResolve = resolve
  takenReject = reject
}

/** One request in flight. It waits in the wheel for its deadline, its next attempt, or until its coordinator counts as slow. */
export class Request extends Waiting {
  /** Correlation of the current attempt. */
  correlation: number
  message: Message
  /** Partition of a get, put or delete; -1 if the request goes to the actor in `to`. */
  readonly partition: number
  readonly deadlineMs: number
  readonly timeoutMs: number
  readonly promise: Promise<Answer>
  readonly resolve: Resolve
  readonly reject: Reject
  /** Coordinator of the current attempt; undefined between attempts. */
  coordinator: Coordinator | undefined = undefined
  /** Set while the client asks the owners directly. */
  direct: DirectRead | undefined = undefined
  /** For a get: the reads of its key that it belongs to or waits for. */
  reads: KeyReads<Request> | undefined = undefined
  isWaiting = false
  /** Gets that share this one's answer. */
  followers: readonly Request[] | undefined = undefined
  /** W3C trace context, if it is traced. */
  traceparent: string | undefined = undefined
  /** The actor that is asked, if it is not the store. */
  to: Ref | undefined = undefined
  /** When the current attempt was sent. */
  sentMs = 0
  /** For a write: an earlier attempt was presumed lost, because the broker found no listener. */
  isResent = false
  /** For a write: the coordinator is slow, and was probed since the current attempt was sent. */
  hasLooked = false
  /** Number of the flush that carried the current attempt. */
  flush = 0
  /** Number of attempts that certainly had no effect: refused for overload, undelivered, or not sent. */
  setbacks = 0
  /** How often its coordinator was found slow. A get then goes to another one as well; a write only waits. */
  slowness = 0

  constructor(correlation: number, message: Message, partition: number, deadlineMs: number, timeoutMs: number) {
    super()
    this.correlation = correlation
    this.message = message
    this.partition = partition
    this.deadlineMs = deadlineMs
    this.timeoutMs = timeoutMs
    this.promise = new Promise<Answer>(take)
    this.resolve = takenResolve
    this.reject = takenReject
  }

  /**
   * Gives the next attempt a new number. A coordinator would treat a write with a known number as a duplicate. For a get, late
   * answers from owners to the old number are ignored.
   */
  renumber(correlation: number): void {
    const request = this.message as StoreRequest
    this.correlation = correlation
    this.message = { ...request, replyTo: { ...request.replyTo, correlation } }
  }

  get isWrite(): boolean {
    return this.message.kind === 'put' || this.message.kind === 'delete'
  }

  /** Conditional writes go to the first owner, which decides between them. */
  get isConditional(): boolean {
    const request = this.message as StoreRequest
    return request.kind === 'put'
      ? request.mode === 'create' || request.ifMatch !== ''
      : request.kind === 'delete' && request.ifMatch !== ''
  }
}
