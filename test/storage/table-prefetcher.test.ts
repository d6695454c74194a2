// test: own process
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { type Key, keyOfText } from '../../model/key.ts'
import { until } from '../../bench/targets/waiting.ts'
import { DiskBudget } from '../../storage/table/disk-budget.ts'
import { endOfPairs } from '../../storage/table/spacers.ts'
import { newestMeta } from '../../storage/table/table-check.ts'
import { leafKeys, TablePrefetcher } from '../../storage/table/table-prefetcher.ts'
import { openTableForWriting, rootFile, tableDirectory, tablePrefix } from '../../storage/table/table.ts'

const directory = t.testdir()
const table = openTableForWriting(directory)
t.teardown(() => table.close())
const keys = Array.from({ length: 2_000 }, (_, index) => keyOfText('b', String(index).padStart(40, '0')))
await Promise.all([1, 2, 3].flatMap(partition => keys.map(key => table.put(tablePrefix(partition) + key, Buffer.alloc(900)))))

/** A prefetcher whose page faults the test decides, and which notes the keys that it passes to LMDB. */
function rig(part?: number, memoryBytes = 2 ** 30) {
  const disk = { faults: 0, fetched: [] as string[], swept: [] as number[], faultsEach: 0, fits: false }
  const noting = Object.create(table) as typeof table
  noting.prefetch = ids => {
    disk.fetched.push(...ids)
    disk.faults += disk.faultsEach * ids.length
    return table.prefetch(ids)
  }
  const isInMemory = (_partition: number, key: Key): boolean => key === keys[0]
  const file = { table: noting, path: rootFile(directory).data, part }
  const sweep = async (swept: number): Promise<boolean> => disk.swept.push(swept) > 0 && disk.fits
  const budget = new DiskBudget()
  const parts = { threads: 1, isEnabled: () => true, fileOf: () => file, isInMemory, faults: () => disk.faults, budget, sweep }
  return { disk, budget, prefetcher: new TablePrefetcher({ memoryBytes, ...parts }) }
}

t.test('prefetch: only page faults that take much of the time start it, and it ends by itself', async t => {
  const { disk, prefetcher } = rig()
  let nowMs = 0
  const startsAfter = (reads: number, tookMs: number, everyMs: number, faults = 1): boolean => {
    for (let read = 0; read < reads && !prefetcher.isOn; read++) {
      disk.faults += faults
      prefetcher.read(tookMs, (nowMs += everyMs))
    }
    return prefetcher.isCold(1, keys[1]!)
  }
  t.notOk(startsAfter(100, 50, 50, 0), 'the thread was only interrupted')
  t.notOk(startsAfter(1_000, 0.1, 0.1), 'the disk is quick')
  t.notOk(startsAfter(1_000, 1, 5), 'the thread has time to spare')
  t.ok(startsAfter(100, 1, 2))
  t.notOk(prefetcher.isCold(1, keys[0]!), 'this key is in memory')
  const fetches: Promise<void>[] = []
  while (prefetcher.isCold(1, keys[1]!)) fetches.push(new Promise(done => prefetcher.fetch(1, keys[fetches.length]!, done)))
  await Promise.all(fetches)
  t.same(
    disk.fetched,
    keys.slice(0, 256).map(key => tablePrefix(1) + key)
  )
})

t.test('prefetch: a key that LMDB refuses, and a close with fetches in flight → every caller continues', async t => {
  const { prefetcher } = rig()
  let ended = 0
  for (const key of ['k'.repeat(5_000) as Key, ...keys.slice(0, 99)]) prefetcher.fetch(1, key, () => ended++)
  prefetcher.fetchScan(2, undefined, 100, () => ended++)
  await prefetcher.close()
  await new Promise(setImmediate)
  t.equal(ended, 101)
})

t.test('prefetch of a scan: one key in each leaf of the page, and little beyond it', async t => {
  const { disk, prefetcher } = rig()
  await new Promise<void>(done => prefetcher.fetchScan(2, keys[499], 1_000, done))
  const places = disk.fetched.slice(1).map(key => keys.indexOf(key.slice(2) as Key))
  t.ok(disk.fetched.every(key => key.startsWith(tablePrefix(2))))
  const pairsOfLeaf = Math.floor((table.getStats() as { pageSize: number }).pageSize / 900)
  t.same(
    places.filter((place, at) => place - (places[at - 1] ?? 499) > pairsOfLeaf || place <= (places[at - 1] ?? 499)),
    []
  )
  t.ok(places.at(-1)! >= 1_500 - pairsOfLeaf && places.at(-1)! < 1_800)
})

t.test('prefetch of a scan: the page was fetched ahead → it is not fetched again, even if its bytes end it early', async t => {
  for (const pairsMax of [100, 1_000]) {
    const { disk, prefetcher } = rig()
    prefetcher.scanned(2, keys[499]!, 100, pairsMax)
    await new Promise<void>(done => prefetcher.fetchScan(2, keys[499], pairsMax, done))
    await prefetcher.close()
    t.ok(disk.fetched.length > 1)
    t.equal(new Set(disk.fetched).size, disk.fetched.length)
  }
})

t.test('sweep: only a background scan that wants much of its part asks for one', async t => {
  const sweptBy = async (part: number | undefined, pairsMax: number, bulk?: { end: Key | undefined }): Promise<number[]> => {
    const { disk, prefetcher } = rig(part)
    await new Promise<void>(done => prefetcher.fetchScan(2, keys[0], pairsMax, done, bulk))
    return disk.swept
  }
  t.same(await sweptBy(7, 100, { end: undefined }), [7])
  t.same(await sweptBy(7, 100, { end: keys[1_000] }), [7], 'a sixth of the file')
  t.same(await sweptBy(7, 100, { end: keys[100] }), [], 'a sixtieth')
  t.same(await sweptBy(7, 1, { end: undefined }), [], 'a look at the first key')
  t.same(await sweptBy(7, 100), [], 'a listing')
  t.same(await sweptBy(undefined, 100, { end: undefined }), [], 'a table that is one file')
})

t.test('sweep: the part is cached → no leaf is fetched, until a page meets many faults all the same', async t => {
  const { disk, prefetcher } = rig(7)
  disk.fits = true
  const fetchesAfter = async (faults: number): Promise<boolean> => {
    prefetcher.watching(2, () => (disk.faults += faults))
    await new Promise<void>(done => prefetcher.fetchScan(2, keys[0], 100, done, { end: undefined }))
    return disk.fetched.length > 0
  }
  t.same([await fetchesAfter(0), await fetchesAfter(2), await fetchesAfter(50)], [false, false, true])
})

t.test('sweep: no room yet → a patient page asks again instead of fetching leaves, unless the part can never fit', async t => {
  const page = ({ prefetcher }: ReturnType<typeof rig>, patienceMs: number): Promise<void> =>
    new Promise(done => prefetcher.fetchScan(2, keys[0], 100, done, { end: undefined, patienceMs }))
  const [admitted, refused, tooLarge] = [rig(7), rig(7), rig(7, 2 ** 20)]
  const waiting = page(admitted, 60_000)
  await until('it has asked again', () => admitted.disk.swept.length > 1)
  admitted.disk.fits = true
  await Promise.all([waiting, page(refused, 150), page(tooLarge, 60_000)])
  t.same(
    [admitted, refused, tooLarge].map(({ disk }) => disk.fetched.length > 0),
    [false, true, true]
  )
  t.same(tooLarge.disk.swept, [])
})

t.test('budget: a background scan is charged for the pages that came from the disk, and a listing for none', async t => {
  const spentBy = async (faultsEach: number, bulk?: { end: undefined; bytesMax?: number }): Promise<[number, number]> => {
    const { disk, budget, prefetcher } = rig(7)
    disk.faultsEach = faultsEach
    await new Promise<void>(done => prefetcher.fetchScan(2, undefined, 200, done, bulk))
    return [budget.figures.spent, disk.fetched.length]
  }
  const [spent, leaves] = await spentBy(1, { end: undefined })
  t.same([spent, leaves > 10], [leaves, true])
  t.same(await spentBy(0, { end: undefined }), [0, leaves])
  t.same(await spentBy(1), [0, leaves])
  t.ok((await spentBy(1, { end: undefined, bytesMax: 20_000 }))[0] < leaves / 3, 'its bytes end the page early')
})

t.test('leaf keys: one for each leaf, and they end with the partition', async t => {
  const file = await open(join(tableDirectory(directory), 'data.mdb'))
  t.teardown(() => file.close())
  const meta = await newestMeta(file)
  const stats = table.getStats() as { treeDepth: number; treeLeafPageCount: number; entryCount: number }
  t.same([meta.depth, meta.leaves, meta.entries], [stats.treeDepth, stats.treeLeafPageCount, stats.entryCount])
  t.equal((await leafKeys(file, meta, '\0', '\xff', 1e6)).length, meta.leaves)
  t.ok(Math.abs((await leafKeys(file, meta, tablePrefix(2), endOfPairs(2), 1e6)).length - meta.leaves / 3) <= 2)
})

t.test('prefetch of ranges, in reverse: one key in each leaf below the end, in each partition', async t => {
  const { disk, prefetcher } = rig()
  await new Promise<void>(done =>
    prefetcher.fetchRanges([1, 2], { after: keys[0]!, end: keys[1_500]!, isReverse: true }, 200, done)
  )
  const pairsOfLeaf = Math.floor((table.getStats() as { pageSize: number }).pageSize / 900)
  for (const prefix of [1, 2].map(tablePrefix)) {
    const places = disk.fetched.filter(key => key.startsWith(prefix)).map(key => keys.findIndex(each => prefix + each >= key))
    t.ok(places.every((place, at) => (places[at - 1] ?? 1_500) - place <= pairsOfLeaf))
    t.ok(places.at(-1)! <= 1_300 && places.at(-1)! > 1_200)
  }
})

t.test('ranges: faults of unknown age → not cold; faults while they are read → cold, until a prefetch meets none', async t => {
  const { disk, prefetcher } = rig()
  t.notOk(prefetcher.areRangesCold())
  while (!prefetcher.areRangesCold() && disk.faults < 1e7) disk.faults++
  t.ok(disk.faults < 1e7)
  await new Promise<void>(done => prefetcher.fetchRanges([], { after: 'a' as Key, end: 'b' as Key, isReverse: false }, 1, done))
  t.notOk(prefetcher.areRangesCold())
})
