import t from 'tap'
import { mergedBytes } from '../../../actors/vnode/writes/merged-bytes.ts'
import { type CausalContext, emptyContext, withCounter, withDot } from '../../../model/causal-context.ts'
import { merge, mergeBy, relation, resolveLastWriteWins, type Sibling, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings, holdsAllOf, outlineOf } from '../../../model/versions/siblings-codec.ts'
import { siblings as recordOf, version } from '../../model/records.ts'
import fc from '../../properties.ts'

/** A dot never names two values, so the whole version is derived from it. */
function versionOf([vnode, counter]: readonly [number, number]): Sibling {
  return {
    vnode,
    counter,
    value: Buffer.from(`${vnode}:${counter}`),
    contentType: counter % 3 === 0 ? 'text/html' : '',
    modifiedMs: (vnode * 7 + counter * 5) % 11,
    expiresMs: counter % 4 === 0 ? 99 : 0,
    tombstone: counter % 5 === 0
  }
}

const dot = fc.tuple(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 12 }))
const siblings: fc.Arbitrary<Siblings> = fc
  .tuple(
    fc.uniqueArray(dot, { selector: String, maxLength: 3 }),
    fc.array(dot, { maxLength: 3 }),
    fc.array(dot, { maxLength: 2 })
  )
  .map(([dots, entries, single]) => {
    let context: CausalContext = emptyContext
    for (const [vnode, counter] of entries) context = withCounter(context, vnode, counter)
    for (const [vnode, counter] of [...single, ...dots]) context = withDot(context, vnode, counter)
    return { context, versions: dots.map(versionOf).sort((a, b) => a.vnode - b.vnode || a.counter - b.counter) }
  })
const pair = fc.oneof(
  fc.tuple(siblings, siblings),
  siblings.map((a): [Siblings, Siblings] => [a, a]),
  fc.tuple(siblings, siblings).map(([a, b]): [Siblings, Siblings] => [a, merge(a, b)]),
  fc.tuple(siblings, siblings).map(([a, b]): [Siblings, Siblings] => [merge(a, b), a])
)

t.test('merged bytes: any two records → the encoding of their merge, with the bucket’s resolver applied', async () => {
  fc.assert(
    fc.property(pair, fc.constantFrom('siblings' as const, 'last-write-wins' as const), ([ours, theirs], resolver) => {
      const merged = mergeBy(resolver, ours, theirs)
      const wanted = encodeSiblings(resolver === 'siblings' ? merged : resolveLastWriteWins(merged))
      return Buffer.from(mergedBytes(encodeSiblings(ours), encodeSiblings(theirs), resolver)).equals(wanted)
    }),
    { numRuns: 3_000 }
  )
})

t.test('outlines: any two records → the same answer as from their versions, whether one holds all of the other', async () => {
  fc.assert(
    fc.property(pair, ([a, b]) => {
      const how = relation(a, b)
      return holdsAllOf(outlineOf(encodeSiblings(a)), encodeSiblings(b)) === (how === 'after' || how === 'equal')
    }),
    { numRuns: 3_000 }
  )
})

t.test('outlines: any record with a damaged byte → what decoding it finds, or the same error', async t => {
  const damaged = fc.tuple(siblings, fc.nat(), fc.nat(255)).map(([a, where, flip]) => {
    const bytes = Buffer.from(encodeSiblings(a))
    const at = where % bytes.length
    bytes[at] = bytes[at]! ^ flip
    return bytes
  })
  const resultOf = (work: () => unknown): unknown => {
    try {
      return work()
    } catch (error) {
      return String(error)
    }
  }
  fc.assert(
    fc.property(damaged, bytes => {
      const expected = resultOf(() => {
        const { context, versions } = decodeSiblings(bytes)
        const dots = versions.flatMap(({ vnode, counter }) => [vnode, counter])
        const times = versions.flatMap(({ tombstone, expiresMs }) => (tombstone || expiresMs === 0 ? [] : [expiresMs]))
        const expiresMs = times.length === 0 ? 0 : Math.min(...times)
        return { context, dots, hasTombstone: versions.some(({ tombstone }) => tombstone), expiresMs }
      })
      return JSON.stringify(resultOf(() => outlineOf(bytes))) === JSON.stringify(expected)
    }),
    { numRuns: 3_000 }
  )
  t.pass()
})

t.test(
  'I5: last-write-wins: each replica has dropped the version of the other → the one that lost by its stamp stays',
  async t => {
    const [ahead, between] = [version(3, 1, { modifiedMs: 900 }), version(5, 1, { modifiedMs: 200 })]
    // Its writer had read the first, but its host lacked that, and its clock is behind.
    const behind = recordOf([version(8, 1, { modifiedMs: 100 })], [3, 1, 8, 1])
    const merged = (a: Uint8Array, b: Uint8Array): Uint8Array => mergedBytes(a, b, 'last-write-wins')
    const [a, b, c] = [recordOf([ahead]), recordOf([between]), behind].map(record => encodeSiblings(record)) as [
      Uint8Array,
      Uint8Array,
      Uint8Array
    ]
    const [first, second] = [merged(a, b), merged(c, b)]
    const results = [
      merged(first, second),
      merged(second, first),
      merged(merged(first, second), first),
      merged(merged(first, second), c)
    ]
    t.strictSame(
      results.map(record => decodeSiblings(record).versions.map(({ vnode }) => vnode)),
      [[5], [5], [5], [5]]
    )
  }
)
