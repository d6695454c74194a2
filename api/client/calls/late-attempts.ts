import type { Fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'

/**
 * Until when a host may still begin an attempt that has just failed with an unknown outcome. All times are monotonic.
 * @see docs/consistency.md#late-requests
 */
export function lateUntilMs({ code }: Pick<Fault, 'code'>, begunMs: number, timeoutMs: number, nowMs: number): number {
  // A request gets time back while its program is blocked. So if it was given up early, its whole timeout may be left.
  return Math.max(nowMs, (code === 'timeout' ? begunMs : nowMs) + timeoutMs) + limits.lateMarginMs
}
