// test: gate, own process
import { spawn } from 'node:child_process'
import fs, { linkSync, readdirSync, readlinkSync, statSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { withoutTableFiles } from '../../bus/server/inherited-files.ts'
import { keyOfText } from '../../model/key.ts'
import { diskSpace } from '../../storage/directory/disk-space.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { releaseReserve, Reserve, watchReserve } from '../../storage/directory/reserve.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { secureRoom } from '../../storage/table/table-room.ts'
import type { StoreOrder } from '../../storage/table/table-writer-protocol.ts'
import { entriesOf, partFile } from '../../storage/table/table.ts'
import { unlessMounting } from '../abilities.ts'
import { fillDisk, mounted } from '../cluster/storage/full-disk.ts'
import { put } from '../contract/store-harness.ts'
import { LmdbHarness, tableWriterOf } from './lmdb-harness.ts'

const partitions = 64
const mebibyte = 2 ** 20
const onLinux = { skip: process.platform !== 'linux' && 'needs Linux' }
const keyAt = (number: number) => keyOfText('b', `key-${number}`)

async function divided(t: Test, parts: number, directory?: string) {
  const harness = new LmdbHarness({ sealAfterMs: 3_600_000 }, directory)
  t.teardown(() => harness.end())
  const store = await harness.open()
  await harness.divide(partitions, {}, parts)
  return { harness, store, moved: () => harness.tell('empty-log') }
}

function write(store: LmdbStore, keys: number, bytes: number): Promise<unknown> {
  return Promise.all(Array.from({ length: keys }, (_, at) => put(store, at % partitions, keyAt(at), Buffer.alloc(bytes, 1))))
}

function sizesIn(store: LmdbStore, keys: number): unknown[] {
  return [...new Set(Array.from({ length: keys }, (_, at) => store.read(at % partitions, keyAt(at))?.length))]
}

/** The sizes of the files that a process holds, if their names match. */
function heldBy(pid: number, name: RegExp): number[] {
  const paths = readdirSync(`/proc/${pid}/fd`).map(fd => `/proc/${pid}/fd/${fd}`)
  return paths.filter(path => name.test(readlinkSync(path))).map(path => statSync(path).size)
}

t.test('segment: small or large values for the 16 partitions of a part → one commit', async t => {
  const { harness, store, moved } = await divided(t, 4)
  const part = harness.openFileOf(0, 'read')
  t.teardown(() => part.close())
  const commits = (): number => (part.getStats() as { lastTxnId: number }).lastTxnId
  for (const bytes of [100, 50_000]) {
    const before = commits()
    await write(store, partitions, bytes)
    await moved()
    t.same([commits() - before, sizesIn(store, partitions)], [1, [bytes]])
  }
})

for (const [parts, sealed] of [
  [0, 19],
  [4, 1]
] as const)
  t.test(`log: a table with ${parts} parts is busy during 20 large writes → ${sealed} segments wait`, async t => {
    const harness = new LmdbHarness()
    await (await harness.open()).close()
    harness.tell = async () => {}
    if (parts > 0) await harness.divide(partitions, {}, parts)
    const port = tableWriterOf(harness.writer!)
    let held: Parameters<typeof port.seal>[] | undefined = []
    const tableWriter: typeof port = { ...port, seal: (...call) => void (held?.push(call) ?? port.seal(...call)) }
    const options = { segmentBytes: 15_000, sealAfterMs: 3_600_000, tableWriter }
    const store = LmdbStore.open({ directory: harness.directory, thread: 0, generation: 1, ...options })
    for (let turn = 0; turn < 20; turn++) await write(store, 1, 10_000)
    t.equal(held.length, sealed)
    for (const call of held) port.seal(...call)
    held = undefined
    await store.close()
    await harness.end()
  })

t.test(
  'full disk: the log has writes for 64 parts → they borrow from the reserve, and a start works twice',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=64m')
    const { harness, store, moved } = await divided(t, partitions, join(disk, 'data'))
    const keepReserve = watchReserve(harness.directory, () => 64)
    keepReserve()
    await write(store, 640, 100)
    fillDisk(join(disk, 'others'))
    await moved()
    t.same([store.figures().memoryTablePairs, harness.writer!.figures().failures], [0, 0])
    t.ok(new Reserve(harness.directory).bytes > 12 * mebibyte, 'it has got back what the parts do not need')
    for (let start = 0; start < 2; start++) {
      await harness.kill()
      fillDisk(join(disk, 'others'))
      t.ok(releaseReserve(harness.directory))
      t.same(sizesIn(await harness.open(), 640), [100])
      keepReserve()
    }
  }
)

t.test(
  'full disk: eight parts need room at once → none takes what the reserve has lent to another',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=16m')
    const reserve = new Reserve(disk)
    reserve.grow(8 * mebibyte)
    const paths = Array.from({ length: 8 }, (_, part) => join(disk, `part-${part}`))
    for (const path of paths) fs.writeFileSync(path, '')
    fillDisk(join(disk, 'others'))
    // An append in Node's pool may run at any moment. Here those that overlap the first run in the worst: just after its loan.
    const appends: (() => void)[] = []
    const { appendFile } = fs.promises
    const { truncateSync } = fs
    const pool = t.capture(fs.promises, 'appendFile', (...call: Parameters<typeof fs.appendFileSync>) => {
      const hasLent = reserve.bytes < 8 * mebibyte
      if (call[0] === paths[0] || hasLent) return appendFile(...(call as Parameters<typeof appendFile>))
      return new Promise<void>(done => appends.push(() => done(void failureOf(() => fs.appendFileSync(...call)))))
    })
    const lending = t.capture(fs, 'truncateSync', (path: string, bytes: number) => {
      truncateSync(path, bytes)
      for (const append of appends.splice(0)) append()
    })
    syncBuiltinESMExports()
    t.teardown(() => {
      for (const { restore } of [pool, lending]) restore()
      syncBuiltinESMExports()
    })
    const wanted = { usedBytes: 0, neededBytes: mebibyte / 4, isPart: true, reserve }
    t.same(await Promise.all(paths.map(path => secureRoom(path, wanted))), Array(8).fill(mebibyte / 4))
  }
)

t.test(
  'nearly full disk: a part has shrunk to little → it is compacted with a twentieth of the disk free',
  { skip: unlessMounting() },
  async t => {
    const disk = mounted(t, 'size=64m')
    const { harness, store, moved } = await divided(t, 4, join(disk, 'data'))
    for (const bytes of [50_000, 10]) await write(store, 256, bytes).then(moved)
    fs.writeFileSync(join(disk, 'others'), Buffer.alloc(diskSpace(disk).freeBytes - 3 * mebibyte))
    await harness.compact({ part: 1 })
    t.ok(diskSpace(disk).freeBytes > 5 * mebibyte)
    t.same(sizesIn(store, 256), [10])
  }
)

t.test(
  'compaction: a child has inherited the files → the old one is emptied, unless it is linked or mapped',
  onLinux,
  async t => {
    const { harness, store, moved } = await divided(t, 4)
    await write(store, 256, 1_000).then(moved)
    const children = [spawn('cat'), withoutTableFiles(['pipe', 'pipe', 'pipe'], stdio => spawn('cat', { stdio }))]
    t.teardown(() => children.forEach(child => child.kill()))
    linkSync(partFile(harness.directory, 1).data, join(harness.directory, 'link'))
    const reader = harness.openFileOf(2, 'read')
    for (const part of [0, 1, 2]) await harness.compact({ part })
    const areEmpty = (part: number) =>
      heldBy(children[0]!.pid!, new RegExp(`^${partFile(harness.directory, part).data}`)).map(size => size === 0)
    t.same([0, 1, 2].map(areEmpty), [[true], [false], [false]])
    t.equal([...reader.getKeys({ start: '\0' })].length, entriesOf(reader))
    await reader.close()
    t.same(heldBy(children[1]!.pid!, /\.mdb/), [], 'a nats-server inherits none')
  }
)

t.test('division: no descriptor is free when a store should open the parts → it reads on, and opens them later', async t => {
  const harness = new LmdbHarness()
  await (await harness.open()).close()
  let obey: (order: StoreOrder) => Promise<void> | undefined = () => undefined
  const tableWriter = { ...tableWriterOf(harness.writer!), onOrder: (given: typeof obey) => void (obey = given) }
  const store = LmdbStore.open({ directory: harness.directory, thread: 0, generation: 1, sealAfterMs: 2, tableWriter })
  t.teardown(() => store.close().then(() => harness.end()))
  await write(store, 100, 10)
  const tellStores = async (order: StoreOrder): Promise<void> => {
    if (order !== 'reopen') return await obey(order)
    const { restore } = t.capture(fs, 'readdirSync', () => {
      throw Object.assign(new Error('too many open files'), { code: 'EMFILE' })
    })
    syncBuiltinESMExports()
    const outcome = obey(order)
    restore()
    syncBuiltinESMExports()
    t.same([outcome, sizesIn(store, 100)], [undefined, [10]])
    await obey(order)
  }
  await harness.divide(partitions, { tellStores }, 4)
  await write(store, 100, 20)
  await until('the table has the writes', () => store.figures().memoryTablePairs === 0)
  t.same(sizesIn(store, 100), [20])
})

t.test('disk space: a file system that prefers writes of 1 MiB → its blocks count in their own unit', onLinux, async t => {
  const counts = { type: 0x65735546, bsize: mebibyte, blocks: 100, bfree: 50, bavail: 40 }
  t.same(diskSpace('.', { frsize: 512, ...counts }), { bytes: 51_200, freeBytes: 25_600, availableBytes: 20_480 })
  t.equal(diskSpace('/dev/shm', counts).bytes, 100 * fs.statfsSync('/dev/shm').bsize, 'also if Node does not report that unit')
})
