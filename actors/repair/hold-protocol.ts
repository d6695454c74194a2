import type { Ref } from '../../bus/bus.ts'
import type { DeletionHold } from '../../model/deletes/hold.ts'
import type { Gauge, Metrics } from '../../runtime/metrics/metrics.ts'

/** Asks what holds up purges or expiry. Handled by the floor agent and by each eraser, from wire version 21 on. */
export interface ListHolds {
  readonly kind: 'list-holds'
  readonly replyTo: Ref<HoldsListed>
}

export interface HoldsListed {
  readonly kind: 'holds-listed'
  readonly holds: readonly DeletionHold[]
}

export function heldSecondsGauge(metrics: Metrics, work: DeletionHold['work']): Gauge {
  const help = 'How long purges or the erasure of expired values have been blocked'
  return metrics.gauge('deletions_held_seconds', help, { work }, { over: 'max' })
}
