import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { applyLogs, compareTables, differingAmong, fillTables, tableKeyOf, withTables } from '../../bench/density/tables.ts'
import { keysOf } from '../../bench/peers/workload.ts'
import { plainFormat } from '../../storage/records/record.ts'
import { openTableForWriting } from '../../storage/table/table.ts'
import { summarySeedOf, TableSummaries } from '../../storage/table/table-summaries.ts'

t.test('density: filled tables → equal, with summaries; a missing, a changed and an extra record → each is found', async t => {
  const directories = [0, 1, 2].map(() => mkdtempSync(join(tmpdir(), 'carillon-density-')))
  for (const directory of directories) t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const keys = keysOf(200)
  await applyLogs(directories)
  await fillTables(directories, keys, () => Uint8Array.of(1))
  await withTables(directories, tables => {
    t.same(compareTables(tables), { pairs: 200, differing: 0 })
    t.ok(new TableSummaries(summarySeedOf(directories[2]!), plainFormat).read(tables[2]!, 0)?.total('live'))
  })

  const tables = directories.map(openTableForWriting)
  await tables[0]!.remove(tableKeyOf(keys[0]!))
  await tables[1]!.put(tableKeyOf(keys[100]!), Buffer.of(2))
  await tables[2]!.put(tableKeyOf('extra'), Buffer.of(3))
  t.same(compareTables(tables), { pairs: 201, differing: 3 })
  t.equal(differingAmong(tables, keys), 2)
  for (const table of tables) await table.close()
})
