/**
 * An invariant of the code does not hold. This is always a bug, never the result of bad input or of a failing disk or network.
 * The actor crashes before it stores or sends anything wrong, and its supervisor restarts it.
 */
export class BrokenInvariant extends Error {
  override readonly name = 'BrokenInvariant'
}

/** @param invariant what must hold, as a constant sentence: building a text would slow down every call */
export function assert(holds: boolean, invariant: string): asserts holds {
  if (!holds) throw new BrokenInvariant(invariant)
}

/**
 * Whether this thread also checks invariants that take a read or a scan: `if (costlyAssertions.areOn) assert(…)`. Simulations and
 * tests turn them on. Such a check must change nothing, so that a seed has the same history without it.
 */
export const costlyAssertions = { areOn: false }
