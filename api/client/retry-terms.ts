import type { Fault, FaultCode } from '../../model/fault.ts'

/** Most attempts of a request that certainly had no effect. */
export const setbacksMax = 4
/** How many of those attempts may be refusals by a coordinator: more requests do not help an overloaded host. */
export const refusalsMax = 2
export const troublesOfOneHost: readonly FaultCode[] = ['storage_full', 'storage_failed', 'corrupt_record']
/** First delay before a retry. It doubles each time, and is randomised between half and all of it. */
const retryDelayMs = 8
/**
 * Most extra coordinators that a get asks because earlier ones are slow. Each wait is twice as long as the last, so no more fit
 * into 60 s.
 */
export const hedgesMax = 7
/**
 * How long to wait for the last replies of a host that is gone. Also the interval at which a write checks whether its host is
 * gone.
 */
export const goneMs = 500

/** Whether a request sent at `sentMs` will get no reply, because the path of the reply was lost at `goneAtMs`. */
export function isLost(goneAtMs: number, sentMs: number, nowMs: number): boolean {
  return goneAtMs >= sentMs && nowMs - goneAtMs >= goneMs
}

/** @param chance 0 ≤ x < 1 */
export function delayMsOf(setbacks: number, chance: number): number {
  return retryDelayMs * 2 ** Math.min(setbacks, 6) * (0.5 + chance / 2)
}

/** Delay before a retry that the coordinator asked for, in milliseconds; 0 if it named none. */
export function toldBy({ retryAfterMs }: Fault): number {
  return typeof retryAfterMs === 'number' && retryAfterMs > 0 ? retryAfterMs : 0
}
