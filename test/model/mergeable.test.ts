// test: gate
import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { applied, logOfDeleted } from '../../model/mergeable/apply.ts'
import { type MergeableType, mergeableTypes } from '../../model/mergeable/bucket-type.ts'
import { logOf, storedEntry } from '../../model/mergeable/entry.ts'
import { expiredVersions, hasValue, shownVersions } from '../../model/mergeable/folded.ts'
import { assignmentOf, mutationOf } from '../../model/mergeable/mutation.ts'
import { loggedMax } from '../../model/mergeable/mutation-log.ts'
import { emptySiblings, merge, type Siblings, write } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { hash32, hash53 } from '../../model/hash.ts'
import { isFault } from '../../model/fault.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'

const nowMs = 1_000_000

interface ChangeOptions {
  readonly isPut?: boolean
  readonly expiresMs?: number
  readonly now?: number
  readonly hasEarlierHosts?: boolean
  readonly needsShortFingerprint?: boolean
}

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
  change(body: unknown, at: number, missed: number, options: ChangeOptions = {}): void {
    const after = this.attempt(body, at, missed, options)
    for (const each of [0, 1, 2]) if (each !== missed) this.take(each, after)
  }

  /** The record after a change, which no replica has yet. */
  attempt(body: unknown, at: number, missed: number, options: ChangeOptions = {}): Siblings {
    const { isPut = false, expiresMs = 0, now = nowMs, hasEarlierHosts = false, needsShortFingerprint = false } = options
    const bytes = Buffer.from(JSON.stringify(body))
    const mutation = isPut ? assignmentOf(bytes, this.type) : mutationOf(bytes, this.type)
    if (isFault(mutation)) throw new Error(mutation.detail)
    const minter = {
      vnode: vnodeIdOf(at + 1, this.#lives[at]!),
      next: () => ++this.#counter,
      hasNoGaps: true,
      nowMs: now,
      modifiedMs: now + this.#counter,
      expiresMs
    }
    const after = applied(
      this.records[at]!,
      { known: this.#known(missed), mutation, hasEarlierHosts, needsShortFingerprint },
      minter
    )
    if ('code' in after) throw new Error(after.detail)
    return decodeSiblings(encodeSiblings(after))
  }

  take(at: number, record: Siblings): void {
    this.records[at] = merge(this.records[at]!, record)
  }

  delete(at: number, missed: number): void {
    const known = this.#known(missed)
    const dot = { vnode: vnodeIdOf(at + 1, this.#lives[at]!), counter: ++this.#counter }
    const value = logOfDeleted(known, known.context)
    const tombstone = { ...dot, value, contentType: '', modifiedMs: nowMs + this.#counter, expiresMs: 0, tombstone: true }
    const after = write(this.records[at]!, known.context, tombstone)
    for (const each of [0, 1, 2]) if (each !== missed) this.take(each, after)
  }

  #known(missed: number): Siblings {
    return this.records.filter((_, at) => at !== missed).reduce(merge)
  }

  /** The replica continues under a new id, as after a crash. It may be lower than the old one. */
  crash(at: number): void {
    this.#lives[at] = (this.#lives[at]! + 6_007) % 10_007
  }

  /** What a read of these replicas shows; undefined if the key has no value. */
  read(replicas: readonly number[] = [0, 1, 2], now = nowMs): unknown {
    const versions = shownVersions(replicas.map(each => this.records[each]!).reduce(merge), now)
    if (versions.length > 1) throw new Error('a mergeable value has siblings')
    return versions[0] === undefined ? undefined : JSON.parse(Buffer.from(versions[0].value).toString())
  }
}

const place = fc.integer({ min: 0, max: 2 })
const pairs = [0, 1, 2].map(missed => [0, 1, 2].filter(at => at !== missed))
const places = fc.tuple(place, place).filter(([at, missed]) => at !== missed)

const small = fc.integer({ min: -3, max: 40 })
const few = fc.array(fc.constantFrom('a', 'b', 'c'), { maxLength: 3 })
const operations: Readonly<Record<MergeableType, fc.Arbitrary<object>>> = {
  counter: fc.record({ increment: small }),
  set: fc.oneof(fc.record({ add: few }), fc.record({ remove: few }), fc.record({ remove: few, add: few })),
  register: fc.record({ set: fc.oneof(small, few) }),
  flag: fc.record({ set: fc.boolean() }),
  map: fc.oneof(
    fc.record({ increment: fc.record({ n: small, m: small }) }),
    fc.record({ set: fc.record({ n: small }), increment: fc.record({ n: small }) }),
    fc.record({ add: fc.record({ tags: few }), increment: fc.record({ m: small }) }),
    fc.record({ remove: fc.record({ tags: few }) }),
    fc.record({ set: fc.record({ tags: few, on: fc.boolean() }) }),
    fc.record({ remove: fc.subarray(['n', 'm', 'tags', 'on'], { minLength: 1 }) })
  )
}
const idForms = [
  (number: number) => `app:${number}`,
  (number: number) => `order-${(number * 7_919_993) % 1_000_003}`,
  (number: number) => `${hash32(Buffer.from(`${number}`), 0).toString(16)}-4b1d-${number}e`,
  (number: number) => `padded-${'0'.repeat(number % 4)}${Math.floor(number / 4)}`
]

t.test(
  'ids: any operation is sent again, at any host and time, also while its first attempt is hidden → it takes effect once',
  async () => {
    const history = fc.constantFrom(...mergeableTypes).chain(type => {
      const step = fc.record({
        operation: fc.option(operations[type], { nil: undefined, freq: 8 }),
        idForm: fc.constantFrom(...idForms),
        places,
        /** A first attempt that no replica hears of until so many steps later. */
        hidden: fc.option(fc.record({ places, steps: fc.nat(6) })),
        /** A first attempt that runs at the same time. */
        concurrent: fc.option(places),
        retry: fc.option(fc.record({ places, back: fc.nat(20) }))
      })
      return fc.record({ type: fc.constant(type), steps: fc.array(step, { maxLength: 40, size: 'max' }) })
    })
    fc.assert(
      fc.property(history, ({ type, steps }) => {
        const stored = new Replicas(type)
        const once = new Replicas(type)
        const sent: object[] = []
        const late: { step: number; at: number; record: Siblings }[] = []
        for (const [step, { operation, idForm, places, hidden, concurrent, retry }] of steps.entries()) {
          if (operation === undefined) {
            stored.delete(...places)
            once.delete(0, 2)
          } else {
            const body = { ...operation, id: idForm(step) }
            if (hidden !== null) {
              // A total that was hidden from a delete or a reset brings its earlier increments back, with or without retries.
              const [at] = hidden.places
              stored.crash(at)
              late.push({ step: step + hidden.steps, at, record: stored.attempt(body, ...hidden.places) })
              stored.crash(at)
            }
            const twin = concurrent === null || concurrent[0] === places[0] ? undefined : stored.attempt(body, ...concurrent)
            stored.change(body, ...places)
            if (twin !== undefined) for (const at of [0, 1, 2]) if (at !== concurrent![1]) stored.take(at, twin)
            once.change(operation, 0, 2)
            sent.push(body)
          }
          if (retry !== null && sent.length > 0) stored.change(sent.at(-1 - (retry.back % sent.length)), ...retry.places)
          for (const { at, record } of late.filter(each => each.step === step)) stored.take(at, record)
          for (const pair of pairs) deepStrictEqual(stored.read(pair), once.read(), `step ${step}, replicas ${pair.join()}`)
        }
      }),
      { numRuns: 100 }
    )
  }
)

t.test(
  `ids: each of the last ${loggedMax} is remembered, whatever its form and amount, and the record stops growing`,
  async t => {
    for (const idForm of idForms) {
      const counter = new Replicas('counter')
      const send = (number: number, at: number) => counter.change({ increment: number, id: idForm(number) }, at % 3, (at + 1) % 3)
      const count = loggedMax + 40
      for (let number = 0; number < count; number++) send(number, number)
      for (let number = count - loggedMax; number < count; number += 15) send(number, number + 1)
      t.equal(counter.read(), (count * (count - 1)) / 2, idForm(1))
      t.ok(encodeSiblings(counter.records.reduce(merge)).length < 10_240)
    }
  }
)

t.test('ids: two hosts apply an increment at once, and one of them goes on for long → it still counts once', async t => {
  for (const busy of [0, 1]) {
    const counter = new Replicas('counter')
    const attempts = [0, 1].map(at => counter.attempt({ increment: 1_000, id: 'first' }, at, 2))
    for (const at of [0, 1]) for (const record of attempts) counter.take(at, record)
    for (let number = 0; number < 2 * loggedMax; number++) counter.change({ increment: 1, id: `${number}-x` }, busy, 2)
    t.equal(counter.read(), 1_000 + 2 * loggedMax)
  }
})

t.test('ids: a slow client numbers its ids while others are busy → its retry counts once', async t => {
  const set = new Replicas('set')
  set.change({ add: ['a'], id: 'slow:1' }, 0, 1)
  for (let number = 0; number < loggedMax + 1; number++) set.change({ remove: ['a'], id: `busy:${number}` }, 0, 1)
  set.change({ add: ['a'], id: 'slow:1' }, 1, 0)
  t.same(set.read(), [])
})

t.test('ids: the same id with another operation → refused; with its fields in another order → a retry', async t => {
  const map = new Replicas('map')
  map.change({ increment: { a: 1, b: 2 }, id: 'x' }, 0, 1)
  map.change({ id: 'x', increment: { b: 2, a: 1 } }, 1, 0)
  t.throws(() => map.change({ increment: { a: 1 }, id: 'x' }, 1, 0), /already used for another operation/)
  t.same(map.read(), { a: 1, b: 2 })
  map.delete(0, 2)
  t.throws(() => map.change({ set: { a: 1 }, id: 'x' }, 1, 0), /already used for another operation/)
})

t.test('ids: a record of an earlier release lists an id → a retry at any host counts once', async t => {
  const counter = new Replicas('counter')
  const client = hash53(Buffer.from('till-')).toString(36)
  const value = Buffer.from(`[[5,{"${client}*5":[7,0]}]]`)
  const total = { vnode: vnodeIdOf(9, 1), counter: 1, value, contentType: '\x02t', modifiedMs: 1, expiresMs: 0, tombstone: false }
  counter.records.fill(write(emptySiblings, emptySiblings.context, total))
  counter.change({ increment: 5, id: 'till-007' }, 0, 1)
  t.throws(() => counter.change({ increment: 6, id: 'till-007' }, 0, 1), /already used/)
  t.equal(counter.read(), 5)
  counter.change({ increment: 1, id: 'till-008' }, 0, 1, { hasEarlierHosts: true })
  const texts = counter.records[0]!.versions.map(version => Buffer.from(version.value).toString())
  t.match(texts[0], `{"${client}*1":[8,0]}`, 'earlier releases find the id of a new host')
  counter.change({ increment: 5, id: 'till-007' }, 1, 0)
  t.equal(counter.read(), 6, 'also once the key has a log')
})

t.test('map: an array is set → it keeps order and duplicates, takes additions and removals, and wins or loses whole', async t => {
  const map = new Replicas('map')
  map.change({ route: [9, 3, 3, [2, 1]], tags: ['a', 'c'] }, 0, 1, { isPut: true })
  t.same(map.read(), { route: [9, 3, 3, [2, 1]], tags: ['a', 'c'] })
  map.change({ remove: { route: [9] }, add: { route: [1], tags: ['b'] } }, 1, 2)
  t.same(map.read(), { route: [3, 3, [2, 1], 1], tags: ['a', 'b', 'c'] })
  const attempts = [map.attempt({ set: { route: [1, 2] } }, 0, 2), map.attempt({ set: { route: [8, 2, 7] } }, 1, 2)]
  for (const record of attempts) map.take(0, record)
  t.same(map.read(), { route: [8, 2, 7], tags: ['a', 'b', 'c'] })
})

t.test('map: an operation has several parts for one field → they take effect in their order, or all are refused', async t => {
  const map = new Replicas('map')
  map.change({ set: { n: 20, name: 'x' }, increment: { n: 2 } }, 0, 1)
  t.same(map.read(), { n: 22, name: 'x' })
  map.change({ remove: ['n', 'name'], increment: { n: 3 }, add: { name: ['y'] } }, 1, 0)
  t.throws(() => map.change({ increment: { n: 1, other: 1 }, add: { other: [1] } }, 0, 1), /"other" holds a counter/)
  t.throws(() => map.change({ set: { n: 'text' }, increment: { n: 1 } }, 0, 1), /"n" holds a value/)
  t.throws(() => map.change({ set: { n: Number.MAX_SAFE_INTEGER }, increment: { n: 2 } }, 0, 1), /would exceed its limit/)
  t.same(map.read(), { n: 3, name: ['y'] })
})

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
          for (const pair of pairs) if (counter.read(pair) !== sum) return false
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
          const seen = pairs.map(pair => ((stored.read(pair) ?? []) as unknown[]).map(each => JSON.stringify(each)))
          if (seen.some(shown => shown.join() !== sorted.join())) return false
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
  counter.delete(1, 0)
  t.equal(counter.read(), undefined)
  counter.change({ increment: 1 }, 1, 2)
  t.equal(counter.read(), 1)
})

t.test('1,000 increments with ids by 8 clients at all replicas → at most 5 KB; without ids → 100 bytes more', async t => {
  const counter = new Replicas('counter')
  const size = (): number => encodeSiblings(counter.records.reduce(merge)).length
  for (let number = 0; number < 1_000; number++)
    counter.change({ increment: 1, id: `client-${number % 8}:${number}` }, number % 3, (number + 1) % 3)
  const withIds = size()
  t.ok(withIds <= 5_120, `${withIds} bytes`)
  for (let number = 0; number < 300; number++) counter.change({ increment: 1 }, number % 3, (number + 1) % 3)
  t.ok(size() <= withIds + 100)
  t.equal(counter.read(), 1_300)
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
    ['set', '{"add": [9007199254740993]}', /9007199254740993 is beyond 2\^53/],
    ['map', '{"set": {"a": {"b": [-12345678901234567890]}}}', /would lose digits/],
    ['register', '{"set": 1e999}', /would lose digits/],
    ['counter', '{"increment": 1, "increment": 2}', /"increment" is given twice/],
    ['map', '{"increment": {"a": 1, "\\u0061" : 2}}', /"a" is given twice/],
    ['flag', '{"set": 1}', /expected true or false/],
    ['map', '{"increment": 1}', /"increment" is 1, not an object with fields/],
    ['map', '{"remove": [1]}', /"remove" contains 1: expected only field names/],
    ['register', `{"set": ${'['.repeat(80)}${']'.repeat(80)}}`, /nested more than 64 levels deep/]
  ]
  for (const [type, body, expected] of wrong) {
    const given = mutationOf(Buffer.from(body), type)
    t.ok(isFault(given) && expected.test(given.detail), `${type} ${body.slice(0, 40)}: ${JSON.stringify(given)}`)
  }
})

t.test('numbers: a put → refused if an integer would lose digits; texts and fractions pass', async t => {
  const put = (text: string) => assignmentOf(Buffer.from(text), 'map')
  fits(t, put('{"id": 1234567890123456789}'), { code: 'bad_request' })
  t.notOk(isFault(put('{"a\\"1234567890123456789": "1234567890123456789", "pi": 3.14159265358979323846, "n": 9007199254740992}')))
})

const seat = { row: 4, guest: { name: 'Ida', meals: [{ day: 1, dish: 'soup' }] } }
const sameSeat = { guest: { meals: [{ dish: 'soup', day: 1 }], name: 'Ida' }, row: 4 }

for (const type of ['set', 'map'] as const) {
  const within = (elements: readonly unknown[]) => (type === 'set' ? elements : { seats: elements })

  t.test(`${type}: an object with its members in another order, at any depth → the same element, shown as given`, async t => {
    const replicas = new Replicas(type)
    replicas.change({ add: within([seat, sameSeat]) }, 0, 1)
    t.equal(JSON.stringify(replicas.read()), JSON.stringify(within([seat])))
    replicas.change({ add: within([sameSeat, [1, 2], [2, 1]]) }, 1, 2)
    t.strictSame(replicas.read(), within([[1, 2], [2, 1], seat]))
    replicas.change({ remove: within([seat, [1, 2]]) }, 2, 0)
    t.strictSame(replicas.read(), within([[2, 1]]))
  })

  t.test(`${type}: a record holds an object in two orders → it is shown once, and one removal takes both`, async t => {
    const replicas = new Replicas(type)
    const apart = [seat, sameSeat].map((each, at) => replicas.attempt({ add: within([each, 'x']) }, at, 2))
    for (const record of apart) replicas.take(0, record)
    t.strictSame(replicas.read(), within(['x', seat]))
    replicas.change({ remove: within([seat]) }, 0, 2)
    t.strictSame(replicas.read(), within(['x']))
  })
}

t.test('map: an array that is set with one object in two orders → both stay in their places, until it is removed', async t => {
  for (const seats of [
    [sameSeat, seat],
    [seat, 0, sameSeat]
  ]) {
    const replicas = new Replicas('map')
    replicas.change({ set: { seats } }, 0, 1)
    t.equal(JSON.stringify(replicas.read()), JSON.stringify({ seats }))
    replicas.change({ remove: { seats: [seat, 0] } }, 1, 2)
    t.strictSame(replicas.read(), { seats: [] })
  }
})

const booking = (element: object, id = 'b7') => ({ add: { seats: [element] }, increment: { booked: 1 }, id })

t.test('ids: a retry has the members in another order → it counts once, also beside the first attempt', async t => {
  const replicas = new Replicas('map')
  const apart = [seat, sameSeat].map((each, at) => replicas.attempt(booking(each), at, 2))
  for (const record of apart) replicas.take(0, record)
  replicas.change(booking({ guest: seat.guest, row: 4 }), 0, 1)
  t.strictSame(replicas.read(), { booked: 1, seats: [seat] })
  t.throws(() => replicas.change(booking({ ...seat, row: 5 }), 0, 1), /already used/)
})

t.test('ids: hosts of an earlier release → they get the fingerprint that they know, and theirs stays valid', async t => {
  const replicas = new Replicas('map')
  replicas.change(booking(seat), 0, 1, { needsShortFingerprint: true })
  const steps = [
    ['increment', 'booked', 1],
    ['add', 'seats', [seat]]
  ]
  t.equal(logOf(replicas.records[0]!.versions)[0]!.fingerprint, hash32(Buffer.from(JSON.stringify(steps)), 0))
  replicas.change(booking(seat), 1, 2)
  replicas.change(booking(sameSeat, 'b8'), 1, 2)
  replicas.change(booking(sameSeat, 'b8'), 2, 0, { needsShortFingerprint: true })
  t.strictSame(replicas.read(), { booked: 2, seats: [seat] })
})
