import t from 'tap'
import { divisionWaitMsMax, TransferRoom } from '../../../actors/moves/transfer-room.ts'
import type { DiskFacts } from '../../../model/machine-facts.ts'

function after(facts: Partial<DiskFacts>): [allows: boolean, isExhausted: boolean] {
  const room = new TransferRoom(0.9)
  room.measured({ bytes: 100e9, used_bytes: 5e9, full_in_seconds: null, ...facts }, 0)
  return [room.allows(0), room.isExhausted]
}

t.test('room of a transfer: a small table divides → it waits, and reports no full disk; a large one → it goes on', async t => {
  t.same(after({ table_bytes: 20e6 }), [true, false])
  t.same(after({ table_bytes: 20e6, dividing_share: 0 }), [false, false])
  t.same(after({ table_bytes: 2e9, dividing_share: 0.1 }), [true, false])
})

t.test('room of a transfer: a division does not end → it goes on after the limit, and waits again for the next', async t => {
  const room = new TransferRoom(0.9)
  const allowsAt = (limits: number, isDividing = true): boolean => {
    const facts = { bytes: 100e9, used_bytes: 5e9, full_in_seconds: null, ...(isDividing && { dividing_share: 0.2 }) }
    room.measured(facts, limits * divisionWaitMsMax)
    return room.allows(0)
  }
  t.same(
    [allowsAt(5), allowsAt(5.9), allowsAt(6), allowsAt(7), allowsAt(8, false), allowsAt(9)],
    [false, false, true, true, true, false]
  )
})
