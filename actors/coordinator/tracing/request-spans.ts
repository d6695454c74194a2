import type { Replica } from '../../ring/ring-index.ts'
import type { ReplicaSlots } from '../replica-slots.ts'
import type { RequestSpan } from './slow-protocol.ts'

/** One round of reads or writes on the replicas. A request may need several: a conditional write, for example, reads first. */
export interface RequestPart {
  readonly step: 'read' | 'write'
  readonly slots: ReplicaSlots
}

/**
 * What the replicas have done so far.
 * @param startedMs when the request began
 */
export function spansOf({ step, slots }: RequestPart, startedMs: number): RequestSpan[] {
  const spans: RequestSpan[] = []
  const offsetMs = slots.startedMs - startedMs
  for (let slot = 0; slot < slots.count; slot++) {
    if (slots.is(slot, 'idle')) continue
    const replica = slots.replicaAt(slot)!
    const fromMs = slots.askedMsOf(slot)
    const endedMs = slots.endedMsOf(slot)
    const source = { host: replica.host.name, role: roleOf(replica), isHedge: slots.isHedge(slot) }
    const span = (step: RequestSpan['step'], fromMs: number, toMs: number | undefined, trouble: string): void => {
      spans.push({ step, ...source, startMs: offsetMs + fromMs, ms: toMs === undefined ? null : toMs - fromMs, trouble })
    }
    const trouble = slots.is(slot, 'failed') ? troubleOf(slots, slot, replica) : ''
    const { mintedMs } = slots
    if (step === 'read' || !replica.isSelf || mintedMs === undefined) span(step, fromMs, endedMs, trouble)
    else {
      span('write', fromMs, mintedMs, '')
      span('flush', mintedMs, endedMs, trouble)
    }
  }
  return spans
}

function roleOf({ isFallback, isPresent }: Replica): RequestSpan['role'] {
  return isFallback ? 'fallback' : isPresent ? 'primary' : 'joining'
}

function troubleOf(slots: ReplicaSlots, slot: number, { isReachable, host }: Replica): string {
  return slots.troubleOf(slot) || (isReachable ? 'failed' : `not asked: ${host.state}`)
}
