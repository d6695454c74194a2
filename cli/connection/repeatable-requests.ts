import { readings } from '../../ops/admin-readings.ts'

export type Members = Readonly<Record<string, unknown>>

/** Requests whose repetition has no further effect, whatever has changed in between. */
const idempotent: ReadonlySet<string> = new Set(['repair', 'restore-open', 'restore-close', 'restore-users'])

/**
 * Whether an admin request may be carried out by several hosts, possibly much later by one that was frozen. Changes of a plan or
 * a bucket may not: another request may have changed it again by then.
 */
export function mayRepeat(name: string, request: Members): boolean {
  if (readings.has(name) || idempotent.has(name)) return true
  // Records are merged, which is idempotent, unless they are written as new values.
  if (name === 'restore-records') return request['as_new'] !== true
  return (name === 'leave' || name === 'remove') && request['order'] === 'tell'
}
