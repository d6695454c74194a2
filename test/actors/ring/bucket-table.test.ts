import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { bucketChangeOf, bucketDefaults, propertyRows } from '../../../model/bucket-properties.ts'
import { isFault } from '../../../model/fault.ts'
import { type BucketEntry, changedAt, isBlend, mergeEntries } from '../../../actors/ring/bucket-entry.ts'
import {
  bucketsWithProperties,
  type BucketTable,
  defaultsIn,
  keptProperties,
  keyClassesOf,
  mergeTables,
  propertiesOf
} from '../../../actors/ring/bucket-table.ts'
import fc from '../../properties.ts'
import { fits, including } from '../../patterns.ts'

const marks = fc
  .uniqueArray(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 2 }), fc.constantFrom('', 'r1', 'r2')), {
    selector: ([uid]) => uid
  })
  .map(list => list.toSorted(([a], [b]) => a - b))
const names = ['ttl', 'n', 'type', 'home', 'later-release']
const stamp = fc.integer({ min: 1, max: 4 })
const content = fc.record(
  {
    properties: fc.dictionary(fc.constantFrom(...names), fc.integer({ min: 1, max: 2 })),
    // Missing in the entries of earlier releases.
    changed: fc.dictionary(fc.constantFrom('*', ...names.filter(name => name !== 'home')), stamp),
    hasEras: fc.constant(true as const)
  },
  { requiredKeys: ['properties'] }
)
const entry = fc.tuple(stamp, fc.constantFrom('h1', 'h2'), fc.option(marks), content).map(
  ([version, writer, marks, content]): BucketEntry => ({
    version,
    writer,
    ...content,
    ...(version === 2 && { properties: {}, removal: version }),
    ...(marks !== null && { resize: { former: [{ n: 1, r: 0, w: 0 }], marks } })
  })
)
const table: fc.Arbitrary<BucketTable> = fc.dictionary(fc.constantFrom('a', '__proto__'), entry)

/** A table without the differences in how `changed` is written. */
const meaningOf = (table: BucketTable) =>
  new Map(
    Object.entries(table).map(([bucket, entry]) => [
      bucket,
      { ...entry, properties: { ...entry.properties }, changed: [...names, 'other'].map(name => changedAt(entry, name)) }
    ])
  )

t.test(
  'bucket tables: removals, changes of n, earlier releases → merging is commutative, associative and idempotent',
  async () => {
    fc.assert(
      fc.property(table, table, table, (a, b, c) => {
        const both = mergeTables(a, b)
        deepStrictEqual(meaningOf(both), meaningOf(mergeTables(b, a)))
        deepStrictEqual(meaningOf(mergeTables(both, c)), meaningOf(mergeTables(a, mergeTables(b, c))))
        return mergeTables(a, a) === a && mergeTables(both, a) === both && mergeTables(both, b) === both
      }),
      { numRuns: 2_000 }
    )
  }
)

t.test('bucket entries: two hosts give the same merge a new version → no further version is needed', async () => {
  fc.assert(
    fc.property(entry, entry, (a, b) => {
      const renewed = { ...mergeEntries(a, b), version: 5, writer: 'h1' }
      const others = [a, b, { ...mergeEntries(b, a), version: 5, writer: 'h2' }]
      return !isBlend(a, b) || others.every(other => !isBlend(renewed, other))
    })
  )
})

t.test('bucket entries: an earlier release changes one → it replaces what it knew, but no change that it missed', async t => {
  const known: BucketEntry = { version: 100, writer: 'h1', properties: { ttl: 5, r: 1 }, changed: { ttl: 100, r: 100 } }
  const missed: BucketEntry = { version: 200, writer: 'h1', properties: { ttl: 9, r: 1 }, changed: { ttl: 200, r: 100 } }
  const earlier: BucketEntry = { version: 101, writer: 'h2', properties: { ttl: 5, w: 3 } }
  t.equal(mergeEntries(known, earlier), earlier)
  t.strictSame(mergeEntries(missed, earlier).properties, { ttl: 9, w: 3 })
})

t.test('bucket properties: merged changes do not fit together → the bucket is served by valid ones', async t => {
  const served = (properties: BucketEntry['properties']) =>
    propertiesOf({ a: { version: 1, writer: 'h1', properties } }, 'a', bucketDefaults)
  fits(t, served({ n: 1, r: 3, w: 2 }), { n: 1, r: 1, w: 1 })
  fits(t, served({ type: 'set', resolver: 'last-write-wins' }), { resolver: 'siblings' })
  fits(t, served({ type: 'consistent', n: 5, w: 5, durability: 'committed' }), { n: 3, w: 3, durability: 'flushed' })
})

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
      fits(
        t,
        change(name, value),
        { code: 'bad_request', detail: including(`bucket property ${name}`) },
        `${name}=${JSON.stringify(value)}`
      )
  }
})

t.test('bucket properties: n is changing → served and classed by the highest n, each n with its own quorums', async t => {
  const former = [{ n: 5, r: 5, w: 1 }]
  const changing: BucketTable = { a: { version: 2, writer: 'h1', properties: { n: 2, w: 2 }, resize: { former, marks: [] } } }
  fits(t, propertiesOf(changing, 'a', bucketDefaults), { n: 5, r: 5, w: 1, smaller: [{ n: 2, r: 0, w: 2 }] })
  t.same(keyClassesOf(changing, 3), { replicas: 3, others: [['a', 5]] })
})

t.test(
  "bucket defaults: a host is configured with another N than the cluster's → it still meets the cluster's quorums",
  async t => {
    t.same(defaultsIn(3, { ...bucketDefaults, n: 1 }), bucketDefaults)
    fits(t, defaultsIn(3, { ...bucketDefaults, n: 5 }), { n: 5, smaller: [{ n: 3 }] })
    const own: BucketTable = { a: { version: 1, writer: 'h1', properties: { n: 2 } } }
    t.same(propertiesOf(own, 'a', defaultsIn(3, { ...bucketDefaults, n: 5 })), { ...bucketDefaults, n: 2 })
  }
)
