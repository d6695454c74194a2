import { assert } from '../../../model/assertion.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import type { CoordinatorContext, CoordinatorState, Route } from '../coordinator-state.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import { isLedHere, routeOf } from '../request-route.ts'
import type { RequestPart } from '../tracing/request-spans.ts'
import { type DecidedRequest, type Effect, effectsOf } from './decided-request.ts'
import { movedAway, noOwner } from './decision-faults.ts'
import { answerEffect, refuseDecided, release } from './decision-reply.ts'
import type { LeaseTime } from './lock-leases.ts'
import type { SentValues } from './sent-values.ts'

const none: readonly never[] = Object.freeze([])

/** The requests of one decision. Each leaves exactly once: it is answered, refused or forwarded. */
export class DecisionRequests {
  /** The rounds of votes so far, for traces. */
  readonly parts: RequestPart[] = []
  #waiting: readonly DecidedRequest[]
  /** Whenever a value is sent or confirmed, this has one effect for each waiting request, in the same order. */
  #effects: readonly Effect[] = none
  readonly #sent: SentValues
  readonly #isLock: boolean

  constructor(requests: readonly DecidedRequest[], sent: SentValues, isLock: boolean) {
    this.#waiting = requests
    this.#sent = sent
    this.#isLock = isLock
  }

  get waiting(): readonly DecidedRequest[] {
    return this.#waiting
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  get effects(): readonly Effect[] {
    assert(this.#effects.length === this.#waiting.length, 'each request has one effect')
    return this.#effects
  }

  get isChange(): boolean {
    return this.effects.some(isChange)
  }

  /** Whether the value after the last request had expired when they were applied. */
  get isExpired(): boolean {
    return this.effects.at(-1)!.isExpired
  }

  /** The value after the last request. */
  get result(): Sibling | undefined {
    return this.effects.at(-1)!.value
  }

  /** Works out what the requests make of a value. @param round gives a change of a lock its serial */
  applyTo(value: Sibling | undefined, round: number, state: CoordinatorState, context: CoordinatorContext): void {
    this.#effects = this.#isLock
      ? state.decisions.leases.effectsOf(this.#waiting, value, round, leaseTimeOf(context))
      : effectsOf(this.#waiting, value, context.wallMs())
  }

  /** Goes back to the effects of an earlier attempt. */
  restore(effects: readonly Effect[]): void {
    this.#effects = effects.filter(({ decided }) => this.#waiting.includes(decided))
  }

  /** @param slots the votes of a majority for the result */
  answer(slots: ReplicaSlots, state: CoordinatorState, context: CoordinatorContext): void {
    for (const effect of this.effects) {
      const shown = this.#isLock ? state.decisions.leases.confirmed(effect, leaseTimeOf(context)) : effect
      answerEffect(shown, slots, this.parts, state, context)
    }
    this.#waiting = this.#effects = none
  }

  refuseAll(why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    this.#refuse(this.#waiting, why, state, context)
  }

  /** Refuses the requests whose deadline is not after `byMs`. */
  refuseDue(byMs: number, why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    const due = this.#waiting.filter(({ deadlineMs }) => deadlineMs <= byMs)
    this.#refuse(due, why, state, context)
  }

  /** Refuses the requests whose change is part of a value in doubt. They must not run a second time. */
  refuseSent(why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    const sent = this.#waiting.filter(request => this.#sent.hasChanged(request))
    this.#refuse(sent, why, state, context)
  }

  /** Call if this host no longer owns the key. */
  forwardAll(state: CoordinatorState, context: CoordinatorContext): void {
    this.refuseSent(movedAway, state, context)
    this.#forward(this.#waiting, state, context)
  }

  /** Requests that came before this host was degraded would wait for its disk. Once a value was sent, they have to. */
  forwardIfBypassed(route: Route, state: CoordinatorState, context: CoordinatorContext): void {
    if (state.ring!.self?.isBypassed !== true || this.#sent.isAny) return
    const passed = this.#waiting.filter(({ request }) => !isLedHere(state, request, route, context))
    this.#forward(passed, state, context)
  }

  /** Forwards requests to another owner, or refuses them if none is reachable. */
  #forward(requests: readonly DecidedRequest[], state: CoordinatorState, context: CoordinatorContext): void {
    for (const decided of requests) {
      assert(!this.#sent.hasChanged(decided), 'a change that may have been made is not passed to another host')
      const { request, deadlineMs } = decided
      const route = routeOf(state, request, context, deadlineMs)
      if (route === undefined) {
        release(decided, state)
        // Another coordinator will answer, and counts the request against its own limits.
        state.limits.answered(request.replyTo, undefined)
      } else {
        const why = 'code' in route ? route : noOwner(route.set)
        refuseDecided(decided, { ...why, outcome: 'refused' }, this.parts, state, context)
      }
    }
    this.#forget(requests)
  }

  #refuse(requests: readonly DecidedRequest[], why: Fault, state: CoordinatorState, context: CoordinatorContext): void {
    if (requests.length === 0) return
    for (const request of requests) {
      const outcome = this.#sent.hasChanged(request) ? 'indeterminate' : 'refused'
      refuseDecided(request, { ...why, outcome }, this.parts, state, context)
    }
    this.#forget(requests)
  }

  #forget(requests: readonly DecidedRequest[]): void {
    this.#waiting = this.#waiting.filter(request => !requests.includes(request))
    this.#effects = this.#effects.filter(({ decided }) => !requests.includes(decided))
  }
}

function isChange(effect: Effect): boolean {
  return effect.isChange
}

function leaseTimeOf(context: CoordinatorContext): LeaseTime {
  return { nowMs: context.now(), wallMs: context.wallMs(), opening: context.resources.settings.opening }
}
