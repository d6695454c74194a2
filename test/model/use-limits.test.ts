import t from 'tap'
import { type Excess, UseLimits } from '../../model/load/use-limits.ts'
import { soleShare, useMemory } from '../../model/load/use-table.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'

const request = (id: string, bytes = 10, deadlineMs = 1_000) => ({ id, bytes, deadlineMs })

/** The threads of one host. The clock of each is `thread * skewMs` behind. */
function threadsOf(length: number, skewMs = 0, memory = useMemory(10, length)): UseLimits[] {
  return Array.from({ length }, (_, thread) => new UseLimits({ memory, thread, clockOffsetMs: thread * skewMs }))
}

t.test('use limits: 2 in flight → the third is refused until one is answered or late; others have their own', async t => {
  const use = new UseLimits(soleShare(10))
  const begin = (name: string, id: string, nowMs = 0) => use.begin(name, { requestsInFlight: 2 }, request(id), nowMs)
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
  const use = new UseLimits(soleShare(10))
  const begin = (id: string, bytes: number, nowMs: number) => use.begin('a', { bytesPerSecond: 1_000 }, request(id, bytes), nowMs)
  t.equal(begin('1', 600, 0), undefined)
  t.equal(begin('2', 100, 0), undefined)
  use.end('2', 2_300)
  fits(t, begin('3', 1, 0), { kind: 'bytes', limit: 1_000, retryAfterMs: 2_001 })
  t.equal(begin('4', 1, 2_001), undefined)
})

t.test('use limits: no limit → nothing is kept', async t => {
  const use = new UseLimits(soleShare(10))
  for (let id = 0; id < 100; id++) t.equal(use.begin('a', {}, request(String(id)), 0), undefined)
  t.notOk(use.isHolding)
})

t.test(
  'use limits: any requests, answers and pauses on 3 threads → never more in flight, requests or bytes than allowed',
  async () => {
    const step = fc.record({
      name: fc.constantFrom('a', 'b'),
      gapMs: fc.integer({ min: 0, max: 300 }),
      bytes: fc.integer({ min: 1, max: 400 }),
      thread: fc.nat(2),
      isAnswered: fc.boolean()
    })
    const allowance = fc.record({
      requestsPerSecond: fc.integer({ min: 0, max: 20 }),
      bytesPerSecond: fc.integer({ min: 0, max: 2_000 }),
      requestsInFlight: fc.integer({ min: 0, max: 4 })
    })
    fc.assert(
      fc.property(allowance, fc.array(step, { maxLength: 200 }), (allowed, steps) => {
        const threads = threadsOf(3)
        const open = new Map<string, { name: string; untilMs: number }>()
        const passed = { a: { requests: 0, before: 0, bytes: 0 }, b: { requests: 0, before: 0, bytes: 0 } }
        let nowMs = 0
        for (const [id, { name, gapMs, bytes, isAnswered, thread }] of steps.entries()) {
          const use = threads[thread]!
          nowMs += gapMs
          const deadlineMs = nowMs + 500
          const excess: Excess | undefined = use.begin(name, allowed, { id: String(id), bytes, deadlineMs }, nowMs)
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
  }
)

t.test('use limits: 12 threads → one of them may use the whole allowance, which leaves nothing to the others', async t => {
  for (const allowance of [{ requestsPerSecond: 30 }, { bytesPerSecond: 300 }, { requestsInFlight: 30 }]) {
    const passed = threadsOf(12, 5_000).map((use, thread) => {
      const nowMs = 60_000 - thread * 5_000
      const excesses = Array.from({ length: 40 }, (_, id) => use.begin('a', allowance, request(`${id}`, 10, nowMs + 500), nowMs))
      return excesses.filter(excess => excess === undefined).length
    })
    t.same(passed, [30, ...new Array<number>(11).fill(0)], JSON.stringify(allowance))
  }
})

t.test('use limits: a thread never answers, is replaced, or its coordinator restarts → its places become free', async t => {
  const memory = useMemory(10, 2)
  const [one, other] = threadsOf(2, 0, memory) as [UseLimits, UseLimits]
  const passes = (use: UseLimits, nowMs: number) =>
    use.begin('a', { requestsInFlight: 1 }, request(`${nowMs}`, 0, nowMs + 100), nowMs) === undefined
  t.same([passes(one, 0), passes(other, 99), passes(other, 100), passes(one, 101)], [true, false, true, false])
  const replacement = new UseLimits({ memory, thread: 1, clockOffsetMs: 0 })
  t.same([passes(one, 102), passes(replacement, 103)], [true, false])
  one.endAll()
  t.ok(passes(replacement, 104))
})

t.test('use limits: more busy names than rows → the others share an allowance, until rows are idle', async t => {
  const use = new UseLimits(soleShare(1))
  const waits = (names: string[], nowMs: number, requestsPerSecond = 1) =>
    names.map(name => use.begin(name, { requestsPerSecond }, request(name), nowMs)?.retryAfterMs ?? 0)
  t.same(waits(['a', 'b', 'c', 'd', 'a'], 0), [0, 0, 0, 1_000, 1_000])
  t.same(waits(['c', 'd', 'e', 'c'], 1_000), [0, 0, 0, 1_000])
  t.same(waits(['c', 'c', 'c'], 1_000, 2), [0, 0, 500], 'a changed limit applies at once')
})

t.test('use limits: any rate and pauses → a caller that waits as long as told is accepted', async () => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 40 }), fc.array(fc.nat(30), { minLength: 100 }), (requestsPerSecond, gaps) => {
      const use = new UseLimits(soleShare(1))
      let nowMs = 0
      const after = (ms: number) => use.begin('a', { requestsPerSecond }, request(''), (nowMs += ms))
      return gaps.every(gapMs => {
        const excess = after(gapMs)
        return excess === undefined || after(excess.retryAfterMs) === undefined
      })
    })
  )
})
