import t from 'tap'
import { RecentWrites } from '../../../actors/coordinator/writes/recent-writes.ts'
import type { Address, Ref } from '../../../bus/bus.ts'
import fc from '../../properties.ts'

const max = 4

function from(correlation: number, incarnation = 1, address = 'h.api.store'): Ref {
  return { address: address as Address, correlation, incarnation }
}

t.test('recent writes: the same request arrives twice → only the first is carried out', async t => {
  const recent = new RecentWrites(max)
  t.equal(recent.begin(from(1), 0), true)
  t.equal(recent.begin(from(1), 0), false)
  t.equal(recent.begin(from(1), 2), true, 'it was passed on and returned')
  t.equal(recent.begin(from(2), 0), true, 'another request')
  t.equal(recent.begin(from(1, 2), 0), true, 'another incarnation of the sender')
})

t.test(`recent writes: a limit of ${max} → at least the last ${max} are remembered, at most ${2 * max}`, async t => {
  const recent = new RecentWrites(max)
  for (let correlation = 1; correlation <= 2 * max; correlation++) recent.begin(from(correlation), 0)
  for (let correlation = max + 1; correlation <= 2 * max; correlation++) t.equal(recent.begin(from(correlation), 0), false)
  t.equal(recent.begin(from(1), 0), true, 'the oldest is forgotten')
})

t.test('recent writes: any requests in any order → each is carried out the first time only', async () => {
  const count = 512
  const ref = fc.record({
    address: fc.constantFrom('a.data-0.store', 'a.data-1.store', 'b.data-0.store', 'c1.c.client'),
    correlation: fc.oneof(fc.nat({ max: 300 }), fc.maxSafeNat()),
    incarnation: fc.oneof(fc.nat({ max: 3 }), fc.maxSafeNat()),
    hops: fc.nat({ max: 2 })
  })
  fc.assert(
    fc.property(fc.array(ref, { maxLength: count }), requests => {
      const recent = new RecentWrites(count)
      const begun = new Set<string>()
      return requests.every(request => {
        const id = JSON.stringify(request)
        const isNew = !begun.has(id)
        begun.add(id)
        return recent.begin(from(request.correlation, request.incarnation, request.address), request.hops) === isNew
      })
    }),
    { numRuns: 300 }
  )
})
