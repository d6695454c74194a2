import type { Rights } from './model/rights.ts'
import { usePoll } from './polling.ts'

const accessPath = 'api/v1/access'
/** Rights are polled because an admin may change them while the page is open. */
const everyMs = 10_000

/** Undefined until the host has answered. */
export function useRights(): Rights | undefined {
  return usePoll<Rights>(accessPath, { everyMs }).value
}
