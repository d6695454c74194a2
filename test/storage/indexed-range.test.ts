import t from 'tap'
import { firstKeys, readKeys } from '../../actors/vnode/scans/indexed-range.ts'
import { KeyIndexes } from '../../actors/vnode/shared/key-indexes.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { rangeOfPrefix } from '../../model/key-range.ts'
import type { SortedKeys } from '../../model/sorted-keys.ts'
import { drop, put } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const record = Buffer.from('1')
const keyAt = (at: number): Key => keyOfText('b', String(100_000 + at))
const below = (length: number): number[] => [...Array(length).keys()]

t.test('keys: the memory table adds, replaces and erases keys of the table → pages of any size have those of a scan', async t => {
  const harness = new LmdbHarness({ sealAfterMs: 60_000 })
  t.teardown(() => harness.end())
  const first = await harness.open()
  const stored = [keyOfText('a', 'k'), ...below(30).map(at => keyAt(2 * at)), keyOfText('c', 'k')]
  await Promise.all(stored.map(key => put(first, 0, key, record)))
  await first.close()
  const store = await harness.open()
  await Promise.all(below(30).map(at => put(store, 0, keyAt(3 * at), record)))
  await Promise.all(below(15).map(at => drop(store, 0, keyAt(20 + at))))
  const { after, end } = rangeOfPrefix('b\0' as Key)
  const scanned = store.scan(0, after, 100, end).pairs.map(({ key }) => key)
  for (const keysMax of [1, 2, 7, 30, 100]) {
    const pages = [store.keys(0, after, keysMax, end)]
    for (const { next } of pages) if (next !== undefined) pages.push(store.keys(0, next, keysMax, end))
    t.strictSame(
      pages.flatMap(({ keys }) => keys),
      scanned
    )
    t.ok(pages.every(({ keys }) => keys.length <= keysMax))
  }
})

for (const size of [200, 8_000])
  t.test(`indexed range: ten entries by prefix among ${size} keys → ten keys and ten records are read`, async t => {
    const harness = new LmdbHarness({})
    t.teardown(() => harness.end())
    const store = await harness.open()
    const partitions = below(16)
    await Promise.all(below(size).map(at => put(store, at % 16, keyAt(at), record)))
    const indexes = new KeyIndexes(store)
    for (let listings = 0; listings < 100; listings++) {
      indexes.listed('b', new Set(partitions))
      const unread = indexes.nextSlice('b')
      if (unread !== undefined) indexes.fill(unread)
    }
    let visited = 0
    const walk: SortedKeys['walk'] = (range, visit) =>
      indexes.keysOf('b', partitions)!.walk(range, (...entry) => ++visited > 0 && visit(...entry))
    const terms = { partitions, range: rangeOfPrefix(keyAt(size - 50).slice(0, -1) as Key), pairsMax: 100, bytesMax: 1e6 }
    const { pairs, next } = readKeys(store, firstKeys({ walk }, terms, false)!, terms)!
    t.same([pairs.length, next, visited, store.figures().reads], [10, undefined, 10, 10])
  })
