import t from 'tap'
import {
  contextOfWrite,
  counterSeen,
  covers,
  decodeContext,
  descends,
  emptyContext,
  encodeContext,
  entriesOf,
  equal,
  isEmpty,
  join,
  withCounter,
  withDot,
  type CausalContext
} from '../../model/causal-context.ts'
import { isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'

const vnode = fc.oneof(
  { weight: 4, arbitrary: fc.integer({ min: 1, max: 4 }) },
  {
    weight: 1,
    arbitrary: fc
      .tuple(fc.integer({ min: 0, max: 0xffff_ffff }), fc.integer({ min: 0, max: 0xf_ffff }))
      .map(([u, e]) => vnodeIdOf(u, e))
  }
)
const counter = fc.oneof(
  { weight: 4, arbitrary: fc.integer({ min: 1, max: 6 }) },
  { weight: 1, arbitrary: fc.integer({ min: 1, max: 2 ** 53 - 1 }) }
)
const dots = fc.array(fc.tuple(vnode, counter), { maxLength: 6 })
const context: fc.Arbitrary<CausalContext> = fc.tuple(dots, dots).map(([entries, singles]) => {
  let built = emptyContext
  for (const [id, count] of entries) built = withCounter(built, id, count)
  for (const [id, count] of singles) built = withDot(built, id, count)
  return built
})

function isCanonical({ vector, cloud }: CausalContext): boolean {
  for (let at = 2; at < vector.length; at += 2) if (vector[at - 2]! >= vector[at]!) return false
  for (let at = 0; at < cloud.length; at += 2) {
    if (covers({ vector, cloud: [] }, cloud[at]!, cloud[at + 1]!)) return false
    if (at > 0 && (cloud[at - 2]! - cloud[at]! || cloud[at - 1]! - cloud[at + 1]!) >= 0) return false
  }
  return true
}

t.test('join: any contexts → commutative, associative, idempotent, canonical, covers exactly what either covers', async () => {
  fc.assert(
    fc.property(context, context, context, vnode, counter, (a, b, c, id, count) => {
      const ab = join(a, b)
      return (
        isCanonical(ab) &&
        equal(ab, join(b, a)) &&
        equal(join(ab, c), join(a, join(b, c))) &&
        join(a, a) === a &&
        descends(ab, a) &&
        descends(ab, b) &&
        covers(ab, id, count) === (covers(a, id, count) || covers(b, id, count))
      )
    }),
    { numRuns: 3000 }
  )
})

t.test('join: one context descends from the other → that object itself is returned', async () => {
  fc.assert(
    fc.property(context, context, (a, b) => {
      const ab = join(a, b)
      return join(a, ab) === ab && join(ab, b) === ab
    }),
    { numRuns: 2000 }
  )
})

t.test('descends: any contexts → a partial order, in which equal contexts have equal bytes', async () => {
  fc.assert(
    fc.property(context, context, context, (a, b, c) => {
      const both = descends(a, b) && descends(b, a)
      return (
        both === equal(a, b) &&
        equal(a, b) === (encodeContext(a) === encodeContext(b)) &&
        (!descends(a, b) || !descends(b, c) || descends(a, c))
      )
    }),
    { numRuns: 2000 }
  )
})

t.test('cloud: a single dot → covers only itself, and is absorbed only by an entry at least as high', async t => {
  const base = withCounter(emptyContext, 7, 3)
  const beyond = withDot(base, 7, 4)
  t.same(beyond, { vector: [7, 3], cloud: [7, 4] }, 'the entry before it does not absorb it')
  t.notOk(covers(beyond, 7, 5))
  t.same(withCounter(beyond, 7, 9), { vector: [7, 9], cloud: [] })
  t.equal(withDot(base, 7, 2), base, 'already covered')
  t.equal(counterSeen(beyond, 7), 4)
  t.equal(counterSeen(beyond, 8), 0)
})

t.test('contextOfWrite: many writes → what the writer has seen and its own dot, within the limit of entries', async t => {
  let known = withCounter(emptyContext, 1, 5)
  for (let count = 1; count <= 3 * limits.contextEntriesMax; count++) {
    known = contextOfWrite(known, { vnode: 2, counter: 2 * count })
    if (entriesOf(known) > limits.contextEntriesMax) t.fail(`${entriesOf(known)} entries`)
    if (!covers(known, 2, 2 * count) || covers(known, 2, 2 * count - 1)) t.fail(`wrong after ${count} writes`)
  }
  t.ok(covers(known, 1, 5))
  t.notOk(isFault(decodeContext(encodeContext(known))))
  let mixed = emptyContext
  for (let count = 1; count <= limits.contextEntriesMax; count++) mixed = withDot(mixed, count, 1)
  mixed = contextOfWrite(mixed, { vnode: 9, counter: 3 })
  t.equal(entriesOf(mixed), limits.contextEntriesMax)
  t.ok(covers(mixed, 9, 3))
})

t.test('token: any context → decodes to the same context', async () => {
  fc.assert(
    fc.property(context, a => {
      const b = decodeContext(encodeContext(a))
      return !isFault(b) && equal(a, b)
    }),
    { numRuns: 3000 }
  )
})

t.test('token: one character changed, dropped or inserted, or the end cut off → bad_request that says what to do', async () => {
  const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
  fc.assert(
    fc.property(context, fc.nat(), fc.nat(63), fc.constantFrom('change', 'drop', 'insert', 'cut'), (a, where, letter, how) => {
      const token = encodeContext(a)
      const at = where % token.length
      const put = how === 'change' || how === 'insert' ? alphabet[letter]! : ''
      const rest = how === 'cut' ? '' : token.slice(how === 'insert' ? at : at + 1)
      const altered = token.slice(0, at) + put + rest
      if (altered === token) return true
      const result = decodeContext(altered)
      return (
        isFault(result) &&
        result.code === 'bad_request' &&
        result.detail.startsWith('context ') &&
        /read|write/.test(result.detail)
      )
    }),
    { numRuns: 5000 }
  )
})

t.test('token: arbitrary text → a fault, never a context or an exception', async () => {
  fc.assert(
    fc.property(
      fc.oneof(
        fc.string(),
        fc.base64String(),
        fc.uint8Array({ maxLength: 60 }).map(b => Buffer.from(b).toString('base64url'))
      ),
      text => isFault(decodeContext(text))
    ),
    { numRuns: 3000 }
  )
})

t.test('token: empty, too long, or too many entries → bad_request with the limit', async t => {
  fits(t, decodeContext(''), { code: 'bad_request', detail: /context is empty/ })
  fits(t, decodeContext('A'.repeat(1_000_000)), { code: 'bad_request', detail: /1000000 characters, over the limit of/ })
  let many = emptyContext
  for (let count = 1; count <= limits.contextEntriesMax; count++)
    many = withDot(many, vnodeIdOf(4_000_000_000, 1_000_000 - count), 2 ** 53 - count)
  t.notOk(isFault(decodeContext(encodeContext(many))), 'as many entries as allowed')
  many = withDot(many, 5, 5)
  fits(t, decodeContext(encodeContext(many)), {
    code: 'bad_request',
    limit: limits.contextEntriesMax,
    size: limits.contextEntriesMax + 1
  })
})

t.test('isEmpty: a context with only an entry, or only a single dot → not taken for that of a blind write', async t => {
  t.strictSame([emptyContext, withCounter(emptyContext, 3, 1), withDot(emptyContext, 3, 1)].map(isEmpty), [true, false, false])
})

t.test(
  "contextOfWrite: a context that is full of other vnodes' dots → the oldest one makes room for the write's own",
  async t => {
    const cloud = Array.from({ length: limits.contextEntriesMax }, (_, at) => [5, at + 1]).flat()
    t.strictSame(contextOfWrite({ vector: [], cloud }, { vnode: 3, counter: 1 }).cloud, [3, 1, ...cloud.slice(2)])
  }
)
