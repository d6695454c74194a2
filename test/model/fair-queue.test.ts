import t from 'tap'
import { limits } from '../../model/limits.ts'
import { Caller, Callers } from '../../model/load/callers.ts'
import { CallerQueue, FairQueue } from '../../model/load/fair-queue.ts'
import fc from '../properties.ts'

const newCallers = (length: number) => Array.from({ length }, () => new CallerQueue<number>())

t.test(
  'fair queue: callers wait with items of any cost → each in its order, and their shares differ by one item at most',
  async t => {
    const costs = fc.array(fc.array(fc.integer({ min: 1, max: 50 }), { maxLength: 20 }), { minLength: 1, maxLength: 12 })
    fc.assert(
      fc.property(costs, lists => {
        const queue = new FairQueue<number>()
        const callers = newCallers(lists.length)
        for (const [at, list] of lists.entries()) for (const cost of list) queue.add(callers[at]!, cost, cost)
        const taken = lists.map((): number[] => [])
        const sumAt = (at: number): number => taken[at]!.reduce((sum, cost) => sum + cost, 0)
        for (let caller = queue.next(true); caller !== undefined; caller = queue.next(true)) {
          const at = callers.indexOf(caller)
          if (callers.some((other, index) => other.size > 0 && sumAt(index) < sumAt(at))) return false
          taken[at]!.push(queue.take(caller))
          queue.charge(caller, taken[at]!.at(-1)!)
        }
        return JSON.stringify(taken) === JSON.stringify(lists) && queue.size === 0 && queue.bytes === 0
      })
    )
    t.pass()
  }
)

t.test('fair queue: a caller returns after a pause → it goes first once, and has saved up nothing', async t => {
  const queue = new FairQueue<number>()
  const callers = newCallers(2)
  const serve = (length: number): number[] =>
    Array.from({ length }, () => {
      const caller = queue.next(true)!
      queue.charge(caller, 1)
      return queue.take(caller)
    })
  for (let at = 0; at < 100; at++) queue.add(callers[0]!, 0, 0)
  serve(50)
  for (let at = 0; at < 10; at++) queue.add(callers[1]!, 1, 0)
  t.strictSame(serve(6), [1, 0, 1, 0, 1, 0])
})

t.test('callers: more names than fit → the rest share one entry, until idle ones are forgotten', async t => {
  const callers = new Callers(() => new Caller())
  const strangers = callers.named('first', 0)
  const twice = (name: string, nowMs: number): Caller => (callers.named(name, nowMs), callers.named(name, nowMs))
  const known = new Set(Array.from({ length: limits.callersMax + 100 }, (_, at) => twice(`${at}`, 0)))
  t.strictSame([known.size, known.has(strangers), callers.size], [limits.callersMax + 1, true, limits.callersMax])
  const busy = callers.named('0', 1_500)
  callers.count(busy, 1, 1_500)
  t.not(twice('late', 2_500), strangers)
  t.strictSame([callers.size, callers.named('0', 2_500) === busy], [2, true])
})

t.test('fair queue: no overload → a ninth of the load passes the oldest item', async t => {
  const queue = new FairQueue<number>()
  for (const [at, caller] of newCallers(2).entries()) for (let count = 0; count < 100; count++) queue.add(caller, at, 0)
  let passed = 0
  for (let count = 0; count < 90; count++) {
    const caller = queue.next(false)!
    passed += queue.take(caller)
    queue.charge(caller, 1)
  }
  t.equal(passed, 10)
})

t.test('fair queue: names get a queue late, never, or are forgotten → the items of each name leave in order', async t => {
  const step = fc.record({ name: fc.nat(3), pauseMs: fc.constantFrom(0, 0, 2_500), takes: fc.nat(1), isOverloaded: fc.boolean() })
  fc.assert(
    fc.property(fc.nat(3), fc.array(step, { minLength: 20, maxLength: 60 }), (free, steps) => {
      const callers = new Callers(() => new CallerQueue<number>())
      for (let at = 2 * free; at < 2 * limits.callersMax; at++) callers.named(`idle${at >> 1}`, 0)
      const queue = new FairQueue<number>()
      const taken: number[] = []
      const take = (isOverloaded: boolean): void => {
        const caller = queue.next(isOverloaded)!
        taken.push(queue.take(caller))
        queue.charge(caller, 1)
      }
      let nowMs = 0
      for (const [at, { name, pauseMs, takes, isOverloaded }] of steps.entries()) {
        const caller = callers.named(`${name}`, (nowMs += pauseMs))
        if (caller === callers.strangers) queue.add(caller, at, 0, `${name}`)
        else {
          queue.adopt(caller, `${name}`)
          queue.add(caller, at, 0)
        }
        if (takes > 0) take(isOverloaded)
      }
      while (queue.size > 0) take(true)
      return taken.every((at, index) => taken.slice(index).every(later => later >= at || steps[later]!.name !== steps[at]!.name))
    }),
    { numRuns: 50 }
  )
  t.pass()
})

t.test('callers: the table is full, and an idle caller still has a request waiting → it is not forgotten', async t => {
  const callers = new Callers(() => new Caller())
  for (let at = 0; at < 2 * limits.callersMax; at++) callers.named(`${at >> 1}`, 0)
  const waiting = callers.named('0', 0)
  waiting.size = 1
  for (const name of ['late', 'late']) callers.named(name, 2_500)
  t.strictSame([callers.size, callers.named('0', 2_500) === waiting], [2, true])
})
