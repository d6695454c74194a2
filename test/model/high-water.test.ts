import t from 'tap'
import { HighWater, keptFreeBytes } from '../../model/load/high-water.ts'
import fc from '../properties.ts'

const gb = 2 ** 30

t.test('high water: by default 5 % of a disk stay free, but at most 2 GB', async t => {
  t.equal(keptFreeBytes(0, 10 * gb), 0.5 * gb)
  t.equal(keptFreeBytes(0, 500 * gb), 2 * gb)
  t.equal(keptFreeBytes(0.75, 500 * gb), 125 * gb)
  t.equal(keptFreeBytes(1, 500 * gb), 0)
})

t.test('high water: 0.9 of 100 GB → over below 10 GB, and no longer from 11 GB on', async t => {
  const mark = new HighWater(0.9)
  const states = [50, 10, 9.9, 10.5, 10.9, 11.1, 10.5, 9].map(free => mark.measure({ bytes: 100 * gb, freeBytes: free * gb }))
  t.same(states, [false, false, true, true, true, false, false, true])
})

t.test('high water: any mark and disk → an empty disk takes writes, a full one only with the mark 1', async () => {
  const share = fc.double({ min: 0, max: 1, noNaN: true })
  fc.assert(
    fc.property(share, fc.integer({ min: 1, max: 2 ** 45 }), fc.array(share, { maxLength: 20 }), (highWater, bytes, uses) => {
      const mark = new HighWater(highWater)
      for (const use of uses) {
        const freeBytes = Math.floor((1 - use) * bytes)
        const before = mark.isOver
        const isOver = mark.measure({ bytes, freeBytes })
        const kept = keptFreeBytes(highWater, bytes)
        if (freeBytes < kept && !isOver) return false
        if (freeBytes >= kept && isOver && !before) return false
      }
      const isFull = mark.measure({ bytes, freeBytes: 0 })
      return isFull === keptFreeBytes(highWater, bytes) > 0 && !mark.measure({ bytes, freeBytes: bytes })
    })
  )
})
