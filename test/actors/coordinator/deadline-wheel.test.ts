import t from 'tap'
import { DeadlineWheel } from '../../../actors/coordinator/deadline-wheel.ts'

t.test(
  'deadline wheel: the longest timeout is added while ticks are late → it comes up once, and not before its time',
  async t => {
    const [slotMs, spanMs] = [10, 1_000]
    for (const lateMs of [0, 5, 15, 400, 3_000]) {
      const wheel = new DeadlineWheel(slotMs, spanMs)
      wheel.add(1, 10, 10)
      wheel.due(20)
      const addedMs = 20 + lateMs
      wheel.add(2, addedMs + spanMs, addedMs)
      const afterMs: number[] = []
      for (let nowMs = addedMs; nowMs < addedMs + 3 * spanMs; nowMs += slotMs)
        if (wheel.due(nowMs).includes(2)) afterMs.push(nowMs - addedMs)
      t.equal(afterMs.length, 1, `${lateMs} ms late`)
      t.ok(afterMs[0]! >= spanMs && afterMs[0]! <= spanMs + slotMs, `${lateMs} ms late: due after ${afterMs[0]} ms`)
    }
  }
)
