import t from 'tap'
import { counterSeen, covers, emptyContext, withCounter, withDot, withDots } from '../../model/causal-context.ts'
import { erasureOf, isOnlyErasure, nextExpiryOf } from '../../model/deletes/erasure.ts'
import { unsettledIn } from '../../model/deletes/floor.ts'
import { isFault } from '../../model/fault.ts'
import { applied } from '../../model/mergeable/apply.ts'
import { shownVersions } from '../../model/mergeable/folded.ts'
import { type Mutation, mutationOf } from '../../model/mergeable/mutation.ts'
import { emptySiblings, merge, relation, type Siblings } from '../../model/versions/siblings.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import fc from '../properties.ts'

const nowMs = 1_000
const names = (length: number): string[] => Array.from({ length }, (_, at) => `n${at}`)
const fields = (length: number, value: unknown) => Object.fromEntries(names(length).map(name => [name, value]))
const parsed = (body: object) => mutationOf(Buffer.from(JSON.stringify(body)), 'map') as Mutation
const valueOf = (record: Siblings): unknown => JSON.parse(Buffer.from(shownVersions(record, nowMs)[0]!.value).toString())

/** Work is counted as reads of watched objects. */
let steps = 0
const counted = <T extends object>(object: T): T =>
  new Proxy(object, { get: (target, name) => (steps++, target[name as keyof T]) })

function watched({ context, versions }: Siblings): Siblings {
  return { context: { ...context, cloud: counted([...context.cloud]) }, versions: versions.map(counted) }
}

function changed(record: Siblings, body: object, { uid = 1, hasNoGaps = true } = {}): Siblings {
  const vnode = vnodeIdOf(uid, 1)
  let counter = counterSeen(record.context, vnode)
  const minter = { vnode, next: () => ++counter, hasNoGaps, nowMs, modifiedMs: nowMs, expiresMs: 2 * nowMs }
  const mutation = parsed(body)
  const result = applied(record, { mutation: { ...mutation, steps: mutation.steps.map(counted) }, known: emptySiblings }, minter)
  if (isFault(result)) throw new Error(result.detail)
  return watched(result)
}

const setOf = (size: number, hasNoGaps = true) => changed(emptySiblings, { add: { tags: names(size) } }, { hasNoGaps })
const counters = (size: number, uid = 1) => changed(emptySiblings, { id: 'a:1', increment: fields(size, 2) }, { uid })

const works: Readonly<Record<string, (size: number) => unknown>> = {
  'set fields': size => changed(counters(size), { set: fields(size, ['a', { b: 1 }]) }),
  'increment fields': size => changed(counters(size), { increment: fields(size, 1) }),
  'remove fields': size => changed(counters(size), { remove: names(size) }),
  'merge after an addition': size => merge(setOf(size), changed(setOf(size), { add: { tags: ['x'] } })),
  'compare single dots': size => relation(setOf(size, false), setOf(size, false)),
  'find unsettled writes': size => unsettledIn([setOf(size), setOf(size)]),
  'recognize an erasure': size => isOnlyErasure(setOf(size), setOf(size), 3 * nowMs)
}

for (const [name, work] of Object.entries(works))
  t.test(`large records: ${name}, four times the size → less than six times the work`, async t => {
    const stepsFor = (size: number): number => ((steps = 0), work(size), steps)
    const growth = stepsFor(1_200) / stepsFor(300)
    t.ok(growth < 6, `${growth} times`)
  })

t.test('large records: two hosts apply one mutation of 2,000 counters → each counts once, also after the next', async t => {
  const both = merge(counters(2_000), counters(2_000, 2))
  t.equal(new Set(Object.values(valueOf(both) as object)).size, 1)
  const after = changed(both, { increment: fields(2_000, 1) }, { uid: 2 })
  t.strictSame([...new Set(Object.values(valueOf(after) as object))], [3])
})

t.test('large records: more steps or versions than a call can have arguments → no overflow of the stack', async t => {
  const length = 150_000
  t.equal(parsed({ remove: Array.from({ length }, () => '') }).steps.length, length)
  const first = { ...setOf(1).versions[0]! }
  const versions = Array.from({ length }, (_, at) => ({ ...first, counter: at + 1 }))
  const record = { context: withCounter(emptyContext, first.vnode, length), versions }
  t.equal(nextExpiryOf(record), 2 * nowMs)
  t.equal(erasureOf(record, 3 * nowMs)?.tombstone?.expiresMs, 2 * nowMs)
})

t.test('contexts: dots that are added at once → the same as one by one, and no others are covered', async () => {
  const dot = fc.record({ vnode: fc.integer({ min: 1, max: 3 }), counter: fc.integer({ min: 1, max: 8 }) })
  const start = withDot(withCounter(emptyContext, 2, 3), 1, 5)
  fc.assert(
    fc.property(fc.uniqueArray(dot, { selector: each => JSON.stringify(each) }), dot, (dots, { vnode, counter }) => {
      const all = withDots(
        start,
        dots.toSorted((a, b) => a.vnode - b.vnode || a.counter - b.counter)
      )
      const own = dots.filter(each => each.vnode === vnode).map(each => each.counter)
      return (
        all.cloud.join() === dots.reduce((context, each) => withDot(context, each.vnode, each.counter), start).cloud.join() &&
        covers(all, vnode, counter) === (covers(start, vnode, counter) || own.includes(counter)) &&
        counterSeen(all, vnode) === Math.max(counterSeen(start, vnode), ...own)
      )
    })
  )
})
