import t from 'tap'
import { RangeScan } from '../../actors/vnode/scans/range-scan.ts'
import type { Key } from '../../model/key.ts'
import { rangeBeyond, rangeOfPrefix } from '../../model/key-range.ts'
import type { RecordStore } from '../../storage/record-store.ts'
import { put } from '../contract/store-harness.ts'
import fc from '../properties.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const partitions = [...Array(16).keys()]
const bytes = (minLength: number, maxLength: number) =>
  fc.array(fc.constantFrom('\0', 'a', 'b', '\xff'), { minLength, maxLength }).map(each => `b\0${each.join('')}` as Key)

async function pageOf(scan: RangeScan, store: Pick<RecordStore, 'scan' | 'prefetcher'>) {
  for (let slices = 1; ; slices++) {
    let resume!: () => void
    const resumed = new Promise<void>(resolve => (resume = resolve))
    const page = scan.advance(store, resume)
    if (page !== undefined) return { slices, ...page }
    await resumed
  }
}

void t.test(
  'range scan: uneven partitions in table and memory, any prefix, direction and limits → the pages are the range',
  async t => {
    const harness = new LmdbHarness({ sealAfterMs: 60_000 })
    t.teardown(() => harness.end())
    const keys = [...new Set(fc.sample(bytes(1, 4), 400))]
    const held = new Map<Key, string>()
    const fill = (store: RecordStore, skipped: number) =>
      Promise.all(
        keys.map(async (key, at) => {
          if (at % 3 === skipped) return
          held.set(key, `${at} ${skipped}`)
          await put(store, (at * at) % partitions.length, key, Buffer.from(held.get(key)!))
        })
      )
    const first = await harness.open()
    await fill(first, 0)
    await first.close()
    const store = await harness.open()
    await fill(store, 1)
    const sizes = [fc.integer({ min: 1, max: 80 }), fc.integer({ min: 1, max: 2_000 })] as const
    await t.resolves(
      fc.assert(
        fc.asyncProperty(bytes(0, 2), fc.boolean(), ...sizes, async (prefix, isReverse, pairsMax, bytesMax) => {
          const listed: string[] = []
          for (let range = { ...rangeOfPrefix(prefix), isReverse }; ; ) {
            const { pairs, next } = await pageOf(new RangeScan({ partitions, range, pairsMax, bytesMax }), store)
            if (pairs.length > pairsMax) return false
            listed.push(...pairs.map(({ siblings }) => Buffer.from(siblings).toString()))
            if (next === undefined) break
            range = rangeBeyond(range, next)
          }
          const expected = keys
            .filter(key => key.startsWith(prefix))
            .sort()
            .map(key => held.get(key))
          return listed.join() === (isReverse ? expected.reverse() : expected).join()
        })
      )
    )
  }
)

void t.test('range scan: 4,000 keys → little is read beyond the page, and only a long page takes several slices', async t => {
  const harness = new LmdbHarness({})
  t.teardown(() => harness.end())
  const store = await harness.open()
  await Promise.all(Array.from({ length: 4_000 }, (_, at) => put(store, at % 16, `b\0${1_000 + at}` as Key, Buffer.from('1'))))
  t.capture(store.prefetcher, 'areRangesCold', () => false)
  for (const pairsMax of [20, 1_000]) {
    let read = 0
    const scan: RecordStore['scan'] = (...terms) => {
      const page = store.scan(...terms)
      read += page.pairs.length
      return page
    }
    const terms = { partitions, range: rangeOfPrefix('b\0' as Key), pairsMax, bytesMax: 1e6 }
    const { pairs, slices } = await pageOf(new RangeScan(terms), { scan, prefetcher: store.prefetcher })
    t.same([pairs.length, slices > 1], [pairsMax, pairsMax > 20])
    t.ok(read < 1.25 * pairsMax + 50, `${read} records`)
  }
})
