import { keyOfText } from '../../model/key.ts'
import { openTableForWriting, tableMapOf, tablePrefix, tableRecord } from '../../storage/table/table.ts'

/**
 * Fills a table, or only reads it, as a process: `node table-reader.js DIRECTORY FIRST COUNT`. It writes COUNT records from number
 * FIRST on, reads all records by key and in order, and prints what it found.
 */
const [directory, first, count] = [process.argv[2]!, Number(process.argv[3]), Number(process.argv[4])]

/** Sizes within one page, over several pages, and far beyond a piece of the map. */
const recordOf = (number: number): Buffer => Buffer.alloc([100, 3_000, 20_000, 300_000][number % 4]!, number % 251)

const keyAt = (number: number) => keyOfText('b', `key-${number}`)

const map = tableMapOf(directory)
const table = openTableForWriting(directory)
const writes: Promise<boolean>[] = []
for (let number = first; number < first + count; number++)
  writes.push(table.put(tablePrefix(number % 256) + keyAt(number), recordOf(number)))
await Promise.all(writes)
let wrong = 0
for (let number = 0; number < first + count; number++) {
  const expected = recordOf(number)
  const found = tableRecord(table, number % 256, keyAt(number))
  if (found === undefined || Buffer.compare(found.subarray(0, expected.length), expected) !== 0) wrong++
}
let inOrder = 0
for (const { key, value } of table.getRange({ start: '\0' }))
  if (value.equals(recordOf(Number(/key-(\d+)$/.exec(key)?.[1])))) inOrder++
const { mapSize } = table.getStats() as unknown as { readonly mapSize: number }
const { inPieces } = map
await table.close()
process.stdout.write(JSON.stringify({ inPieces, mapSize, wrong, inOrder }))
