import { writeSync } from 'node:fs'
import { addressSpaceLeft } from './address-space.ts'
import { damagedStatus } from './table-check.ts'
import { bytesIn, tableMapFor } from './table-map.ts'
import { entriesOf, fileAt, openFile, type Table } from './table.ts'

/** The child process of `walkTable`. It reads every leaf page of the files that it is given, and may crash if one is broken. */
for (const path of process.argv.slice(2)) {
  const table = openFile(fileAt(path), tableMapFor(addressSpaceLeft(), bytesIn([], [path])), 'walk')
  writeSync(1, 'opened\n')
  const damage = damageOf(table)
  if (damage !== undefined) {
    writeSync(2, damage)
    end(damagedStatus)
  }
  await table.close()
}
end(0)

/** Node can deadlock in `process.exit` while V8 is compiling in the background, so the parent must not depend on the exit. */
function end(status: number): never {
  writeSync(1, `status ${status}\n`)
  process.exit(status)
}

function damageOf(table: Table): string | undefined {
  let pairs = 0
  try {
    for (const key of table.getKeys({ start: '\0' })) if (key.length > 0) pairs++
  } catch (error) {
    if (/MDB_(?:CORRUPTED|PAGE_NOTFOUND)/.test(String(error))) return String(error)
    throw error
  }
  return entriesOf(table) === pairs ? undefined : `the tree has ${pairs} pairs, but its root declares ${entriesOf(table)}`
}
