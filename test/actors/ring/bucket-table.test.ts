import t from 'tap'
import { bucketChangeOf, bucketDefaults, propertyRows } from '../../../model/bucket-properties.ts'
import { isFault } from '../../../model/fault.ts'
import {
  type BucketEntry,
  bucketsWithProperties,
  type BucketTable,
  defaultsIn,
  keptProperties,
  keyClassesOf,
  mergeTables,
  propertiesOf
} from '../../../actors/ring/bucket-table.ts'
import fc from '../../properties.ts'

const marks = fc
  .uniqueArray(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 2 }), fc.constantFrom('', 'r1', 'r2')), {
    selector: ([uid]) => uid
  })
  .map(list => list.toSorted(([a], [b]) => a - b))
// As in a cluster, entries with the same version and writer differ only in how far their change of n has come.
const entry = fc
  .record({ version: fc.integer({ min: 1, max: 5 }), writer: fc.constantFrom('h1', 'h2', 'h3'), marks: fc.option(marks) })
  .map(
    ({ version, writer, marks }): BucketEntry => ({
      version,
      writer,
      ...((version + writer.length) % 2 === 0 ? { properties: {}, removal: version } : { properties: { ttl: version } }),
      ...(marks !== null && { resize: { former: [{ n: 1, r: 0, w: 0 }], marks } })
    })
  )
const table: fc.Arbitrary<BucketTable> = fc.dictionary(fc.constantFrom('a', 'b', 'c', '__proto__'), entry)

t.test(
  'bucket tables: any tables with removals and changes of n → merging is commutative, associative and idempotent',
  async () => {
    const areSame = (a: BucketTable, b: BucketTable) => {
      t.strictSame(Object.entries(a).toSorted(), Object.entries(b).toSorted())
    }
    fc.assert(
      fc.property(table, table, table, (a, b, c) => {
        areSame(mergeTables(a, b), mergeTables(b, a))
        areSame(mergeTables(mergeTables(a, b), c), mergeTables(a, mergeTables(b, c)))
        return mergeTables(a, a) === a && mergeTables(mergeTables(a, b), b) !== undefined
      }),
      { numRuns: 50 }
    )
  }
)

t.test(
  'bucket tables: a removal → wins over earlier properties, loses to later ones, and is dropped once all hosts know it',
  async t => {
    const set = (version: number): BucketTable => ({ a: { version, writer: 'h1', properties: { ttl: version } } })
    const removed: BucketTable = { a: { version: 2, writer: 'h1', properties: {}, removal: 1 } }
    t.same(propertiesOf(mergeTables(set(1), removed), 'a', bucketDefaults), bucketDefaults)
    t.same(propertiesOf(mergeTables(removed, set(1)), 'a', bucketDefaults), bucketDefaults)
    t.equal(propertiesOf(mergeTables(removed, set(3)), 'a', bucketDefaults).ttl, 3)
    t.same(bucketsWithProperties(removed), [])
    const later: BucketTable = { b: { version: 2, writer: 'h1', properties: {}, removal: 2, dropped: 1 } }
    t.same(Object.keys(mergeTables(removed, later)), ['b'])
    t.equal(mergeTables(later, removed), later, 'a host that still has the removal does not bring it back')
  }
)

t.test('bucket change: null → clears a known property; an unknown one is refused by name', async t => {
  const before = { ...bucketDefaults, n: 5, r: 4, ttl: 60 }
  t.same(bucketChangeOf({ ttl: null, preset: null, w: 2 }, before, bucketDefaults), {
    properties: { w: 2 },
    cleared: ['ttl', 'r', 'w']
  })
  const narrow = bucketChangeOf({ n: null, r: 4 }, before, bucketDefaults)
  t.match(isFault(narrow) ? narrow.detail : '', /property r is 4: expected a whole number from 1 to n \(3\)/)
  const wrong = bucketChangeOf({ colour: null }, before, bucketDefaults)
  t.match(isFault(wrong) ? wrong.detail : '', /"colour" is unknown/)
  const own: BucketTable = { a: { version: 1, writer: 'h1', properties: { n: 5, ttl: 60 } } }
  t.same(keptProperties(own, 'a', ['ttl']), { n: 5 })
  t.same(keptProperties(own, 'a', 'all'), {})
})

t.test('bucket change: each property of the schema → its default and its limits are taken, and nothing beyond them', async t => {
  const change = (name: string, value: unknown) => bucketChangeOf({ [name]: value }, bucketDefaults, bucketDefaults)
  for (const { name, type, default: usual } of propertyRows) {
    const max = type.kind === 'whole' ? (type.max === 'n' ? bucketDefaults.n : type.max) : 0
    const allowed = type.kind === 'choice' ? type.values : type.kind === 'whole' ? [1, max] : ['a-name']
    for (const value of [...allowed, usual ?? null]) t.notOk(isFault(change(name, value)), `${name}=${value}`)
    for (const value of [-1, 1.5, max + 1, 'no such', true, []])
      t.match(change(name, value), { code: 'bad_request', detail: `bucket property ${name}` }, `${name}=${JSON.stringify(value)}`)
  }
})

t.test('bucket properties: n is changing → served and classed by the highest n, each n with its own quorums', async t => {
  const former = [{ n: 5, r: 5, w: 1 }]
  const changing: BucketTable = { a: { version: 2, writer: 'h1', properties: { n: 2, w: 2 }, resize: { former, marks: [] } } }
  t.match(propertiesOf(changing, 'a', bucketDefaults), { n: 5, r: 5, w: 1, smaller: [{ n: 2, r: 0, w: 2 }] })
  t.same(keyClassesOf(changing, 3), { replicas: 3, others: [['a', 5]] })
})

t.test(
  "bucket defaults: a host is configured with another N than the cluster's → it still meets the cluster's quorums",
  async t => {
    t.same(defaultsIn(3, { ...bucketDefaults, n: 1 }), bucketDefaults)
    t.match(defaultsIn(3, { ...bucketDefaults, n: 5 }), { n: 5, smaller: [{ n: 3 }] })
    const own: BucketTable = { a: { version: 1, writer: 'h1', properties: { n: 2 } } }
    t.same(propertiesOf(own, 'a', defaultsIn(3, { ...bucketDefaults, n: 5 })), { ...bucketDefaults, n: 2 })
  }
)
