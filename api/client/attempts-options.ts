import type { Bus } from '../../bus/bus.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { StaleRing } from './stale-ring.ts'

/** Parts of the client that requests in flight use. */
export interface AttemptsOptions {
  readonly bus: Bus
  readonly clock: Clock
  random(): number
  readonly stale: StaleRing
  /** Returns a number that no request has used before. */
  nextCorrelation(): number
  /** Whether gets go directly to the owners when that is sufficient. */
  readonly asksOwners: boolean
}
