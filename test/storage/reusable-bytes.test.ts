import { mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { reusableBytes } from '../../storage/table/table-map.ts'
import { openTableForWriting, tableDirectory, tablePrefix } from '../../storage/table/table.ts'

t.test('table: 3,000 records are removed → their pages count as free, and later records use them', async t => {
  const directory = t.testdir()
  const path = tableDirectory(directory)
  mkdirSync(path)
  const table = openTableForWriting(directory)
  t.teardown(() => table.close())
  const free = (): number => reusableBytes(table.getStats() as unknown as Parameters<typeof reusableBytes>[0])
  // Three records fit into a page, whatever size the system gives it.
  const recordBytes = (1_000 * (table.getStats() as { pageSize: number }).pageSize) / 4_096
  const fill = async (record: Buffer | undefined): Promise<void> => {
    for (let number = 0; number < 3_000; number++) {
      const key = `${tablePrefix(1)}k${number}`
      void (record === undefined ? table.remove(key) : table.put(key, record))
    }
    await table.committed
  }
  const sizes: number[] = []
  for (let round = 0; round < 4; round++) {
    await fill(Buffer.alloc(recordBytes, round))
    sizes.push(statSync(join(path, 'data.mdb')).size)
    const used = sizes.at(-1)! - free()
    t.ok(used > 3_000 * recordBytes && used < 5_000 * recordBytes, `${used} bytes are used`)
    await fill(undefined)
    t.ok(free() > 0.95 * sizes.at(-1)!)
  }
  // The pages of the last commit are used again one commit later.
  t.equal(sizes[3], sizes[1])
})
