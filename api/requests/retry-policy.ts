import type { Refused } from '../../actors/coordinator/coordinator-protocol.ts'
import { ReplyTimes } from '../../actors/coordinator/reply-times.ts'
import type { UndeliveredReason } from '../../bus/bus.ts'
import { backoffMs } from '../../model/backoff.ts'
import type { FaultCode } from '../../model/fault.ts'

/*
 * Whether and when a request is sent again, at every door. An attempt is repeated only if it certainly had no effect, so a write
 * with an unknown outcome is never sent twice. That is why `isTemporary` does not decide here.
 */

/** Most retries of a request. */
const retriesMax = 4
/** Most retries if hosts are overloaded or disagree about the ring: more requests do not help them. */
const refusalsMax = 2
const troublesOfOneHost: readonly FaultCode[] = ['storage_full', 'storage_failed', 'corrupt_record']
const retryPauseMsFirst = 8
const retryPauseMsMax = 256

/** Why an attempt had no effect, as far as the next one depends on it. */
export interface RetryCause {
  readonly code: 'overloaded' | 'unavailable'
  readonly retriesMax: number
  /** Whether other requests should avoid that coordinator too. */
  readonly isOfHost?: true
  /** Whether the first retry goes to another coordinator without a pause. */
  readonly isUrgent?: true
  /** The pause that the coordinator asked for, in milliseconds. */
  readonly retryAfterMs?: number
}

const overloaded: RetryCause = { code: 'overloaded', retriesMax: refusalsMax }
/** For a quiet caller at a NATS door. Its few retries add little load, so they need not wait for the overload to end. */
export const overloadedByOthers: RetryCause = { code: 'overloaded', retriesMax: 2 * retriesMax, isUrgent: true }
const otherRing: RetryCause = { code: 'unavailable', retriesMax: refusalsMax, isUrgent: true }
export const heldUp: RetryCause = { code: 'unavailable', retriesMax, isUrgent: true }
export const hostFailed: RetryCause = { code: 'unavailable', retriesMax, isOfHost: true, isUrgent: true }
/** The request could not be sent: no host is reachable, or there is no connection. */
export const noRoute: RetryCause = { code: 'unavailable', retriesMax }

/** @returns undefined if the refusal is final */
export function causeOfRefusal({ fault: { code, outcome, retryAfterMs, isLate }, epoch }: Refused): RetryCause | undefined {
  if (isLate === true && outcome === 'refused') return heldUp
  const isOverloaded = code === 'overloaded' && outcome !== 'indeterminate'
  if ((isOverloaded || code === 'rate_limited') && typeof retryAfterMs === 'number' && retryAfterMs > 0)
    return { retryAfterMs, ...overloaded }
  if (isOverloaded) return overloaded
  if (outcome !== 'refused') return undefined
  // A host without an epoch has only just started.
  if (code === 'unavailable') return epoch === '' ? hostFailed : otherRing
  return troublesOfOneHost.includes(code) ? hostFailed : undefined
}

/** @returns undefined if the request arrived after its deadline */
export function causeOfUndelivered(reason: UndeliveredReason): RetryCause | undefined {
  if (reason === 'expired') return undefined
  return reason === 'overloaded' ? overloaded : hostFailed
}

/**
 * @param retries how many the request has had
 * @param leftMs time until its deadline
 * @param chance 0 ≤ x < 1
 * @returns milliseconds until the next attempt; undefined if there is none
 */
export function pauseMsAfter(cause: RetryCause, retries: number, leftMs: number, chance: number): number | undefined {
  if (retries >= cause.retriesMax) return undefined
  let pauseMs = backoffMs(retries, retryPauseMsFirst, retryPauseMsMax, chance)
  if (cause.retryAfterMs !== undefined) pauseMs = overloadPauseMs(cause.retryAfterMs, retries, chance)
  else if (cause.isUrgent === true && retries === 0) pauseMs = 0
  return pauseMs < leftMs ? pauseMs : undefined
}

/** The pause after a refusal grows to this many times what the host asked for. */
const growthMax = 8

/** The pause after a refusal for overload. @param chance 0 ≤ x < 1 */
export function overloadPauseMs(retryAfterMs: number, retries: number, chance: number): number {
  return backoffMs(retries, retryAfterMs, growthMax * retryAfterMs, chance)
}

/** When a slow get that the budget has held back is looked at again: once it has waited for an eighth longer. */
export function nextLookMs(sentMs: number, nowMs: number): number {
  return nowMs + (nowMs - sentMs) / 8
}

/** How long to wait for the last replies of a host that is gone, and how often a slow write checks for that. */
export const goneMs = 500

/** Whether a request sent at `sentMs` will get no reply, because the path of the reply was lost at `goneAtMs`. */
export function isLost(goneAtMs: number, sentMs: number, nowMs: number): boolean {
  return goneAtMs >= sentMs && nowMs - goneAtMs >= goneMs
}

/** Most extra coordinators that a get asks because earlier ones are slow. The waits double, so no more fit into 60 s. */
export const hedgesMax = 7
/** A host counts as slow after this share of the request's timeout at the latest. */
const shareMax = 0.25
/** A host normally counts as slow after this many times the usual response time, within the bounds below. */
const slowFactor = 4
const slowMsMin = 500
const slowMsMax = 2_000
const usualMsAtFirst = 25
/** Minimum wait before a write checks whether its host is still up. The wait is normally `slowFactor` times the usual time. */
const hostCheckMsMin = 100

/**
 * Decides after how long a host counts as slow. That depends on how fast hosts usually answer: if all of them are slow, asking
 * more of them would only add to their load.
 */
export class HedgeDelay {
  readonly #times = new ReplyTimes(usualMsAtFirst)

  /** Records the response time of a coordinator. */
  answered(tookMs: number): void {
    this.#times.record(tookMs)
  }

  /** Time after which a write checks whether its host is still up, in milliseconds. */
  get lookMs(): number {
    return Math.max(slowFactor * this.#times.usualMs, hostCheckMsMin)
  }

  /** @param waits how many hosts the request has already found slow; each wait is twice as long as the last */
  msFor(timeoutMs: number, waits: number): number {
    const usualMs = Math.min(Math.max(slowFactor * this.#times.usualMs, slowMsMin), slowMsMax)
    return backoffMs(waits, usualMs, timeoutMs * shareMax)
  }
}
