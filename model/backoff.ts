/** Further doublings make no difference, and must not lead to Infinity × 0. */
const doublingsMax = 52

/**
 * How long to wait before the next attempt: `firstMs` at first, then twice as long each time, up to `maxMs`.
 * @param pauses how many pauses came before this one
 * @param chance 0 ≤ x < 1. It lengthens the pause by that share, also beyond `maxMs`, so that callers that failed together do not
 * retry together.
 */
export function backoffMs(pauses: number, firstMs: number, maxMs = Number.POSITIVE_INFINITY, chance = 0): number {
  return Math.min(firstMs * 2 ** Math.min(pauses, doublingsMax), maxMs) * (1 + chance)
}
