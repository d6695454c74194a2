import { randomFillSync } from 'node:crypto'
import t from 'tap'
import { encodeWords } from '../../model/repair/tree-codec.ts'
import { emptyContext, withCounter, withDot } from '../../model/causal-context.ts'
import { hintKeyOf } from '../../model/repair/hint.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { merge, type Sibling, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings, haveEqualHeaders } from '../../model/versions/siblings-codec.ts'
import { deflated, plainVersions } from '../../model/versions/value-coding.ts'
import { frameRecord, recordHeaderBytes, unframeRecord } from '../../storage/records/record.ts'
import { smallerRecord } from '../../storage/table/table-compression.ts'
import fc from '../properties.ts'

const partition = 7
const key = keyOfText('b', 'k')
const json = Buffer.from(
  JSON.stringify(Array.from({ length: 60 }, (_, id) => ({ id, name: `name-${id}`, isOpen: id % 2 === 0 })))
)

const value = fc.oneof(
  fc.uint8Array({ maxLength: 700 }),
  fc.nat({ max: json.length }).map(end => json.subarray(0, end)),
  fc.constant(randomFillSync(new Uint8Array(2_000)))
)
const version = fc.record({
  vnode: fc.integer({ min: 1, max: 3 }),
  counter: fc.integer({ min: 1, max: 9 }),
  value,
  contentType: fc.constantFrom('', 'application/json', 'text/html'),
  modifiedMs: fc.nat(),
  expiresMs: fc.nat(),
  tombstone: fc.constant(false)
})
/** Some versions are already deflated, as a bucket may ask for. */
const siblings: fc.Arbitrary<Siblings> = fc
  .tuple(fc.uniqueArray(version, { selector: each => `${each.vnode}:${each.counter}`, minLength: 1, maxLength: 5 }), fc.nat())
  .map(([versions, which]) => {
    let context = emptyContext
    for (const each of versions) context = withDot(context, each.vnode, each.counter)
    const stored = versions.map((each, at) => (((which >> at) & 3) === 3 ? { ...each, ...deflated(each) } : each))
    return { context, versions: stored.sort((a, b) => a.vnode - b.vnode || a.counter - b.counter) }
  })

function packed(payload: Uint8Array, at: Key = key): Buffer {
  const record = Buffer.alloc(recordHeaderBytes + payload.length)
  frameRecord(record, 0, partition, at, payload)
  return record
}

function singleVersion(bytes: Uint8Array): Uint8Array {
  const sibling = { vnode: 1, counter: 1, value: bytes, contentType: '', modifiedMs: 1, expiresMs: 0, tombstone: false }
  return encodeSiblings({ context: withCounter(emptyContext, 1, 1), versions: [sibling] })
}

const text = (versions: readonly Sibling[]): string =>
  JSON.stringify(plainVersions(versions).map(each => ({ ...each, value: Buffer.from(each.value).toString('hex') })))

t.test('smaller record: any siblings → fewer bytes, the same digest, and the same versions once inflated', async t => {
  let smaller = 0
  fc.assert(
    fc.property(siblings, given => {
      const payload = encodeSiblings(given)
      const record = packed(payload)
      const before = Buffer.from(record)
      const stored = smallerRecord(record, partition, key)
      if (!record.equals(before)) return false
      if (stored === undefined) return true
      smaller++
      const bytes = unframeRecord(stored, stored.length, partition, key)
      return (
        stored.length < record.length &&
        digestOf(bytes) === digestOf(payload) &&
        haveEqualHeaders(bytes, payload) &&
        text(decodeSiblings(bytes).versions) === text(given.versions) &&
        smallerRecord(stored, partition, key) === undefined
      )
    }),
    { numRuns: 500 }
  )
  t.ok(smaller > 50, `${smaller} records became smaller`)
})

t.test('smaller record: replicas hold the same versions in different forms → they merge to the same versions', async t => {
  let mixed = 0
  fc.assert(
    fc.property(siblings, siblings, (one, other) => {
      // A dot identifies one value, so versions that both have must be equal.
      const known = new Map(one.versions.map(each => [`${each.vnode}:${each.counter}`, each]))
      const versions = other.versions.map(each => known.get(`${each.vnode}:${each.counter}`) ?? each)
      const [a, b] = [encodeSiblings(one), encodeSiblings({ context: other.context, versions })]
      const stored = smallerRecord(packed(a), partition, key)
      if (stored === undefined) return true
      mixed++
      const small = decodeSiblings(unframeRecord(stored, stored.length, partition, key))
      const plain = merge(decodeSiblings(a), decodeSiblings(b))
      const merged = [merge(small, decodeSiblings(b)), merge(decodeSiblings(b), small)]
      const digest = digestOf(encodeSiblings(plain))
      return merged.every(each => text(each.versions) === text(plain.versions) && digestOf(encodeSiblings(each)) === digest)
    }),
    { numRuns: 500 }
  )
  t.ok(mixed > 50, `${mixed} merges of different forms`)
})

t.test('smaller record: not siblings, a system record, damaged, or hardly compressible → left as it is', async t => {
  const good = singleVersion(json)
  t.ok(smallerRecord(packed(good), partition, key), 'the intact record can be made smaller')
  const hint = hintKeyOf(9, key)
  t.equal(smallerRecord(packed(good, hint), partition, hint), undefined, 'a hint')
  t.equal(smallerRecord(packed(json), partition, key), undefined, 'not siblings')
  t.equal(smallerRecord(packed(encodeWords([1, 2, 3])), partition, key), undefined, 'other encoded data')
  t.equal(smallerRecord(packed(singleVersion(randomFillSync(new Uint8Array(4_000)))), partition, key), undefined, 'random bytes')
  t.equal(smallerRecord(packed(singleVersion(json.subarray(0, 300))), partition, key), undefined, 'a small value')
  t.equal(smallerRecord(packed(good), partition, keyOfText('b', 'other')), undefined, 'the place of another key')
  const record = packed(good)
  for (let at = 0; at < record.length; at++) {
    const damaged = Buffer.from(record)
    damaged[at]! ^= 1 << (at % 8)
    if (smallerRecord(damaged, partition, key) !== undefined) t.fail(`bit ${at % 8} of byte ${at} was flipped`)
  }
  for (const end of [0, 3, recordHeaderBytes, record.length - 1])
    t.equal(smallerRecord(record.subarray(0, end), partition, key), undefined, `cut off at ${end}`)
})
