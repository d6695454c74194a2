// test: slow, own process, seconds 240
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { keyOfText } from '../../model/key.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { prepareLockFiles } from '../../storage/table/lock-files.ts'
import { checkParts } from '../../storage/table/table-check.ts'
import { fileAt, partFile, rootFile } from '../../storage/table/table.ts'
import { unlessMounting } from '../abilities.ts'
import { fillDisk, mounted } from '../cluster/storage/full-disk.ts'
import { put } from '../contract/store-harness.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const run = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' })
const top = mkdtempSync(join(tmpdir(), 'carillon-btrfs-'))
const [image, disk, filler] = [join(top, 'image'), join(top, 'disk'), join(top, 'disk', 'filler')]
const failure = failureOf(() => {
  mkdirSync(disk)
  run('truncate', '--size', '256M', image)
  run('mkfs.btrfs', '--quiet', image)
  run('mount', '-o', 'loop', image, disk)
})
const skip = failure !== undefined && `SKIPPED: a Btrfs disk cannot be mounted: ${failure.message.split('\n')[0]}`
t.teardown(() => {
  if (failure === undefined) run('umount', '-l', disk)
  rmSync(top, { recursive: true, force: true })
})

const partitions = [0, 1, 2, 3]
const key = keyOfText('bells', 'big')
const isCopied = (path: string): boolean => !/^\S*C/.test(run('lsattr', path))

/** A page needs new space only once it has been written out. That also frees space, so this fills the disk twice. */
async function whileFull(work: () => unknown): Promise<void> {
  for (let round = 0; round < 2; round++) {
    run('sync', '-f', disk)
    fillDisk(filler)
  }
  await work()
  rmSync(filler)
  run('sync', '-f', disk)
}

t.test('Btrfs: a new, compacted, divided or older table → only its lock files are changed in place', { skip }, async t => {
  const directory = mkdtempSync(join(disk, 'a store '))
  const harness = new LmdbHarness({ sealAfterMs: 2 }, directory)
  t.teardown(() => harness.end())
  const files = [rootFile(directory), ...partitions.map(part => partFile(directory, part))]
  const locks = files.map(({ lock }) => lock)
  let store = await harness.open()
  t.notOk(isCopied(locks[0]!), 'new')
  for (const partition of partitions) await put(store, partition, key, Buffer.from('dong'))
  await harness.settled(store)
  await harness.compact()
  t.notOk(isCopied(locks[0]!), 'compacted')
  await harness.divide(partitions.length)
  t.strictSame(locks.filter(isCopied), [], 'divided')
  await store.close()
  await harness.kill()

  for (const lock of locks) {
    const bytes = readFileSync(lock)
    rmSync(lock)
    writeFileSync(lock, bytes, { mode: 0o600 })
  }
  await (await harness.open()).close()
  t.strictSame(locks.filter(isCopied), [], 'older')
  t.equal(statSync(locks[0]!).mode & 0o777, 0o600)
  t.ok(
    files.every(({ data }) => isCopied(data)),
    'the data keeps its checksums'
  )
  const inodes = locks.map(lock => statSync(lock).ino)
  store = await harness.open()
  t.strictSame(
    locks.map(lock => statSync(lock).ino),
    inodes,
    'they are replaced only once'
  )
  await whileFull(() => {
    for (const partition of partitions) t.equal(Buffer.from(store.read(partition, key)!).toString(), 'dong')
  })
})

t.test('Btrfs: a folder with compression turned on or off → its lock files are changed in place too', { skip }, async t => {
  for (const compression of ['zstd', 'none']) {
    const folder = mkdtempSync(join(disk, 'folder-'))
    run('btrfs', 'property', 'set', folder, 'compression', compression)
    const file = fileAt(join(folder, '000.mdb'))
    await prepareLockFiles([file])
    t.notOk(isCopied(file.lock), compression)
  }
})

async function truncatedTable(t: Test, folder: string): Promise<string> {
  const harness = new LmdbHarness({ sealAfterMs: 2 }, mkdtempSync(join(folder, 'store-')))
  t.teardown(() => harness.end())
  const store = await harness.open()
  const keys = Array.from({ length: 2_000 }, (_, at) => keyOfText('bells', `${at}`))
  await Promise.all(keys.map(each => put(store, 1, each, Buffer.alloc(500))))
  await harness.settled(store)
  await store.close()
  await harness.kill()
  const { data } = rootFile(harness.directory)
  truncateSync(data, 2 * 65_536)
  return data
}

t.test('table check: truncated, on a full disk that overwrites in place → damaged', { skip: unlessMounting() }, async t => {
  const folder = mounted(t, 'size=32m')
  const data = await truncatedTable(t, folder)
  fillDisk(join(folder, 'filler'))
  t.match((await checkParts([data])).get(0), /is truncated/)
})

t.test('table check: its walk dies of SIGBUS on a full disk → no verdict until there is space', { skip }, async t => {
  const data = await truncatedTable(t, disk)
  await whileFull(() => t.rejects(checkParts([data]), /may be truncated, but .* because the disk is full/))
  t.match((await checkParts([data])).get(0), /is truncated/)
})
