import t from 'tap'
import { KeyIndexes, listingsBeforeIndex } from '../../../actors/vnode/shared/key-indexes.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { BucketSummary, Summary } from '../../../model/repair/summary.ts'

/** One partition, whose buckets have as many keys as `build` says. */
function rig({ hasSummary = true, bytesMax = 20_000 } = {}) {
  const summary = new Summary()
  const store = {
    failures: 0,
    slices: 0,
    summary: () => (hasSummary ? summary : undefined),
    keys(_partition: number, after: Key, keysMax: number, end: Key) {
      const bucket = end.slice(0, -1)
      const first = /\d$/.test(after) ? Number(after.slice(-6)) + 1 : 0
      const length = Math.min(keysMax, (summary.buckets.get(bucket)?.records ?? 0) - first)
      const keys = Array.from({ length }, (_, at) => keyOfText(bucket, String(1e6 + first + at)))
      store.slices++
      return { keys, next: keys[keysMax - 1] }
    }
  }
  const indexes = new KeyIndexes(store, bytesMax)
  const drops: string[] = []
  indexes.open((bucket, reason) => drops.push(`${bucket} ${reason}`))
  const listOften = (bucket: string) => {
    for (let left = listingsBeforeIndex; left > 0; left--) indexes.listed(bucket, new Set([0]))
    return indexes.nextSlice(bucket)
  }
  const build = (bucket: string, records: number): void => {
    summary.buckets.set(bucket, Object.assign(new BucketSummary(), { records }))
    for (let unread = listOften(bucket); unread !== undefined; unread = indexes.nextSlice(bucket)) indexes.fill(unread)
  }
  return { store, indexes, drops, listOften, build, serves: (bucket: string) => indexes.keysOf(bucket, [0]) !== undefined }
}

t.test('key indexes: a bucket cannot fit → only a sample is read; without a summary, the budget ends the build', async t => {
  for (const hasSummary of [true, false]) {
    const { store, indexes, drops, build } = rig({ hasSummary, bytesMax: 100_000 })
    build('b', 15_000)
    t.same([drops, store.slices === 1, indexes.bytes], [[hasSummary ? 'b too_large' : 'b over_budget'], hasSummary, 0])
  }
})

t.test('key indexes: the listings end during a build → it rests, keeps its room, and goes on with the next ones', async t => {
  const { store, drops, build, serves } = rig({ bytesMax: 300_000 })
  build('b', 20_000)
  t.same([store.slices, serves('b')], [16, false])
  build('c', 28_000)
  build('b', 20_000)
  t.same([drops, serves('b')], [['c too_large'], true])
})

t.test(
  'key indexes: a bucket stays over the budget for a day → four samples, and a small one keeps its index while listed',
  async t => {
    const { indexes, drops, build, serves } = rig()
    for (let period = 0; period < 288; period++) {
      build('small', 10)
      build('large', 3_000)
      indexes.endPeriod()
    }
    t.same(drops, Array(4).fill('large too_large'))
    t.same([serves('small'), serves('large')], [true, false])
    indexes.endPeriod()
    t.equal(indexes.bytes, 0)
  }
)

t.test('key indexes: an unread slice, a foreign partition or a refused write → the index does not answer', async t => {
  const { store, indexes, drops, listOften, serves } = rig()
  const outdated = listOften('b')!
  store.failures++
  t.same([serves('b'), drops], [false, ['b refused_write']])
  for (let period = 0; period < 4; period++) indexes.endPeriod()
  const unread = listOften('b')!
  indexes.fill(outdated)
  t.notOk(serves('b'))
  indexes.fill(unread)
  t.ok(serves('b'))
  t.equal(indexes.keysOf('b', [0, 1]), undefined)
})
