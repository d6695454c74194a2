import t from 'tap'
import { contextOfWrite, descends, emptyContext, withCounter, withDot, type CausalContext } from '../../model/causal-context.ts'
import {
  contextAfterWrite,
  contextForClient,
  DotReused,
  emptySiblings,
  hasVersion,
  isDeleted,
  live,
  merge,
  newest,
  newestFirst,
  relation,
  renewed,
  resolveLastWriteWins,
  write,
  type Sibling,
  type Siblings
} from '../../model/versions/siblings.ts'
import fc from '../properties.ts'
import { fits, throwsWith } from '../patterns.ts'

const sibling = (vnode: number, counter: number, more: Partial<Sibling> = {}): Sibling => ({
  vnode,
  counter,
  value: new Uint8Array([vnode, counter]),
  contentType: 'application/octet-stream',
  modifiedMs: counter,
  expiresMs: 0,
  tombstone: false,
  ...more
})
const dotsOf = (siblings: Siblings) => siblings.versions.map(({ vnode, counter }) => `${vnode}:${counter}`)

t.test('write: with the context of a read → replaces exactly the versions that were read', async t => {
  let local = write(emptySiblings, emptyContext, sibling(1, 1))
  const read = local.context
  local = write(local, emptyContext, sibling(1, 2))
  t.same(dotsOf(local), ['1:1', '1:2'], 'a blind write removes nothing')
  local = write(local, read, sibling(1, 3))
  t.same(dotsOf(local), ['1:2', '1:3'], 'a write after the read stays')
  t.same(local.context, { vector: [1, 3], cloud: [] })
})

t.test('write: blind writes through three replicas → all survive any merge', async () => {
  fc.assert(
    fc.property(fc.array(fc.nat(2), { minLength: 1, maxLength: 20 }), at => {
      const replicas: Siblings[] = [emptySiblings, emptySiblings, emptySiblings]
      at.forEach((replica, count) => {
        replicas[replica] = write(replicas[replica]!, emptyContext, sibling(replica + 1, count + 1))
      })
      return replicas.reduce(merge).versions.length === at.length
    })
  )
})

t.test('write: each after a read, through any replicas with any replication → one version remains', async () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(3), fc.nat(3), fc.nat(3)), { minLength: 1, maxLength: 40 }), steps => {
      const replicas: Siblings[] = [emptySiblings, emptySiblings, emptySiblings, emptySiblings]
      let context: CausalContext = emptyContext
      steps.forEach(([writeAt, from, to], count) => {
        const next = sibling(writeAt + 1, count + 1)
        replicas[writeAt] = write(replicas[writeAt]!, context, next)
        if (replicas[writeAt].versions.length !== 1) throw new Error(`${dotsOf(replicas[writeAt])}`)
        context = count % 2 === 0 ? contextAfterWrite(replicas[writeAt], context, next) : replicas[writeAt].context
        replicas[to] = merge(replicas[to]!, replicas[from]!)
        if (replicas[to].versions.length > 1) throw new Error(`${dotsOf(replicas[to])}`)
      })
      return replicas.reduce(merge).versions.length === 1
    }),
    { numRuns: 1000 }
  )
})

t.test('I7: two interleaved writers, each with the context of its last reply → never more than two siblings', async t => {
  for (const reply of [contextAfterWrite, (_: Siblings, context: CausalContext, dot: Sibling) => contextOfWrite(context, dot)]) {
    let local = emptySiblings
    const contexts = [emptyContext, emptyContext]
    for (let count = 1; count <= 500; count++) {
      const writer = count % 2
      const next = sibling(1, count)
      local = write(local, contexts[writer]!, next)
      contexts[writer] = reply(local, contexts[writer]!, next)
      if (local.versions.length > 2) t.fail(`${local.versions.length} siblings after ${count} writes`)
    }
    t.same(dotsOf(local), ['1:499', '1:500'])
    t.same(local.context, { vector: [1, 500], cloud: [] }, 'the replica needs one entry')
  }
})

t.test('contextAfterWrite: 300 writes without reads, through alternating replicas → one entry per replica', async t => {
  const replicas: Siblings[] = [emptySiblings, emptySiblings, emptySiblings]
  let context: CausalContext = emptyContext
  for (let count = 1; count <= 300; count++) {
    const at = count % 3
    const next = sibling(at + 1, count)
    replicas[at] = write(replicas[at]!, context, next)
    context = contextAfterWrite(replicas[at], context, next)
  }
  t.equal(context.vector.length, 6)
  t.same(context.cloud, [])
  t.same(dotsOf(replicas.reduce(merge)), ['1:300'])
})

t.test('I6 write: a dot that the replica or the client has already seen → DotReused', async t => {
  const local = write(emptySiblings, emptyContext, sibling(1, 5))
  t.throws(() => write(local, emptyContext, sibling(1, 5)), DotReused)
  t.throws(() => write(local, emptyContext, sibling(1, 4)), DotReused)
  throwsWith(t, () => write(local, withDot(emptyContext, 1, 6), sibling(1, 6)), {
    name: 'DotReused',
    message: /version 1:6 was already used/
  })
})

t.test('merge: a stale replica with a replaced value → the value does not return', async t => {
  const first = write(emptySiblings, emptyContext, sibling(1, 1))
  const second = write(first, first.context, sibling(2, 1))
  t.equal(merge(first, second), second)
  t.equal(merge(second, first), second)
  t.equal(relation(first, second), 'before')
  t.equal(relation(second, first), 'after')
  t.equal(relation(second, { ...second }), 'equal')
  t.equal(relation(second, write(first, first.context, sibling(3, 1))), 'concurrent')
})

t.test('I12 merge: a delete and a concurrent write → both stay; the deleted value does not return', async t => {
  const first = write(emptySiblings, emptyContext, sibling(1, 1))
  const deleted = write(first, first.context, sibling(1, 2, { tombstone: true }))
  t.ok(isDeleted(deleted))
  t.same(live(deleted), [])
  t.same(dotsOf(merge(first, deleted)), ['1:2'])
  const concurrent = merge(deleted, write(first, first.context, sibling(2, 1)))
  t.same(dotsOf(concurrent), ['1:2', '2:1'])
  t.notOk(isDeleted(concurrent))
  t.same(
    live(concurrent).map(({ vnode }) => vnode),
    [2]
  )
})

t.test('live, isDeleted: an expired version → left out if a time is given', async t => {
  const local = write(write(emptySiblings, emptyContext, sibling(1, 1, { expiresMs: 100 })), emptyContext, sibling(1, 2))
  t.equal(live(local), local.versions)
  t.equal(live(local, 99).length, 2)
  t.equal(live(local, 100).length, 1)
  const alone = write(emptySiblings, emptyContext, sibling(1, 1, { expiresMs: 100 }))
  t.notOk(isDeleted(alone))
  t.ok(isDeleted(alone, 100))
  t.notOk(isDeleted(emptySiblings), 'a key that was never written is not deleted')
})

t.test('newest: several versions → the latest by time, then vnode, then counter', async t => {
  const of = (...versions: Sibling[]): Siblings => ({ context: emptyContext, versions })
  t.equal(newest(emptySiblings), undefined)
  fits(t, newest(of(sibling(1, 1, { modifiedMs: 9 }), sibling(2, 1, { modifiedMs: 8 }))), { vnode: 1 })
  fits(t, newest(of(sibling(1, 1, { modifiedMs: 9 }), sibling(2, 1, { modifiedMs: 9 }), sibling(2, 2, { modifiedMs: 9 }))), {
    vnode: 2,
    counter: 2
  })
})

t.test('resolveLastWriteWins: replicas resolve before or after merging, in any order → the newest version remains', async () => {
  const writes = fc.array(fc.tuple(fc.nat(2), fc.nat(5), fc.boolean(), fc.nat(2), fc.nat(2)), { minLength: 1, maxLength: 15 })
  fc.assert(
    fc.property(writes, steps => {
      const replicas: Siblings[] = [emptySiblings, emptySiblings, emptySiblings]
      const all: Sibling[] = []
      steps.forEach(([at, modifiedMs, resolves, from, to], count) => {
        const next = sibling(at + 1, count + 1, { modifiedMs })
        all.push(next)
        replicas[at] = write(replicas[at]!, emptyContext, next)
        if (resolves) replicas[at] = resolveLastWriteWins(replicas[at])
        replicas[to] = merge(replicas[to]!, replicas[from]!)
      })
      const best = all.reduce((a, b) => ((a.modifiedMs - b.modifiedMs || a.vnode - b.vnode || a.counter - b.counter) > 0 ? a : b))
      const end = resolveLastWriteWins(replicas.reduce(merge))
      return (
        end.versions.length === 1 &&
        end.versions[0] === best &&
        descends(end.context, withCounter(emptyContext, best.vnode, best.counter))
      )
    }),
    { numRuns: 2000 }
  )
})

t.test('renewed: any writes, touches and merges at three replicas → equal contexts mean equal records, in any order', async t => {
  const step = fc.tuple(fc.constantFrom('set', 'put', 'touch', 'merge'), fc.nat(2), fc.nat(2))
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30, size: 'max' }), steps => {
      const replicas = [emptySiblings, emptySiblings, emptySiblings]
      const states: Siblings[] = []
      for (const [index, [kind, at, other]] of steps.entries()) {
        const own = replicas[at]!
        const version = sibling(at + 1, index + 1, { expiresMs: other * 100 })
        if (kind === 'merge') replicas[at] = merge(own, replicas[other]!)
        else if (kind === 'touch') replicas[at] = renewed(own, version, 'siblings', 0) ?? own
        else replicas[at] = write(own, kind === 'set' ? own.context : emptyContext, version)
        states.push(replicas[at])
      }
      const [a, b, c] = replicas as [Siblings, Siblings, Siblings]
      states.push(merge(merge(a, b), c), merge(a, merge(c, b)), merge(merge(c, a), b), states.reduce(merge, emptySiblings))
      const byContext = new Map(states.map(state => [JSON.stringify(state.context), JSON.stringify(state.versions)]))
      return states.every(state => byContext.get(JSON.stringify(state.context)) === JSON.stringify(state.versions))
    })
  )
  t.pass()
})

t.test('write: at a vnode that may have lost its earlier writes → those survive on other replicas', async t => {
  const remote = write(emptySiblings, emptyContext, sibling(1, 1))
  t.strictSame(dotsOf(merge(remote, write(emptySiblings, emptyContext, sibling(1, 2), false))), ['1:1', '1:2'])
})

t.test('contextForClient: a context of 300 entries → cut to the current versions, and covers nothing unseen', async t => {
  const vector = Array.from({ length: 300 }, (_, at) => [at < 3 ? at + 1 : 1_000 + at, 5]).flat()
  const record = { context: { vector, cloud: [3, 9] }, versions: [sibling(1, 4), sibling(2, 5), sibling(3, 9)] }
  t.strictSame(contextForClient(record), { vector: [1, 5, 2, 5], cloud: [3, 9] })
})

t.test('hasVersion: a dot → found only if both vnode and counter are those of one version', async t => {
  const record = { context: emptyContext, versions: [sibling(1, 1), sibling(2, 2)] }
  t.ok(hasVersion(record, sibling(2, 2)))
  t.notOk(hasVersion(record, sibling(1, 2)))
})

t.test('newestFirst: several versions → by time, then vnode, then counter', async t => {
  const shown = [sibling(1, 9), sibling(3, 2, { modifiedMs: 5 }), sibling(3, 1, { modifiedMs: 5 }), sibling(2, 5)]
  t.strictSame(shown.toReversed().sort(newestFirst), shown)
  t.strictSame(shown.toSorted(newestFirst), shown)
})

t.test('resolveLastWriteWins: older tombstones → only one with a log of mutations stays', async t => {
  const versions = [sibling(1, 1, { tombstone: true }), sibling(2, 2, { tombstone: true, value: Buffer.alloc(0) }), sibling(3, 3)]
  t.strictSame(dotsOf(resolveLastWriteWins({ context: emptyContext, versions })), ['1:1', '3:3'])
})

t.test('merge: equal contexts, but one replica has dropped a version → it does not return, in either order', async t => {
  for (const kept of [sibling(1, 2), sibling(2, 1)]) {
    const both = write(write(emptySiblings, emptyContext, sibling(1, 1)), emptyContext, kept)
    const one = { context: both.context, versions: [kept] }
    t.equal(merge(both, one), one)
    t.equal(merge(one, both), one)
  }
})
