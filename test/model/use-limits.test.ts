import t from 'tap'
import { type Excess, UseLimits } from '../../model/load/use-limits.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'

const request = (id: string, bytes = 10, deadlineMs = 1_000) => ({ id, bytes, deadlineMs })

t.test('use limits: 2 in flight → the third is refused until one is answered or late; others have their own', async t => {
  const use = new UseLimits(10)
  const begin = (name: string, id: string, nowMs = 0) => use.begin(name, { requestsInFlight: 2 }, 1, request(id), nowMs)
  t.equal(begin('a', '1'), undefined)
  t.equal(begin('a', '2'), undefined)
  fits(t, begin('a', '3'), { kind: 'in_flight', limit: 2, retryAfterMs: 100 })
  t.equal(begin('b', '4'), undefined)
  use.end('1', 0)
  use.end('1', 0)
  t.equal(begin('a', '5'), undefined)
  fits(t, begin('a', '6', 999), { kind: 'in_flight' })
  t.equal(begin('a', '7', 1_060), undefined, 'the others have passed their deadlines')
  t.ok(use.isHolding)
})

t.test('use limits: 1,000 bytes a second → requests and answers count, and what is over delays the next one', async t => {
  const use = new UseLimits(10)
  const begin = (id: string, bytes: number, nowMs: number) =>
    use.begin('a', { bytesPerSecond: 1_000 }, 1, request(id, bytes), nowMs)
  t.equal(begin('1', 600, 0), undefined)
  t.equal(begin('2', 100, 0), undefined)
  use.end('2', 2_300)
  fits(t, begin('3', 1, 0), { kind: 'bytes', limit: 1_000, retryAfterMs: 2_001 })
  t.equal(begin('4', 1, 2_001), undefined)
})

t.test('use limits: no limit → nothing is kept', async t => {
  const use = new UseLimits(10)
  for (let id = 0; id < 100; id++) t.equal(use.begin('a', {}, 4, request(String(id)), 0), undefined)
  t.notOk(use.isHolding)
})

t.test('use limits: any requests, answers and pauses → never more in flight, requests or bytes than allowed', async () => {
  const step = fc.record({
    name: fc.constantFrom('a', 'b'),
    gapMs: fc.integer({ min: 0, max: 300 }),
    bytes: fc.integer({ min: 1, max: 400 }),
    isAnswered: fc.boolean()
  })
  const allowance = fc.record({
    requestsPerSecond: fc.integer({ min: 0, max: 20 }),
    bytesPerSecond: fc.integer({ min: 0, max: 2_000 }),
    requestsInFlight: fc.integer({ min: 0, max: 4 })
  })
  fc.assert(
    fc.property(allowance, fc.array(step, { maxLength: 200 }), (allowed, steps) => {
      const use = new UseLimits(10)
      const open = new Map<string, { name: string; untilMs: number }>()
      const passed = { a: { requests: 0, before: 0, bytes: 0 }, b: { requests: 0, before: 0, bytes: 0 } }
      let nowMs = 0
      for (const [id, { name, gapMs, bytes, isAnswered }] of steps.entries()) {
        nowMs += gapMs
        const deadlineMs = nowMs + 500
        const excess: Excess | undefined = use.begin(name, allowed, 1, { id: String(id), bytes, deadlineMs }, nowMs)
        const own = passed[name]
        if (excess === undefined) {
          own.requests++
          own.before = own.bytes
          own.bytes += bytes
          open.set(String(id), { name, untilMs: deadlineMs })
        } else if (excess.retryAfterMs <= 0) return false
        if (isAnswered) {
          use.end(String(id), 0)
          open.delete(String(id))
        }
        const inFlight = [...open.values()].filter(each => each.name === name && each.untilMs > nowMs).length
        const seconds = 1 + nowMs / 1_000
        if (allowed.requestsInFlight > 0 && inFlight > allowed.requestsInFlight) return false
        if (allowed.requestsPerSecond > 0 && own.requests > allowed.requestsPerSecond * seconds + 0.001) return false
        // The last request may exceed what was left.
        if (allowed.bytesPerSecond > 0 && own.before > allowed.bytesPerSecond * seconds) return false
      }
      return true
    })
  )
})
