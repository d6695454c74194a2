import type { PutRequest, StoreReply, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import { requestIdOf } from '../../actors/coordinator/tracing/request-id.ts'
import type { Message, Ref } from '../../bus/bus.ts'
import { assert } from '../../model/assertion.ts'
import { fault, type Fault, isTrouble } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { DirectRead } from './direct-read.ts'
import { errorOf, identify, StoreError } from './errors.ts'
import type { RequestWindow, Windowed } from './request-window.ts'
import type { CoordinatorHandle } from './routes.ts'
import { Waiting } from './timeout-wheel.ts'

/** The answer to a request: a store's reply, or any message if another actor was asked. */
export type Answer = StoreReply | Message

/** What a request waits for. `Attempts` makes every transition; the deadline ends a request in any state. */
export type RequestState =
  /** For nothing yet. */
  | 'new'
  /** For a place in its window. */
  | 'queued'
  /** For the end of its pause after a refusal for overload. It keeps its place meanwhile, which slows the program down. */
  | 'backing-off'
  /** For its next attempt at a coordinator. */
  | 'paused'
  /** A get, for the owners. */
  | 'peeking'
  /** A get, for the owners, after it has asked one more because they are slow. */
  | 'peeking-more'
  /** For a coordinator, or for the actor in `to`. */
  | 'sent'
  /** A write, for a coordinator whose host it has checked. */
  | 'checked'
  /** A write, for a coordinator that counts as slow, or for proof that the reply is lost. */
  | 'overdue'
  | 'ended'

/** Where an attempt leads: it is sent, or the bus has no connection or no room. */
const attempted = ['sent', 'paused', 'backing-off'] as const

/** The states that may follow each one, besides `ended`. An attempt that has failed may lead to the next in the same step. */
const nextStates: Record<RequestState, readonly RequestState[]> = {
  new: [...attempted, 'peeking', 'queued'],
  queued: [...attempted, 'peeking'],
  'backing-off': ['queued'],
  paused: attempted,
  peeking: [...attempted, 'peeking-more'],
  'peeking-more': [...attempted, 'peeking-more'],
  sent: [...attempted, 'checked'],
  checked: [...attempted, 'overdue'],
  overdue: [...attempted, 'overdue'],
  ended: []
}

type Resolve = (answer: Answer) => void
type Reject = (error: Error) => void

let takenResolve: Resolve
let takenReject: Reject

// One executor for all promises, so that none needs a closure.
function take(resolve: Resolve, reject: Reject): void {
  takenResolve = resolve
  takenReject = reject
}

/** One request in flight. It waits in the wheel until its state's time is up. */
export class Request extends Waiting {
  #state: RequestState = 'new'
  /** Correlation of the current attempt. */
  correlation: number
  message: Message
  /** Position of the key in the ring; 0 if the request goes to the actor in `to`. */
  readonly position: number
  /** When it stops waiting for an answer. */
  deadlineMs: number
  /** The part of that time which a door's write got back after a pause. Its caller has not waited, so no attempt may use it. */
  graceMs = 0
  readonly timeoutMs: number
  readonly promise: Promise<Answer>
  readonly resolve: Resolve
  readonly reject: Reject
  /** Coordinator of the current attempt; undefined between attempts. */
  coordinator: CoordinatorHandle | undefined = undefined
  /** The owners' answers, while it is peeking. */
  directRead: DirectRead | undefined = undefined
  /** W3C trace context, if it is traced. */
  traceparent: string | undefined = undefined
  /** The actor that is asked, if it is not the store. */
  to: Ref | undefined = undefined
  /** When the current attempt was sent. */
  sentMs = 0
  /** The time that the current attempt was given. */
  budgetMs = 0
  /** For a write: an earlier attempt was presumed lost, because the broker found no listener. */
  isResent = false
  /** Number of the flush that carried the current attempt. */
  flush = 0
  retries = 0
  /** Retries after waiting for room, which do not use up those for failing hosts. */
  backOffs = 0
  /** For a write: it goes to the first owner, so that it stays behind those that left before it. */
  isInSeries = false
  /** How often the deadline was moved because the program was blocked. */
  extensions = 0
  /** How many coordinators a get has asked because earlier ones were slow. */
  hedges = 0
  /** When it last got a place, or else when it was made. */
  begunMs = 0
  /** Size of its value. */
  readonly bytes: number
  /** Undefined if it never waits for room. */
  window: RequestWindow<Request> | undefined = undefined
  place: Windowed<Request>['place'] = 'none'
  ahead: Request | undefined = undefined
  behind: Request | undefined = undefined
  turn: Windowed<Request>['turn'] = undefined
  signal: AbortSignal | undefined = undefined

  constructor(correlation: number, message: Message, position: number, deadlineMs: number, timeoutMs: number) {
    super()
    this.correlation = correlation
    this.message = message
    this.bytes = message.kind === 'put' ? (message as PutRequest).value.length : 0
    this.position = position
    this.deadlineMs = deadlineMs
    this.timeoutMs = timeoutMs
    this.promise = new Promise<Answer>(take)
    this.resolve = takenResolve
    this.reject = takenReject
  }

  get state(): RequestState {
    return this.#state
  }

  enter(next: RequestState): void {
    assert(this.#state !== 'ended', 'a request ends once, and takes no step afterwards')
    assert(next === 'ended' || nextStates[this.#state].includes(next), 'a request takes only the steps of its table')
    if (next === 'checked' || next === 'overdue')
      assert(this.isWrite && this.coordinator !== undefined, 'only a write waits for a slow coordinator')
    if (next === 'peeking' || next === 'peeking-more') assert(!this.isWrite, 'a write always goes to a coordinator')
    if (next === 'queued' || next === 'backing-off') assert(this.window !== undefined, "only a program's calls wait for room")
    this.#state = next
    assert(!this.isUnsent || this.coordinator === undefined, 'no coordinator has a request that is between attempts')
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

  /** Its age, without the time in which it waited for room or the program was blocked. */
  tookMs(nowMs: number): number {
    return nowMs - Math.max(this.begunMs, this.deadlineMs - this.timeoutMs)
  }

  /** Whether it is before an attempt or between two. */
  get isUnsent(): boolean {
    const state = this.#state
    return state === 'new' || state === 'queued' || state === 'backing-off' || state === 'paused'
  }

  get isWrite(): boolean {
    return this.message.kind === 'put' || this.message.kind === 'delete'
  }
}

type Code = 'timeout' | 'unavailable' | 'overloaded' | 'unauthorized'

/** The request ends without a reply. A write that was sent may have been stored. */
export function unanswered(request: Request, code: Code, why: string): StoreError {
  if (!request.isWrite || request.coordinator === undefined) return withoutEffect(request, code, why)
  return errorOf(faultOf(request, code, `${why}: the write may have been stored on a replica`, 'indeterminate'))
}

/** The request ends, and certainly nothing was stored. */
export function withoutEffect(request: Request, code: Code, why: string): StoreError {
  return errorOf(faultOf(request, code, why, 'refused'))
}

function faultOf(request: Request, code: Code, why: string, outcome: 'refused' | 'indeterminate'): Fault {
  const detail = `${request.message.kind}: ${why}`
  return request.isWrite ? fault(code, detail, { outcome }) : fault(code, detail)
}

/**
 * Marks the fault as indeterminate if a resent conditional write found the key changed. The first attempt was only presumed lost,
 * so it may have caused the change.
 */
export function ownDoubt(request: Request, why: Fault): Fault {
  const isCondition = why.code === 'precondition_failed' || why.code === 'key_exists'
  if (!request.isResent || !isCondition) return why
  return {
    ...why,
    detail: `${why.detail}; this write was sent twice, so its first attempt may have succeeded and caused this error`,
    outcome: 'indeterminate'
  }
}

/** Adds the request's id to its error if hosts can look it up: they keep failures of this kind, or the request is traced. */
export function identifyFailure({ message, to, traceparent }: Request, error: Error): Error {
  if (!(error instanceof StoreError) || to !== undefined || error.requestId !== undefined) return error
  if (isTrouble(error.code) || traceparent !== undefined)
    identify(error, requestIdOf((message as StoreRequest).replyTo, traceparent))
  return error
}

/** The request got no place in its window in time. */
export function noRoom({ message, timeoutMs }: Request): StoreError {
  const detail = `${message.kind}: queued behind earlier calls for too long to finish within its timeout of ${timeoutMs} ms: raise timeoutMs, or use batch`
  return errorOf(fault('overloaded', detail, { outcome: 'refused' }))
}

/** The refusal of a call that got no place in a lasting overload. */
export const overtakenFault: Fault = Object.freeze(
  fault('overloaded', 'this client is making more calls than the cluster can serve: lower the rate, or add hosts', {
    outcome: 'refused'
  })
)

/** The bus did not accept the request. */
export function notTaken({ bytes: size }: Request): StoreError {
  const limit = limits.pairBytesCeiling
  return errorOf(
    size > limit
      ? fault('too_large', `the value is ${size} bytes, over the limit of ${limit}: store it in parts`, {
          limit,
          size,
          outcome: 'refused'
        })
      : fault('overloaded', 'too many bytes are waiting to be sent to the server: send less data at a time', {
          outcome: 'refused'
        })
  )
}

/** Where the request was last sent, as text for people. */
export function whereOf(request: Request, preposition: 'from' | 'at' = 'from'): string {
  const at = request.coordinator?.thread ?? request.to?.address
  return at === undefined ? '' : ` ${preposition} ${at}`
}
