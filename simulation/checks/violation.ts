import type { Key } from '../../model/key.ts'

/** A violated invariant. */
export interface Violation {
  /** `I5` and so on, as in the names of tests. */
  readonly invariant: string
  readonly atMs: number
  /** The affected key, if there is one. */
  readonly key: Key | undefined
  readonly text: string
}

/** Maximum number of violations that a run reports. After the first few, the rest usually repeat them. */
export const violationsMax = 100
