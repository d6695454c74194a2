import type { Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { Silences } from './silences.ts'

/** Time in which a server that has just thawed answers its ping. */
const thawMs = 100
/** Most writes that wait for that. Further ones are refused. */
const waitingMax = 4_096

/** Applies the rule of `Silences` to TypeScript clients before 0.9.0, whose frames do not show which servers they have passed. */
export class UndatedWrites {
  readonly #silences: Silences
  readonly #isViaServer: () => boolean
  #waiting = 0

  /** @param isViaServer whether the current message came from the nats-server, not on a direct link */
  constructor(silences: Silences, isViaServer: () => boolean) {
    this.#silences = silences
    this.#isViaServer = isViaServer
  }

  /** @returns undefined if the current write may begin; a promise if that takes a moment to find out */
  refusal(timeoutMs: number, nowMs: number): Fault | undefined | Promise<Fault | undefined> {
    const silences = this.#silences
    const stoodMs = silences.thread.passed(nowMs)
    if (!this.#isViaServer()) return this.#refusal(stoodMs, timeoutMs)
    const heldMs = Math.max(stoodMs, silences.server.heldMs, silences.server.silentMs(nowMs), this.#thawedMs())
    const frozenMs = silences.longestOfAbsent(pulse => pulse.silentMs(nowMs))
    if (heldMs >= timeoutMs || frozenMs < timeoutMs) return this.#refusal(heldMs, timeoutMs)
    if (this.#waiting >= waitingMax) return this.#refusal(frozenMs, timeoutMs)
    // The write came through a healthy server, or else it has overtaken the frozen one's answer.
    this.#waiting++
    return new Promise(resolve => {
      silences.clock.after(Math.min(thawMs, timeoutMs / 4), () =>
        silences.clock.defer(() => {
          this.#waiting--
          resolve(this.#refusal(this.#thawedMs(), timeoutMs))
        })
      )
    })
  }

  #thawedMs(): number {
    return this.#silences.longestOfAbsent(pulse => pulse.heldMs)
  }

  /** These clients retry twice, which has to outlast the refusals. */
  #refusal(heldMs: number, timeoutMs: number): Fault | undefined {
    const why = this.#silences.refusal(heldMs, timeoutMs)
    return why && { ...why, retryAfterMs: limits.lateMarginMs }
  }
}
