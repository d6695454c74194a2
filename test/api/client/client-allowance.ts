import { ClientLimits } from '../../../api/client-limits.ts'
import type { Allowance } from '../../../model/load/use-limits.ts'
import { silentLog } from '../../../runtime/log.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'

/** Limits of the clients of a door in a test; none by default. */
export function limitsOf(allowance: Allowance = {}): ClientLimits {
  return new ClientLimits({ allowance, place: 'one connection', metrics: silentMetrics, log: silentLog })
}
