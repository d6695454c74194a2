import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import type { Key } from '../../model/key.ts'
import { isInRange, rangeOfPrefix } from '../../model/key-range.ts'
import { SortedKeys } from '../../model/sorted-keys.ts'
import fc from '../properties.ts'

const start = (minLength: number) =>
  fc.array(fc.constantFrom('\0', 'a', '\xff'), { minLength, maxLength: 3 }).map(each => `b\0${each.join('')}` as Key)
const key = fc
  .tuple(start(1), fc.constantFrom(0, 1, 61, 100, 508), fc.constantFrom('', 'a', 'z'))
  .map(([first, more, last]) => (first + 'x'.repeat(more) + last) as Key)

t.test('sorted keys: short and longest keys come and go → each walk is that of a sorted set, and the memory returns', async t => {
  const steps = fc.array(fc.tuple(fc.boolean(), key, fc.oneof(start(0), key), fc.boolean()), { minLength: 300, maxLength: 400 })
  const partitionOf = (key: Key): number => 65_535 - key.length
  const property = fc.property(steps, steps => {
    const keys = new SortedKeys('b')
    const model = new Set<Key>()
    for (const [isAdded, key, prefix, isReverse] of steps) {
      keys[isAdded ? 'add' : 'delete'](partitionOf(key), key)
      model[isAdded ? 'add' : 'delete'](key)
      const range = { ...rangeOfPrefix(prefix), isReverse }
      const walked: unknown[] = []
      keys.walk(range, (...entry) => walked.push(entry) > 0)
      const expected = [...model].filter(each => isInRange(range, each)).sort()
      deepStrictEqual(
        isReverse ? walked.reverse() : walked,
        expected.map(each => [partitionOf(each), each])
      )
    }
    for (const key of model) keys.delete(partitionOf(key), key)
    return keys.bytes === new SortedKeys('b').bytes
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: 20 }))
})

t.test('sorted keys: of 20,000 ascending keys, one in a hundred stays → their memory follows what is left', async t => {
  const keys = new SortedKeys('b')
  for (let at = 10_000; at < 30_000; at++) {
    keys.add(0, `b\0due.${at}` as Key)
    if (at % 100 !== 0) keys.delete(0, `b\0due.${at - 500}` as Key)
  }
  t.ok(keys.bytes < 700 * 50, `${keys.bytes} bytes`)
})

t.test(
  'sorted keys: 20,000 similar keys of 20 bytes, in any order → under 12 bytes each, as a tenth of them foretells',
  async t => {
    const [all, sample] = [new SortedKeys('b'), new SortedKeys('b')]
    for (let at = 0; at < 20_000; at++) {
      const number = (at * 7_919) % 20_000
      for (const keys of number < 2_000 ? [all, sample] : [all]) keys.add(at % 256, `b\0invoice.2026.${1e6 + number}` as Key)
    }
    t.ok(all.bytes < 20_000 * 12, `${all.bytes} bytes`)
    t.ok(Math.abs(sample.bytesFor(20_000) / all.bytes - 1) < 0.4)
  }
)
