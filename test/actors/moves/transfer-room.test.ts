import t from 'tap'
import { TransferRoom } from '../../../actors/moves/transfer-room.ts'
import type { DiskFacts } from '../../../model/machine-facts.ts'

function after(facts: Partial<DiskFacts>): [allows: boolean, isExhausted: boolean] {
  const room = new TransferRoom(0.9)
  room.measured({ bytes: 100e9, used_bytes: 5e9, full_in_seconds: null, ...facts })
  return [room.allows(0), room.isExhausted]
}

t.test('room of a transfer: a small table divides → it waits, and reports no full disk; a large one → it goes on', async t => {
  t.same(after({ table_bytes: 20e6 }), [true, false])
  t.same(after({ table_bytes: 20e6, dividing_share: 0 }), [false, false])
  t.same(after({ table_bytes: 2e9, dividing_share: 0.1 }), [true, false])
})
