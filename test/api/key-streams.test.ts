import assert from 'node:assert/strict'
import t from 'tap'
import { KeyStreams, type Pair } from '../../ops/keys/key-streams.ts'
import type { Key } from '../../model/key.ts'
import fc from '../properties.ts'

const partitions = 12
const nothing = new Uint8Array(0)

/** Partitions that answer with up to `pairsMax` pairs after a moment. */
function partitionsOf(keys: readonly (readonly string[])[], pairsMax: number, pause: (partition: number) => Promise<void>) {
  return async (partition: number, after: Key): Promise<{ pairs: Pair[]; next: Key | undefined }> => {
    await pause(partition)
    // Like a real partition, it begins again if there is no such key.
    const rest = keys[partition]!.filter(key => !(key <= after))
    const pairs = rest.slice(0, pairsMax).map(key => ({ key: key as Key, siblings: nothing }))
    return { pairs, next: rest.length > pairsMax ? pairs.at(-1)!.key : undefined }
  }
}

t.test('any keys in any partitions, read ahead at any time → each key once, in order', async () => {
  const key = fc.string({ minLength: 1, maxLength: 3, unit: fc.constantFrom('a', 'b', 'c', 'd') })
  const placed = fc.uniqueArray(key, { maxLength: 60 }).chain(keys =>
    fc.record({
      keys: fc.constant(keys),
      places: fc.array(fc.nat(partitions - 1), { minLength: keys.length, maxLength: keys.length }),
      pairsMax: fc.integer({ min: 1, max: 4 }),
      left: fc.nat(2),
      every: fc.integer({ min: 1, max: 9 }),
      turns: fc.array(fc.nat(30), { minLength: partitions, maxLength: partitions })
    })
  )
  await fc.assert(
    fc.asyncProperty(placed, async ({ keys, places, pairsMax, left, every, turns }) => {
      const stored = Array.from({ length: partitions }, (_, partition) =>
        keys.filter((_, at) => places[at] === partition).toSorted()
      )
      const pause = async (partition: number): Promise<void> => {
        for (let turn = 0; turn < turns[partition]!; turn++) await Promise.resolve()
      }
      const streams = new KeyStreams(partitions, '' as Key, partitionsOf(stored, pairsMax, pause))
      const taken: string[] = []
      for (let { next } = streams; next !== undefined; { next } = streams) {
        if (typeof next === 'string') {
          await streams.read()
          continue
        }
        taken.push(next.key)
        streams.drop()
        if (taken.length % every === 0) void streams.readAhead(left)
        if (taken.length % 2 === 0) await Promise.resolve()
      }
      assert.deepEqual(taken, keys.toSorted())
    })
  )
})

t.test('partitions end while they wait to be read ahead → they are not read again', async t => {
  const stored = Array.from({ length: partitions }, (_, partition) => [`k${partition}`])
  const asked: number[] = []
  const read = partitionsOf(stored, 10, async () => {})
  const streams = new KeyStreams(partitions, '' as Key, (partition, after) => {
    asked.push(partition)
    return read(partition, after)
  })
  await Promise.all([streams.readAhead(0), streams.read()])
  t.same(
    asked.toSorted((a, b) => a - b),
    stored.map((_, partition) => partition)
  )
})
