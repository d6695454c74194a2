import { limits } from '../limits.ts'

/** One staged change of the ring. Hosts are given by uid, because a name can pass to another host. */
export type StagedChange =
  /** A waiting host joins. */
  | { readonly kind: 'join'; readonly uid: number }
  | { readonly kind: 'leave'; readonly uid: number }
  /** The keeper removes a host that is down. Only healing plans this. */
  | { readonly kind: 'remove'; readonly uid: number }
  | { readonly kind: 'weight'; readonly uid: number; readonly weight: number }
  /**
   * `uid`, which is waiting or joining, replaces `replaced`. `isDead`: that host was down when the change was staged. If it is
   * still down, the change does not wait for it.
   */
  | { readonly kind: 'replace'; readonly uid: number; readonly replaced: number; readonly isDead: boolean }

/** A change to stage, with host names. */
export type WantedChange =
  | { readonly kind: 'join'; readonly host: string }
  | { readonly kind: 'leave'; readonly host: string }
  | { readonly kind: 'weight'; readonly host: string; readonly weight: number }
  /** `host`, which is waiting or joining, takes the place of `replaced`. */
  | { readonly kind: 'replace'; readonly host: string; readonly replaced: string }

/**
 * The changes that an operator or the autoscaler has staged. The plan is stored in the row of the host that received it, its
 * keeper. So every host can show it, and it survives a restart of the keeper. Each host starts its own change once the rows show
 * that all earlier ones are done, so no central counter is needed.
 */
export interface Plan {
  /** Higher than any ticket at the time when the plan was created. */
  readonly id: number
  readonly isCommitted: boolean
  /** No further change starts, and no data is fetched. */
  readonly isPaused: boolean
  /** Rate limit for the data that each host fetches, in bytes a second; 0: unlimited. */
  readonly bytesPerSecond: number
  /** In the order in which they run. */
  readonly changes: readonly StagedChange[]
  /** Author of the plan; absent: an operator. */
  readonly by?: 'autoscaler' | 'healing'
}

/** Whether two changes have the same effect on the ring. A host to replace may have gone down or returned between the two. */
export function isSameChange(a: StagedChange, b: StagedChange): boolean {
  const operandOf = (change: StagedChange): number =>
    change.kind === 'weight' ? change.weight : change.kind === 'replace' ? change.replaced : 0
  return a.kind === b.kind && a.uid === b.uid && operandOf(a) === operandOf(b)
}

/** Text form of a plan, for hashes and on the wire. The same plan gives the same text on every host. */
export function planText({ id, isCommitted, isPaused, bytesPerSecond, changes, by }: Plan): string {
  const rows = changes.map(change =>
    change.kind === 'weight'
      ? [change.kind, change.uid, change.weight]
      : change.kind === 'replace'
        ? [change.kind, change.uid, change.replaced, change.isDead]
        : [change.kind, change.uid]
  )
  return JSON.stringify([id, isCommitted, isPaused, bytesPerSecond, rows, ...(by === undefined ? [] : [by])])
}

/** Parses the result of `planText`. @returns undefined for anything else, including too many changes and unknown kinds */
export function planOfText(text: string): Plan | undefined {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    return undefined
  }
  if (!Array.isArray(parsed)) return undefined
  const [id, isCommitted, isPaused, bytesPerSecond, rows, by] = parsed as unknown[]
  if (!isCount(id) || !isCount(bytesPerSecond) || typeof isCommitted !== 'boolean' || typeof isPaused !== 'boolean')
    return undefined
  if (!Array.isArray(rows) || rows.length > limits.planChangesMax) return undefined
  const changes = rows.map(changeOf)
  if (changes.some(change => change === undefined)) return undefined
  const plan = { id, isCommitted, isPaused, bytesPerSecond, changes: changes as StagedChange[] }
  return by === 'autoscaler' || by === 'healing' ? { ...plan, by } : plan
}

function changeOf(row: unknown): StagedChange | undefined {
  if (!Array.isArray(row)) return undefined
  const [kind, uid, operand, isDead] = row as unknown[]
  if (!isCount(uid)) return undefined
  if (kind === 'join' || kind === 'leave' || kind === 'remove') return { kind, uid }
  if (kind === 'weight' && typeof operand === 'number' && isWeight(operand)) return { kind, uid, weight: operand }
  if (kind === 'replace' && isCount(operand) && typeof isDead === 'boolean') return { kind, uid, replaced: operand, isDead }
  return undefined
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

/** Whether the weight is within its limits. */
export function isWeight(weight: number): boolean {
  return weight >= limits.weightMin && weight <= limits.weightMax
}
