import { writeFileSync } from 'node:fs'
import { open as openHandle } from 'node:fs/promises'
import { open } from 'lmdb'
import t from 'tap'
import { newestMeta, tableDamage } from '../../storage/table/table-check.ts'
import { rootFile, tableDirectory } from '../../storage/table/table.ts'

for (const pageSize of [4096, 16_384, 65_536])
  t.test(`table check: pages of ${pageSize} bytes, and the first meta page is lost → the second is found`, async t => {
    const directory = t.testdir()
    const table = open({ path: tableDirectory(directory), noSubdir: false, overlappingSync: false, pageSize })
    await table.put('bell', 'dong')
    await table.close()
    t.equal(tableDamage(directory), undefined)
    writeFileSync(rootFile(directory).data, Buffer.alloc(pageSize), { flag: 'r+' })
    t.match(tableDamage(directory), /lost one of its two meta pages/)
    const file = await openHandle(rootFile(directory).data)
    t.equal((await newestMeta(file)).pageBytes, pageSize)
    await file.close()
  })
