import type { Ref } from '../../../bus/bus.ts'
import type { CoordinatorContext } from '../coordinator-state.ts'
import type { OwedListed } from './adopt-protocol.ts'

/** Lists the writes that this thread still owes to other datacenters, from its ledger. */
export function listOwed(replyTo: Ref<OwedListed>, context: CoordinatorContext): void {
  const ledger = context.resources.shared.owed
  const owed = [...ledger.pending()]
  const oldest = [...new Set(owed.map(({ tag }) => tag))].flatMap(tag => {
    const sinceMs = ledger.oldestMs(tag)
    return sinceMs === undefined ? [] : [{ tag, sinceMs }]
  })
  context.send(replyTo, { kind: 'owed-listed', owed, oldest, figures: ledger.figures })
}
