import t from 'tap'
import { KeyIndexes, listingsBeforeIndex } from '../../../actors/vnode/shared/key-indexes.ts'
import { keyOfText } from '../../../model/key.ts'

function rig() {
  const store = { failures: 0 }
  const indexes = new KeyIndexes(store, 20_000)
  const drops: string[] = []
  indexes.open((bucket, reason) => drops.push(`${bucket} ${reason}`))
  const listOften = (bucket: string) =>
    Array.from({ length: listingsBeforeIndex }, () => indexes.listed(bucket, new Set([0]))).find(unread => unread !== undefined)
  const build = (bucket: string, length: number): void => {
    const unread = listOften(bucket)
    if (unread === undefined) return
    const pairs = Array.from({ length }, (_, at) => ({ key: keyOfText(bucket, `key${at}`), record: new Uint8Array(1) }))
    indexes.fill(unread, { pairs, corrupt: [], next: undefined })
  }
  return { store, indexes, drops, listOften, build, serves: (bucket: string) => indexes.keysOf(bucket, [0]) !== undefined }
}

t.test(
  'key indexes: a bucket stays over the budget for a day → four builds, and a small one keeps its index while listed',
  async t => {
    const { indexes, drops, build, serves } = rig()
    for (let period = 0; period < 288; period++) {
      build('small', 10)
      build('large', 3_000)
      indexes.endPeriod()
    }
    t.same(drops, Array(4).fill('large over_budget'))
    t.same([serves('small'), serves('large')], [true, false])
    indexes.endPeriod()
    t.equal(indexes.bytes, 0)
  }
)

t.test('key indexes: an unread slice, a foreign partition or a refused write → the index does not answer', async t => {
  const { store, indexes, drops, listOften, serves } = rig()
  const empty = { pairs: [], corrupt: [], next: undefined }
  const outdated = listOften('b')!
  store.failures++
  t.same([serves('b'), drops], [false, ['b refused_write']])
  for (let period = 0; period < 4; period++) indexes.endPeriod()
  const unread = listOften('b')!
  indexes.fill(outdated, empty)
  t.notOk(serves('b'))
  indexes.fill(unread, empty)
  t.ok(serves('b'))
  t.equal(indexes.keysOf('b', [0, 1]), undefined)
})
