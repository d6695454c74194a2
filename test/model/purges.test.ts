import t from 'tap'
import { limits } from '../../model/limits.ts'
import { joinPurges, purgedIn, purgeOf, type Purges, purgesUnder } from '../../model/deletes/purges.ts'
import { counterOf, covers } from '../../model/versions/version-vector.ts'
import fc from '../properties.ts'

t.test('purges: any tombstones, in any order → each bucket has exactly the highest counters of its own', async t => {
  const dot = fc.tuple(fc.constantFrom('a', 'b', '__proto__'), fc.integer({ min: 10, max: 13 }), fc.integer({ min: 1, max: 50 }))
  const property = fc.property(fc.array(dot), dot, (dots, [bucket, vnode]) => {
    const purges = dots.reduce<Purges>((all, [name, ...cloud]) => joinPurges(all, [purgeOf(name, { vector: [], cloud })]), [])
    const own = dots.filter(([name, id]) => name === bucket && id === vnode).map(([, , counter]) => counter)
    return counterOf(purgedIn(purges, bucket), vnode) === Math.max(0, ...own)
  })
  t.doesNotThrow(() => fc.assert(property))
})

t.test('purges: more buckets than the limit, or a floor of an earlier release → no purge is forgotten', async t => {
  const many = Array.from({ length: limits.purgeEntriesMax + 50 }, (_, at) => [`b${at}`, [7, at + 1]] as const)
  const purges = joinPurges([], many)
  t.equal(purges.length, limits.purgeEntriesMax + 1)
  t.ok(many.every(([bucket, [vnode, counter]]) => covers(purgedIn(purges, bucket), vnode, counter)))
  t.same(purgedIn(purgesUnder([7, 9], undefined), 'any'), [7, 9])
})
