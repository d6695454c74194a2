import type { FaultCode } from '../../model/fault.ts'
import { type Key, keyOfText } from '../../model/key.ts'

/** One step of a client. */
export type Action = 'blind' | 'update' | 'chain' | 'read' | 'remove' | 'blind-remove'

/** A kind of client: its steps and their frequencies. Each workload has its own bucket. */
export interface Workload {
  readonly name: WorkloadName
  /** Summary for people. */
  readonly summary: string
  readonly shares: Readonly<Partial<Record<Action, number>>>
  readonly keys: number
  /** Whether it uses only primaries with R + W > N, so that reads have to show all earlier acknowledged writes. */
  readonly isStrict: boolean
  /** Whether each value contains everything that was read, plus one element, like a counter or a shopping cart. */
  readonly accumulates: boolean
  /** A client moves on to new keys after this many operations, so that values do not grow without limit; 0: never. */
  readonly operationsPerKeySet: number
  /**
   * Each client of a scenario runs as this many clients, which act at the same time on the same key. 1: it acts alone.
   */
  readonly lanes: number
  /** Factor by which its clients pause longer than others. */
  readonly pauses: number
  /**
   * A write takes effect only if the key is as its writer read it: `ifMatch` with the ETag of the read, or `create` if there was
   * nothing.
   */
  readonly isConditional: boolean
  /** Whether a client reads again and retries after a refused condition, like `update()`. */
  readonly retriesConditions: boolean
  /** Whether values have the largest allowed size. */
  readonly isLarge: boolean
  /** Whether its clients also work after everything is healed, when no request may fail: see `playCalmPhase`. */
  readonly worksInCalm: boolean
}

export type WorkloadName = 'set' | 'register' | 'counter' | 'recreate' | 'session' | 'conditional' | 'increment' | 'large'

const relaxed = {
  isStrict: false,
  accumulates: false,
  operationsPerKeySet: 0,
  lanes: 1,
  pauses: 1,
  isConditional: false,
  retriesConditions: false,
  isLarge: false,
  worksInCalm: false
}

export const workloads: Readonly<Record<WorkloadName, Workload>> = Object.freeze({
  set: {
    ...relaxed,
    name: 'set',
    summary: 'adds values, blindly or after a read with its context',
    shares: { blind: 5, update: 5 },
    keys: 5
  },
  register: {
    ...relaxed,
    name: 'register',
    summary: 'reads, and writes based on its last write or on a read',
    shares: { read: 3, chain: 4, update: 2, blind: 1 },
    keys: 8
  },
  counter: {
    ...relaxed,
    name: 'counter',
    summary: 'reads, adds an element to everything it has read, and writes that with the context',
    shares: { update: 1 },
    keys: 3,
    accumulates: true,
    operationsPerKeySet: 40
  },
  recreate: {
    ...relaxed,
    name: 'recreate',
    summary: 'deletes with or without reading first, and writes the key again',
    shares: { update: 3, remove: 4, blind: 2, read: 1, 'blind-remove': 1 },
    keys: 12
  },
  session: {
    ...relaxed,
    name: 'session',
    summary: 'reads and writes only at primaries: reads have to show everything that was acknowledged before',
    shares: { read: 6, update: 2, chain: 1, blind: 1 },
    keys: 6,
    isStrict: true
  },
  conditional: {
    ...relaxed,
    name: 'conditional',
    summary: 'three at a time read a key, and replace, delete or create it on condition that it is unchanged',
    shares: { update: 7, remove: 2, read: 1 },
    keys: 2,
    operationsPerKeySet: 60,
    lanes: 3,
    isConditional: true,
    worksInCalm: true
  },
  increment: {
    ...relaxed,
    name: 'increment',
    summary: 'three at a time count one key up as `update()` does: read, add, write on condition, retry if another was faster',
    shares: { update: 1 },
    keys: 1,
    accumulates: true,
    operationsPerKeySet: 30,
    lanes: 3,
    isConditional: true,
    retriesConditions: true,
    worksInCalm: true
  },
  large: {
    ...relaxed,
    name: 'large',
    summary: 'six at a time add values of the largest size to a key until it takes no more, then merge or delete them',
    shares: { blind: 12, read: 1 },
    keys: 2,
    lanes: 6,
    pauses: 6,
    isLarge: true,
    worksInCalm: true
  }
})

export const workloadNames = Object.keys(workloads) as readonly WorkloadName[]

/** Clients of a consistent bucket, which have their own kind of history: see `ConsistentCrew`. */
export const consistentWorkload = 'consistent'

/** Clients that compete for locks: see `LockCrew`. */
export const lockWorkload = 'locks'

/** Everything that clients can be told to do. */
export const workloadChoices = Object.freeze([...workloadNames, consistentWorkload, lockWorkload] as const)
export type WorkloadChoice = (typeof workloadChoices)[number]

/** @param chance 0 ≤ chance < 1 */
export function chosenAction({ shares }: Workload, chance: number): Action {
  const entries = Object.entries(shares) as [Action, number][]
  let left = chance * entries.reduce((sum, [, share]) => sum + share, 0)
  for (const [action, share] of entries) {
    left -= share
    if (left < 0) return action
  }
  return entries[0]![0]
}

/** Every third key of `recreate` is also deleted blindly; the others are not, so that the order of all their writes is known. */
export function mayBeBlindlyDeleted(index: number): boolean {
  return index % 3 === 2
}

export function keyOfWorkload(name: WorkloadName, index: number): Key {
  return keyOfText(name, `k${index}`)
}

/** Refusals that a workload provokes: another write came first, or the key is full. */
export function isExpected({ isConditional, isLarge }: Workload, action: Action, code: FaultCode): boolean {
  if (isConditional) return conditionCodes.includes(code)
  return isLarge && action === 'blind' && fullKeyCodes.includes(code)
}

/** Codes of a write that is refused because the key has changed since it was read. */
export const conditionCodes: readonly FaultCode[] = Object.freeze(['precondition_failed', 'key_exists'])
/** Codes of a blind write that is refused because the key has too many values, or bytes. */
export const fullKeyCodes: readonly FaultCode[] = Object.freeze(['too_many_siblings', 'too_large'])
