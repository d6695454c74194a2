import t from 'tap'
import { RateLimits, TokenBucket } from '../../model/load/rate-limits.ts'
import fc from '../properties.ts'

t.test('token bucket: 10 a second, burst of 3 → three at once, then one every 100 ms, and the wait until then', async t => {
  const bucket = new TokenBucket(10, 3, 0)
  t.same(
    [0, 0, 0, 0].map(nowMs => bucket.take(nowMs)),
    [0, 0, 0, 100]
  )
  t.equal(bucket.take(60), 40)
  t.equal(bucket.take(100), 0)
  t.equal(bucket.take(100), 100)
  t.notOk(bucket.isFull(300))
  t.ok(bucket.isFull(400))
})

t.test('token bucket: a rate of 0, or a burst below one request → RangeError', async t => {
  t.throws(() => new TokenBucket(0, 1, 0), RangeError)
  t.throws(() => new TokenBucket(1, 0.5, 0), RangeError)
})

t.test(
  'token bucket: any requests → never more than burst and rate allow; a caller that waits as long as told is accepted',
  async () => {
    const rate = fc.integer({ min: 1, max: 50_000 }).map(number => number / 8)
    const gaps = fc.array(fc.integer({ min: 0, max: 400 }), { maxLength: 300 })
    fc.assert(
      fc.property(rate, fc.integer({ min: 1, max: 50 }), gaps, (perSecond, burst, gaps) => {
        const bucket = new TokenBucket(perSecond, burst, 0)
        const passed: number[] = []
        let nowMs = 0
        for (const gap of gaps) {
          nowMs += gap
          let waitMs = bucket.take(nowMs)
          if (waitMs > 0 && gap % 2 === 0) {
            nowMs += waitMs
            waitMs = bucket.take(nowMs)
            if (waitMs > 0) return false
          }
          if (waitMs === 0) passed.push(nowMs)
        }
        return passed.every((from, index) =>
          passed.slice(index).every((to, more) => more + 1 <= burst + ((to - from) * perSecond) / 1000 + 0.001)
        )
      })
    )
  }
)

t.test('rate limits: several names → one bucket each; idle names are forgotten', async t => {
  const limits = new RateLimits(2)
  t.equal(limits.take('a', 1, 0), 0)
  t.equal(limits.take('a', 1, 0), 1_000)
  t.equal(limits.take('b', 1, 0), 0)
  t.equal(limits.size, 2)
  t.equal(limits.take('c', 1, 5_000), 0, 'the buckets of a and b are full again, so they are dropped')
  t.equal(limits.size, 1)
})

t.test('rate limits: more busy names than it can track → the others share a bucket', async t => {
  const limits = new RateLimits(1)
  t.equal(limits.take('a', 1, 0), 0)
  t.equal(limits.take('b', 1, 0), 0)
  t.equal(limits.take('c', 1, 0), 1_000, 'b has used the shared bucket')
  t.equal(limits.size, 1)
})

t.test('rate limits: a changed limit → applies at once', async t => {
  const limits = new RateLimits(4)
  t.equal(limits.take('a', 1, 0), 0)
  t.ok(limits.take('a', 1, 0) > 0)
  t.equal(limits.take('a', 1_000, 0), 0)
})

t.test('rate limits: an amount that is known afterwards → passes at once, and the next one waits for it', async t => {
  const limits = new RateLimits(4)
  t.equal(limits.wait('a', 100, 0), 0)
  limits.spend('a', 350)
  t.equal(limits.wait('a', 100, 0), 2_510)
  t.equal(limits.wait('b', 100, 0), 0)
  t.equal(limits.wait('a', 100, 2_510), 0)
})
