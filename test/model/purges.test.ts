import t from 'tap'
import { limits } from '../../model/limits.ts'
import { joinPurges, purgedIn, purgedRivalsOf, purgeOf, type Purges, purgesUnder } from '../../model/deletes/purges.ts'
import { eraId } from '../../model/versions/era.ts'
import { counterOf, covers, vnodeIdOf } from '../../model/versions/version-vector.ts'
import fc from '../properties.ts'

t.test('purges: any tombstones, in any order → each bucket has exactly the highest counters of its own', async t => {
  const dot = fc.tuple(fc.constantFrom('a', 'b', '__proto__'), fc.integer({ min: 10, max: 13 }), fc.integer({ min: 1, max: 50 }))
  const property = fc.property(fc.array(dot), dot, (dots, [bucket, vnode]) => {
    const purges = dots.reduce<Purges>(
      (all, [name, ...cloud]) => joinPurges(all, [purgeOf(name, { context: { vector: [], cloud }, versions: [] })]),
      []
    )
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

t.test(
  'purged rivals: a stamp up to that of the bucket’s latest purge → its events under the floor, and otherwise none',
  async t => {
    const [a, b] = [vnodeIdOf(1, 0), vnodeIdOf(2, 0)]
    const purges = joinPurges(
      [['flags', [eraId, 4, a, 9], 500]],
      [
        ['flags', [b, 3], 400],
        ['other', [a, 20], 900],
        ['earlier', [a, 5]]
      ]
    )
    const rivalsOf = (bucket: string, stampMs: number) => purgedRivalsOf(purges, bucket, [eraId, 4, a, 7, b, 8], stampMs).vector
    t.strictSame(rivalsOf('flags', 500), [a, 7, b, 3])
    t.strictSame(rivalsOf('flags', 501), [])
    t.strictSame(rivalsOf('earlier', 1), [])
  }
)
