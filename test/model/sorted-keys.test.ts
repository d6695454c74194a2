import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import type { Key } from '../../model/key.ts'
import { isInRange, rangeOfPrefix } from '../../model/key-range.ts'
import { SortedKeys } from '../../model/sorted-keys.ts'
import fc from '../properties.ts'

const start = (minLength: number) =>
  fc.array(fc.constantFrom('\0', 'a', '\xff'), { minLength, maxLength: 3 }).map(each => `b\0${each.join('')}` as Key)
const key = fc.tuple(start(1), fc.constantFrom(0, 100, 509)).map(([first, more]) => (first + 'x'.repeat(more)) as Key)

t.test('sorted keys: short and longest keys come and go → each walk is that of a sorted set, and the memory returns', async t => {
  const steps = fc.array(fc.tuple(fc.boolean(), key, start(0), fc.boolean()), { minLength: 300, maxLength: 400 })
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
