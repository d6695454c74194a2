import t from 'tap'
import { hash32 } from '../../model/hash.ts'
import { HotKeys } from '../../model/load/hot-keys.ts'
import fc from '../properties.ts'

const hashOf = (key: number): number => hash32(Buffer.from(`user:${key}`), 0)

t.test('hot keys: a key that was never read → 0; each read adds one', async t => {
  const sketch = new HotKeys()
  t.equal(sketch.readsOf(hashOf(1)), 0)
  t.equal(sketch.note(hashOf(1)), 1)
  t.equal(sketch.note(hashOf(1)), 2)
  t.equal(sketch.readsOf(hashOf(1)), 2)
  t.equal(sketch.readsOf(hashOf(2)), 0)
})

t.test('hot keys: a key read at a constant rate → between half and all of its reads per second', async t => {
  const sketch = new HotKeys()
  sketch.age(0)
  const seen: number[] = []
  for (let ms = 1; ms <= 10_000; ms++) {
    sketch.age(ms)
    const reads = sketch.note(hashOf(7))
    if (ms > 5_000) seen.push(reads)
  }
  t.ok(Math.min(...seen) >= 495, `${Math.min(...seen)}`)
  t.ok(Math.max(...seen) <= 1_000, `${Math.max(...seen)}`)
})

t.test('hot keys: every half second → counters are halved; after a long pause → 0', async t => {
  const sketch = new HotKeys()
  t.equal(sketch.age(1_000), 0, 'the first call starts the clock')
  for (let read = 0; read < 101; read++) sketch.note(hashOf(1))
  t.equal(sketch.age(1_499), 0)
  t.equal(sketch.readsOf(hashOf(1)), 101)
  t.equal(sketch.age(1_500), 500)
  t.equal(sketch.readsOf(hashOf(1)), 50)
  t.equal(sketch.age(2_600), 1_000, 'two halvings at once')
  t.equal(sketch.readsOf(hashOf(1)), 12)
  sketch.age(600_000)
  t.equal(sketch.readsOf(hashOf(1)), 0)
})

t.test('hot keys: any reads → never less than the true count, halved as often as the sketch', async () => {
  const step = fc.oneof(
    { weight: 9, arbitrary: fc.record({ key: fc.integer({ min: 0, max: 20_000 }), times: fc.integer({ min: 1, max: 30 }) }) },
    { weight: 1, arbitrary: fc.constant('age' as const) }
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), steps => {
      const sketch = new HotKeys()
      const truth = new Map<number, number>()
      let nowMs = 0
      sketch.age(nowMs)
      for (const each of steps) {
        if (each === 'age') {
          sketch.age((nowMs += 500))
          for (const [key, reads] of truth) truth.set(key, Math.floor(reads / 2))
          continue
        }
        for (let time = 0; time < each.times; time++) {
          truth.set(each.key, (truth.get(each.key) ?? 0) + 1)
          if (sketch.note(hashOf(each.key)) < truth.get(each.key)!) return false
        }
      }
      return [...truth].every(([key, reads]) => sketch.readsOf(hashOf(key)) >= reads)
    }),
    { numRuns: 200 }
  )
})

t.test('hot keys: 50,000 keys read once each → none of them seems hot', async () => {
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 1_000_000 }), seed => {
      const sketch = new HotKeys()
      for (let key = 0; key < 50_000; key++) sketch.note(hashOf(seed + key))
      for (let key = 0; key < 50_000; key++) if (sketch.readsOf(hashOf(seed + key)) >= 64) return false
      return true
    }),
    { numRuns: 3 }
  )
})
