import { addressSpaceLeft } from './address-space.ts'
import { bytesIn, tableMapFor } from './table-map.ts'
import { entriesOf, fileAt, openFile } from './table.ts'

/** The child process of `walkTable`. It reads every leaf page of the files that it is given, and crashes if one is broken. */
for (const path of process.argv.slice(2)) {
  const table = openFile(fileAt(path), tableMapFor(addressSpaceLeft(), bytesIn([], [path])), 'walk')
  let pairs = 0
  for (const key of table.getKeys({ start: '\0' })) if (key.length > 0) pairs++
  if (entriesOf(table) !== pairs) throw new Error(`the tree has ${pairs} pairs, its root says ${entriesOf(table)}`)
  await table.close()
}
process.exit(0)
