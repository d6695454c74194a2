/**
 * Branches that keep data safe, and that only a coincidence reaches. A search for faults that never reaches one of them says
 * nothing about it, so simulations count them.
 */
export const rareBranches = Object.freeze([
  'a write in flight lowers a floor',
  'a floor refuses a record',
  'a floor refuses a part of a record',
  'a floor refuses a round',
  'a vote comes after its floor',
  'a floor hides a value from a read',
  'a late record stops a floor',
  'a lost write stops a floor',
  'a floor strips a record',
  'a takeover drops a purged version',
  'a takeover changes a floor',
  'a fallback mints a write',
  'a hint changes during its delivery',
  'an outvoted write is run again',
  'a first write has no proof',
  'a purged record proves nothing',
  'a vote outlasts its deadline unflushed',
  'a check settles earlier epochs',
  'the eraser finds a renewal',
  'a list of changes is adopted'
] as const)

export type RareBranch = (typeof rareBranches)[number]
export type BranchCounts = Partial<Record<RareBranch, number>>

/** Undefined outside of `countBranches`, as on a real host. */
let counts: BranchCounts | undefined

/** Counts a branch, and changes nothing else. */
export function reached(branch: RareBranch): void {
  if (counts !== undefined) counts[branch] = (counts[branch] ?? 0) + 1
}

/** @returns how often `run` has reached each branch */
export function countBranches(run: () => void): BranchCounts {
  const counted: BranchCounts = {}
  counts = counted
  try {
    run()
  } finally {
    counts = undefined
  }
  return counted
}
