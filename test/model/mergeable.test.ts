import t from 'tap'
import { applied } from '../../model/mergeable/apply.ts'
import type { MergeableType } from '../../model/mergeable/bucket-type.ts'
import { storedEntry } from '../../model/mergeable/entry.ts'
import { expiredVersions, hasValue, shownVersions } from '../../model/mergeable/folded.ts'
import { assignmentOf, type Mutation, mutationOf } from '../../model/mergeable/mutation.ts'
import { emptySiblings, merge, type Siblings, write } from '../../model/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/siblings-codec.ts'
import { isFault } from '../../model/fault.ts'
import { vnodeIdOf } from '../../model/version-vector.ts'
import fc from '../properties.ts'

const nowMs = 1_000_000

/** Three replicas of one key. A change is made at one of them, after a read of two, and reaches two. */
class Replicas {
  readonly records: Siblings[] = [emptySiblings, emptySiblings, emptySiblings]
  readonly type: MergeableType
  readonly #lives = [1, 1, 1]
  #counter = 0

  constructor(type: MergeableType) {
    this.type = type
  }

  /** @param missed the replica that neither answers the read nor gets the change; the change is made at another one */
  change(body: unknown, at: number, missed: number, { isPut = false, expiresMs = 0, now = nowMs } = {}): void {
    const bytes = Buffer.from(JSON.stringify(body))
    const mutation = (isPut ? assignmentOf(bytes, this.type) : mutationOf(bytes, this.type)) as Mutation
    if (isFault(mutation)) throw new Error(mutation.detail)
    const asked = [0, 1, 2].filter(each => each !== missed)
    const known = asked.map(each => this.records[each]!).reduce(merge)
    const minter = {
      vnode: vnodeIdOf(at + 1, this.#lives[at]!),
      next: () => ++this.#counter,
      isWhole: true,
      nowMs: now,
      modifiedMs: now + this.#counter,
      expiresMs
    }
    const after = decodeSiblings(encodeSiblings(applied(this.records[at]!, { known, mutation }, minter)))
    for (const each of asked) this.records[each] = merge(this.records[each]!, after)
  }

  /** The replica continues under a new id, as after a crash. */
  crash(at: number): void {
    this.#lives[at]!++
  }

  /** What a read of these replicas shows; undefined if the key has no value. */
  read(replicas: readonly number[] = [0, 1, 2], now = nowMs): unknown {
    const versions = shownVersions(replicas.map(each => this.records[each]!).reduce(merge), now)
    if (versions.length > 1) throw new Error('a mergeable value has siblings')
    return versions[0] === undefined ? undefined : JSON.parse(Buffer.from(versions[0].value).toString())
  }
}

const place = fc.integer({ min: 0, max: 2 })
const places = fc.tuple(place, place).filter(([at, missed]) => at !== missed)

t.test(
  'counter: increments anywhere, some sent again after a crash → each counts once, also for a reader of any two replicas',
  async () => {
    const increments = fc.array(
      fc.record({
        by: fc.integer({ min: -5, max: 5 }),
        client: fc.nat(3),
        places,
        again: fc.option(places),
        crash: fc.option(place)
      }),
      {
        maxLength: 40
      }
    )
    fc.assert(
      fc.property(increments, steps => {
        const counter = new Replicas('counter')
        let sum = 0
        for (const [number, { by, client, places, again, crash }] of steps.entries()) {
          const body = { increment: by, id: `client-${client}:${number}` }
          counter.change(body, ...places)
          if (crash !== null) counter.crash(crash)
          if (again !== null) counter.change(body, ...again)
          sum += by
          for (const pair of [
            [0, 1],
            [1, 2],
            [0, 2]
          ])
            if (counter.read(pair) !== sum) return false
        }
        return true
      })
    )
  }
)

t.test(
  'set: additions and removals one after the other → the same as a set in memory, for a reader of any two replicas',
  async () => {
    const element = fc.constantFrom('a', 'b', 'c', 1, null)
    const change = fc.record({ adds: fc.boolean(), elements: fc.array(element, { maxLength: 3 }), places })
    fc.assert(
      fc.property(fc.array(change, { maxLength: 30 }), changes => {
        const stored = new Replicas('set')
        const expected = new Set<unknown>()
        for (const { adds, elements, places } of changes) {
          stored.change(adds ? { add: elements } : { remove: elements }, ...places)
          for (const each of elements)
            if (adds) expected.add(each)
            else expected.delete(each)
          const sorted = [...expected].map(each => JSON.stringify(each)).sort()
          const pairs = [
            [0, 1],
            [1, 2],
            [0, 2]
          ].map(pair => (stored.read(pair) as unknown[]).map(each => JSON.stringify(each)))
          if (pairs.some(shown => shown.join() !== sorted.join())) return false
        }
        return true
      })
    )
  }
)

t.test('set: an addition and a removal that do not know of each other → the element stays', async t => {
  const set = new Replicas('set')
  set.change({ add: ['a', 'b'] }, 0, 2)
  const before = set.records.slice()
  set.change({ remove: ['a', 'b'] }, 0, 2)
  const removed = set.records.slice()
  set.records.splice(0, 3, ...before)
  set.change({ add: ['a'] }, 1, 2)
  set.records.splice(0, 3, ...set.records.map((record, at) => merge(record, removed[at]!)))
  t.same(set.read(), ['a'])
})

t.test(
  'set: an element is removed while one replica alone has added it again, and that replica is lost → it stays removed',
  async t => {
    const set = new Replicas('set')
    set.change({ add: ['a'] }, 0, 2)
    const [, before] = set.records
    set.change({ add: ['a'] }, 2, 0)
    set.records[1] = before!
    set.change({ remove: ['a'] }, 0, 1)
    set.records[1] = merge(before!, set.records[0]!)
    t.same(set.read([0, 1]), [])
  }
)

t.test('map: counters, sets and registers by field; a field removed → the others stay', async t => {
  const map = new Replicas('map')
  map.change({ increment: { visits: 2 }, add: { tags: ['x', 'y'] }, set: { name: 'A', age: 3, list: [1] } }, 0, 1)
  map.change({ increment: { visits: 1, age: 1 }, remove: { tags: ['x'] }, set: { name: 'B' } }, 1, 2)
  t.same(map.read(), { age: 4, list: [1], name: 'B', tags: ['y'], visits: 3 })
  map.change({ remove: ['tags', 'name', 'list'] }, 2, 0)
  t.same(map.read(), { age: 4, visits: 3 })
  map.change({ remove: ['age', 'visits'] }, 0, 1)
  t.same(map.read(), {}, 'an empty map is a value')
})

t.test('register and flag: set one after the other → the last one; concurrently → the newest, and true', async t => {
  for (const [type, first, second, shown] of [
    ['register', 'a', { b: [1] }, { b: [1] }],
    ['flag', true, false, true]
  ] as const) {
    const stored = new Replicas(type)
    stored.change({ set: first }, 0, 1)
    stored.change({ set: second }, 1, 2)
    t.same(stored.read(), second)
    stored.records.fill(emptySiblings)
    stored.change({ set: first }, 0, 1)
    const one = stored.records.slice()
    stored.records.fill(emptySiblings)
    stored.change({ set: second }, 1, 0)
    stored.records.splice(0, 3, ...stored.records.map((record, at) => merge(record, one[at]!)))
    t.same(stored.read(), shown)
  }
})

t.test('put of a whole value: replaces what is known, and operations go on from it', async t => {
  const counter = new Replicas('counter')
  counter.change({ increment: 5 }, 0, 1)
  counter.change(100, 1, 2, { isPut: true })
  counter.change({ increment: 1 }, 0, 1)
  t.equal(counter.read(), 101)
  const set = new Replicas('set')
  set.change({ add: [1] }, 0, 1)
  set.change([], 1, 2, { isPut: true })
  t.same(set.read(), [])
})

t.test('expiry: every operation renews it for the whole value; after it the value starts over', async t => {
  const counter = new Replicas('counter')
  counter.change({ increment: 1 }, 0, 1, { expiresMs: nowMs + 10 })
  counter.change({ increment: 1 }, 1, 0, { expiresMs: nowMs + 20 })
  t.equal(counter.read([0, 1, 2], nowMs + 15), 2)
  t.equal(counter.read([0, 1, 2], nowMs + 20), undefined)
  counter.change({ increment: 1 }, 0, 1, { expiresMs: nowMs + 50, now: nowMs + 30 })
  t.equal(counter.read([0, 1, 2], nowMs + 40), 1)
})

t.test('expiry: operations with any time to live, at hosts whose clocks differ → the latest decides for all parts', async () => {
  const bodies = {
    counter: [{ increment: 1 }],
    set: [{ add: ['a'] }, { add: ['b'] }, { remove: ['b'] }, { remove: ['c'] }],
    map: [{ set: { a: 1 } }, { increment: { n: 1 } }, { add: { tags: ['x'] } }, { remove: ['n'] }],
    register: [{ set: 'x' }],
    flag: [{ set: true }, { set: false }]
  }
  const step = fc.record({ pick: fc.nat(3), places, ttlMs: fc.constantFrom(0, 2_000, 3_000, 9_000), skewMs: fc.nat(500) })
  const type = fc.constantFrom(...(Object.keys(bodies) as MergeableType[]))
  fc.assert(
    fc.property(type, fc.array(step, { maxLength: 12 }), (type, steps) => {
      const stored = new Replicas(type)
      stored.change(bodies[type][0], 0, 1)
      return steps.every(({ pick, places, ttlMs, skewMs }) => {
        const now = nowMs + skewMs
        const expiresMs = ttlMs === 0 ? 0 : now + ttlMs
        stored.change(bodies[type][pick % bodies[type].length], ...places, { now, expiresMs })
        return [0, 1, 2].every(missed => {
          const record = stored.records.filter((_, at) => at !== missed).reduce(merge)
          const lastMs = expiresMs === 0 ? 2 * nowMs : expiresMs - 1
          if (shownVersions(record, lastMs)[0]?.expiresMs !== expiresMs || !hasValue(record, lastMs)) return false
          if (expiredVersions(record, lastMs).length > 0) return false
          return (
            ttlMs === 0 || (!hasValue(record, expiresMs) && expiredVersions(record, expiresMs).length === record.versions.length)
          )
        })
      })
    })
  )
})

t.test('expiry: an earlier release wrote parts with different times → the value lives as long as it did there', async t => {
  const part = (counter: number, expiresMs: number) => ({
    ...storedEntry({ kind: 'element', field: undefined, content: counter }),
    ...{ vnode: 1, counter, modifiedMs: counter, expiresMs, tombstone: false }
  })
  const record = { context: { vector: [1, 2], cloud: [] }, versions: [part(1, 0), part(2, 60)] }
  t.same(expiredVersions(record, nowMs), [])
  t.equal(Buffer.from(shownVersions(record, nowMs)[0]!.value).toString(), '[1,2]')
})

t.test('expiry: a counter has expired, and its bucket now holds plain values → the plain value is shown', async t => {
  const counter = new Replicas('counter')
  counter.change({ increment: 1 }, 0, 1, { expiresMs: nowMs + 10 })
  const plain = {
    vnode: 7,
    counter: 1,
    value: Buffer.from('"x"'),
    contentType: '',
    modifiedMs: 1,
    expiresMs: 0,
    tombstone: false
  }
  counter.records[0] = write(counter.records[0]!, emptySiblings.context, plain)
  t.equal(counter.read([0], nowMs + 10), 'x')
})

t.test('a deleted counter → starts over', async t => {
  const counter = new Replicas('counter')
  counter.change({ increment: 7 }, 0, 1)
  const tombstone = {
    vnode: 2 ** 20,
    counter: 1000,
    value: Buffer.alloc(0),
    contentType: '',
    modifiedMs: 1,
    expiresMs: 0,
    tombstone: true
  }
  const all = counter.records.reduce(merge)
  counter.records.fill(write(all, all.context, tombstone))
  t.equal(counter.read(), undefined)
  counter.change({ increment: 1 }, 1, 2)
  t.equal(counter.read(), 1)
})

t.test('10,000 increments with ids by 8 clients at all replicas → at most 1 KB', async t => {
  const counter = new Replicas('counter')
  for (let number = 0; number < 10_000; number++)
    counter.change({ increment: 1, id: `client-${number % 8}:${number}` }, number % 3, (number + 1) % 3)
  t.equal(counter.read(), 10_000)
  t.ok(
    encodeSiblings(counter.records.reduce(merge)).length <= 1024,
    `${encodeSiblings(counter.records.reduce(merge)).length} bytes`
  )
})

t.test('an invalid operation → a fault that says what is expected', async t => {
  const wrong: [MergeableType, string, RegExp][] = [
    ['counter', '{"add": [1]}', /a counter has no operation "add": send \{"increment": 1\}/],
    ['counter', '{"increment": 1.5}', /"increment" is 1.5: expected a whole number/],
    ['counter', '{"increment": 1, "id": 7}', /"id" is not a string of 1 to 128 characters/],
    ['counter', '{}', /the body has no operation/],
    ['counter', '5', /the body is not a JSON object/],
    ['counter', '{"increment"', /the body is not a JSON object/],
    ['set', '{"add": "a"}', /"add" is "a": expected an array of elements/],
    ['flag', '{"set": 1}', /expected true or false/],
    ['map', '{"increment": 1}', /"increment" is 1, not an object with fields/],
    ['map', '{"remove": [1]}', /"remove" has 1: expected names of fields/],
    ['register', `{"set": ${'['.repeat(80)}${']'.repeat(80)}}`, /nested more than 64 levels deep/]
  ]
  for (const [type, body, expected] of wrong) {
    const given = mutationOf(Buffer.from(body), type)
    t.ok(isFault(given) && expected.test(given.detail), `${type} ${body.slice(0, 40)}: ${JSON.stringify(given)}`)
  }
})
