// test: seconds 120
import { mkdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { changeBytes, inFlightChangesMax, TableCommits } from '../../storage/table/table-commits.ts'
import type { TableChange } from '../../storage/table/table-summaries.ts'
import { openTableForWriting, tableDirectory, rootFile } from '../../storage/table/table.ts'
import { unlessMounting } from '../abilities.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { fillDisk, mounted } from '../cluster/storage/full-disk.ts'
import { rejectsWith } from '../patterns.ts'

/** An error of LMDB itself has a number as its code. */
const refused = { code: 'ENOSPC', message: /^the table needs \d+ bytes of free space, but only \d+ are available$/ }

/** Changes of keys in no order. @param bytes undefined: erasures */
function changesOf(from: number, length: number, bytes: number | undefined): TableChange[] {
  return Array.from({ length }, (_, at) => [
    `key-${((from + at) * 7_919) % 100_003}`,
    bytes === undefined ? undefined : Buffer.alloc(bytes, 1)
  ])
}

function tableOnSmallDisk(t: Test) {
  const disk = mounted(t, 'size=16m')
  mkdirSync(tableDirectory(disk))
  const table = openTableForWriting(disk)
  t.teardown(() => table.close())
  const path = rootFile(disk).data
  const write = async (changes: readonly TableChange[]): Promise<void> => {
    const commits = new TableCommits(table, path)
    for (const slice of commits.slices(changes, changeBytes, ([key]) => key)) await commits.write(slice)
    await commits.committed()
  }
  return { table, path, write, others: join(disk, 'others') }
}

t.test('table: writes come faster than commits → they wait, so transactions stay small', async t => {
  const directory = temporaryDirectory(t)
  mkdirSync(tableDirectory(directory))
  const table = openTableForWriting(directory)
  t.teardown(() => table.close())
  const commits = new TableCommits(table, rootFile(directory).data)
  let behindMax = 0
  for (let written = 0; written < 30_000; written += 1_000) {
    await commits.write(changesOf(written, 1_000, 10))
    behindMax = Math.max(behindMax, written - table.getKeysCount({ start: 'a' }))
  }
  await commits.committed()
  t.ok(behindMax <= inFlightChangesMax, `${behindMax} changes were in flight before a write`)
  t.equal(table.getKeysCount({ start: 'a' }), 30_000)
})

for (const bytes of [200, 1_900, 3_000, 9_000])
  t.test(
    `table: values of ${bytes} bytes on a disk that fills twice → refused before LMDB fails`,
    { skip: unlessMounting() },
    async t => {
      const { table, write, others } = tableOnSmallDisk(t)
      let written = 0
      const writeMore = async (): Promise<void> => {
        await write(changesOf(written, 100, bytes))
        written += 100
      }
      const writeUntilRefused = async (): Promise<never> => {
        for (;;) await writeMore()
      }
      await writeMore()
      for (const time of ['first', 'second']) {
        fillDisk(others)
        await rejectsWith(t, writeUntilRefused(), refused)
        rmSync(others)
        await writeMore()
        t.equal([...table.getKeys({ start: 'a' })].length, written, `the ${time} time`)
      }
    }
  )

t.test('table: the disk is full, but pages are reusable → erasures and writes continue', { skip: unlessMounting() }, async t => {
  const { table, path, write, others } = tableOnSmallDisk(t)
  await write(changesOf(0, 2_000, 3_000))
  fillDisk(others)
  const { size } = statSync(path)
  await write(changesOf(0, 2_000, undefined))
  await write(changesOf(2_000, 1_500, 3_000))
  t.same([[...table.getKeys({ start: 'a' })].length, statSync(path).size], [1_500, size])
})

t.test(
  'table: a write does not fit → earlier ones are committed, and no later one, though it would fit',
  { skip: unlessMounting() },
  async t => {
    const { table, path } = tableOnSmallDisk(t)
    const commits = new TableCommits(table, path)
    const sizes = { earlier: 1, large: 30_000_000, later: 1 }
    await Promise.allSettled(Object.entries(sizes).map(([key, bytes]) => commits.write([[key, Buffer.alloc(bytes)]])))
    await rejectsWith(t, commits.committed(), refused)
    t.same([...table.getKeys({ start: 'a' })], ['earlier'])
  }
)
