import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { checkCopiedTable } from '../../storage/table/table-check.ts'
import { openTableForReading, openTableForWriting, tableDirectory, rootFile } from '../../storage/table/table.ts'
import fc from '../properties.ts'

const keys = Array.from({ length: 300 }, (_, index) => `key-${index}`)
const valueOf = (index: number, round: number): Buffer => Buffer.alloc(index % 7 === 0 ? 3_000 : 100, round)

t.test('a table changes while it is copied → the copy holds what the table held at its start, or is refused', async t => {
  const top = mkdtempSync(join(tmpdir(), 'carillon-copied-'))
  t.teardown(() => rmSync(top, { recursive: true, force: true }))
  const table = openTableForWriting(top)
  const files: Buffer[] = []
  for (let round = 0; round < 10; round++) {
    await table.transaction(() => keys.forEach((key, index) => void table.put(key, valueOf(index, round))))
    files.push(readFileSync(rootFile(top).data))
  }
  await table.close()

  /** The copy reads the first pages after one round, and the rest after another. */
  const outcomeOf = async (round: number, pages: number, laterRound: number): Promise<string> => {
    const copy = mkdtempSync(join(top, 'copy-'))
    mkdirSync(tableDirectory(copy))
    const start = files[round]!.subarray(0, pages * files[round]!.readUInt32LE(48))
    writeFileSync(rootFile(copy).data, Buffer.concat([start, files[laterRound]!.subarray(start.length)]))
    try {
      await checkCopiedTable(copy)
    } catch (error) {
      return /changed while it was copied.*docs\/recovery\.md/.test(String(error)) ? 'refused' : String(error)
    }
    const opened = openTableForReading(copy)
    const isWhole = keys.every((key, index) => opened.getBinary(key)?.equals(valueOf(index, round)) === true)
    await opened.close()
    return isWhole ? 'whole' : 'falsified'
  }

  for (let round = 0; round < 9; round++) t.equal(await outcomeOf(round, 2, round + 1), 'whole', 'a crash before the meta page')
  t.equal(await outcomeOf(3, 2, 9), 'refused')
  await fc.assert(
    fc.asyncProperty(fc.nat(4), fc.integer({ min: 2, max: 200 }), fc.nat(5), async (round, pages, later) =>
      ['whole', 'refused'].includes(await outcomeOf(round, pages, round + later))
    ),
    { numRuns: 60 }
  )
})

t.test('a copied table has thousands of pages → all are checked in a few large reads', async t => {
  const directory = t.testdir()
  const table = openTableForWriting(directory)
  await table.transaction(() => {
    for (let index = 0; index < 20_000; index++) void table.put(`key-${(index * 7_919) % 20_000}`, Buffer.alloc(500))
  })
  await table.close()
  const shares: number[] = []
  await checkCopiedTable(directory, (bytes, fileBytes) => shares.push(bytes / fileBytes))
  t.ok(shares.length < 50, `${shares.length} reads`)
  t.ok(shares.at(-1)! > 0.99)
})
