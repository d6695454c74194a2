import { Admission, admissionTerms, QueueWait } from '../../../model/load/admission.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { CoordinatorMessage, PeekRequest, StoreRequest } from '../coordinator-protocol.ts'

/** Limit on probes in the mailbox. One is sent per tick, so together they span more than the longest wait that matters. */
const probesMax = 64
const retryAfterMs = limits.overloadRetryMs

const waitedTooLong = fault(
  'overloaded',
  'the coordinator is overloaded and requests wait too long in its queue: retry at a lower rate',
  { outcome: 'refused', retryAfterMs }
)
const tooMany = fault(
  'overloaded',
  `the coordinator has reached its limit of ${limits.coordinatorRequestsMax} requests in flight: retry at a lower rate`,
  { outcome: 'refused', limit: limits.coordinatorRequestsMax, retryAfterMs }
)
const tooManyBytes = fault(
  'overloaded',
  `writes in flight at the coordinator have reached the limit of ${limits.coordinatorBytesMax} bytes: retry at a lower rate`,
  { outcome: 'refused', limit: limits.coordinatorBytesMax, retryAfterMs }
)
for (const each of [waitedTooLong, tooMany, tooManyBytes]) Object.freeze(each)

type AdmissionContext = Context<CoordinatorMessage>

/** What the coordinator has in flight. */
interface Load {
  readonly inFlight: number
  readonly unanswered: number
  readonly bytes: number
}

/**
 * Decides which requests a coordinator accepts. New requests wait in the data queue of its mailbox. If they wait too long there,
 * the excess is refused, see `Admission`. Replies from replicas have a queue of their own, which is served first, and are not
 * checked here. Work for the replicas waits in their own mailboxes.
 */
export class RequestAdmission {
  readonly #wait = new QueueWait(probesMax)
  readonly #admission = new Admission(admissionTerms)
  /** How long the last request that was checked had waited in the mailbox, in whole milliseconds. */
  queuedMs = 0

  /** Whether a probe is in flight. Ticks must then continue, or a lost probe would look like a long wait. */
  get isMeasuring(): boolean {
    return this.#wait.probes > 0
  }

  /** How long the current message waited in the mailbox, to within 10 ms. */
  waitedMs(nowMs: number): number {
    return this.#wait.waitedMs(nowMs)
  }

  /** Called once a tick. */
  measure(nowMs: number, context: AdmissionContext): void {
    if (this.#wait.probes === 0) this.#admission.admit(0, nowMs)
    if (!this.#wait.wantsProbe) return
    this.#wait.put(nowMs)
    const probe: CoordinatorMessage = { kind: 'mark', putAtMs: nowMs }
    context.send(context.self, probe)
  }

  probeReturned(putAtMs: number): void {
    this.#wait.passed(putAtMs)
  }

  /**
   * How long ago the client sent the current request, in whole milliseconds. Includes its time at the client and the door, in
   * earlier attempts, and in the mailbox. If an earlier release sent it, only the time in the mailbox is known.
   */
  ageMs({ timeoutMs }: StoreRequest, context: Pick<Context, 'deadlineMs' | 'recently'>): number {
    const { deadlineMs } = context
    if (timeoutMs === undefined || deadlineMs === Number.POSITIVE_INFINITY) return this.queuedMs
    return Math.max(this.queuedMs, Math.floor(timeoutMs - deadlineMs + context.recently()))
  }

  /** Checked before any work on a request. @returns why it is refused; undefined if it is accepted */
  refuseIfLate(context: AdmissionContext): Fault | undefined {
    // The usual case, which saves reading the clock: the last tick's probe has come through, or is the only one in flight.
    this.queuedMs = 0
    if (this.#wait.probes < 2) return undefined
    const nowMs = context.now()
    const waitedMs = this.#wait.waitedMs(nowMs)
    this.queuedMs = Math.round(waitedMs)
    const leftMs = context.deadlineMs === Number.POSITIVE_INFINITY ? 0 : context.deadlineMs - nowMs
    return this.#admission.admit(waitedMs, nowMs, leftMs) ? undefined : waitedTooLong
  }

  /**
   * Checks what this coordinator has in flight.
   * @returns why the request is refused; undefined if it is accepted
   */
  excess(request: StoreRequest | PeekRequest, load: Load): Fault | undefined {
    if (load.unanswered >= limits.coordinatorRequestsMax || load.inFlight >= limits.coordinatorOperationsMax) return tooMany
    return load.bytes >= limits.coordinatorBytesMax && request.kind === 'put' ? tooManyBytes : undefined
  }
}
