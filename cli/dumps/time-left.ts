import { limits } from '../../model/limits.ts'

/**
 * Converts an expiry time to a time to live in seconds, rounded up so that nothing expires early.
 * @returns undefined if the expiry time has passed
 */
export function secondsLeft(expiresMs: number, nowMs: number): number | undefined {
  const seconds = Math.ceil((expiresMs - nowMs) / 1_000)
  return seconds > 0 ? Math.min(seconds, limits.ttlSecondsMax - 1) : undefined
}
