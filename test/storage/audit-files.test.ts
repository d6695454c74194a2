import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { limits } from '../../model/limits.ts'
import { AuditFiles } from '../../storage/directory/audit-files.ts'
import { fits } from '../patterns.ts'

function directoryFor(t: Test): string {
  const parent = mkdtempSync(join(tmpdir(), 'carillon-audit-'))
  t.teardown(() => rmSync(parent, { recursive: true, force: true }))
  return join(parent, 'audit')
}

async function numbersIn(files: AuditFiles): Promise<readonly unknown[]> {
  const found: unknown[] = []
  for await (const { n } of files.newestFirst()) found.push(n)
  return found
}

t.test('audit files: entries of several lives, one killed while it wrote → all complete ones, in one chain', async t => {
  const directory = directoryFor(t)
  const first = new AuditFiles(directory, 'acts')
  t.same(await numbersIn(first), [])
  t.same(await first.check(), { entries: 0, faults: [] })
  t.same(readdirSync(join(directory, '..')), [], 'nothing was created')
  await first.append([{ n: 1 }, { n: 2 }])
  await first.append([{ n: 3 }])
  appendFileSync(join(directory, 'acts-00000001.ndjson'), '{"previous":"12')
  const second = new AuditFiles(directory, 'acts')
  await second.append([{ n: 4 }])
  t.same(await numbersIn(second), [4, 3, 2, 1])
  t.same(await second.check(), { entries: 4, faults: [] })
  t.same(await numbersIn(new AuditFiles(directory, 'refusals')), [], 'files of another name')
})

t.test('audit files: an entry was changed, removed, added, or the last one cut off → the check names the place', async t => {
  const directory = directoryFor(t)
  const path = join(directory, 'acts-00000001.ndjson')
  const files = new AuditFiles(directory, 'acts')
  await files.append([{ n: 1 }, { n: 2 }, { n: 3 }, { n: 4 }])
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n')
  const faultsOf = async (changed: readonly string[]): Promise<readonly string[]> => {
    writeFileSync(path, `${changed.join('\n')}\n`)
    return (await files.check()).faults
  }
  t.same(await faultsOf(lines), [])
  fits(t, await faultsOf(lines.map(line => line.replace('"n":2', '"n":7'))), [/^acts-00000001.ndjson, line 3 does not follow/])
  fits(t, await faultsOf(lines.toSpliced(1, 1)), [/line 2 does not follow/])
  fits(t, await faultsOf(lines.toSpliced(2, 0, lines[0]!)), [/line 3 does not follow/, /line 4 does not follow/])
  fits(t, await faultsOf(lines.toSpliced(1, 1, 'x')), [/line 2 is not a valid entry/, /line 3 does not follow/])
  fits(t, await faultsOf(lines.slice(0, 3)), [/the last entry is not the one that this host wrote/])
  fits(t, await faultsOf(lines.toSpliced(3, 1, lines[3]!.replace('"n":4', '"n":5'))), [/the last entry/])

  writeFileSync(path, `${lines.slice(0, 3).join('\n')}\n`)
  const restarted = new AuditFiles(directory, 'acts')
  fits(t, (await restarted.check()).faults, [/the last entry/], 'cut off while the host was stopped')
  await restarted.append([{ n: 5 }])
  fits(t, (await restarted.check()).faults, [/line 4 does not follow/], 'the gap stays')
})

t.test('audit files: more than the limit → the oldest file is deleted, and the chain holds across the others', async t => {
  const directory = directoryFor(t)
  const entry = { text: 'x'.repeat(limits.auditFileBytesMax / 4) }
  let files = new AuditFiles(directory, 'acts')
  const written = 4 * (limits.auditFilesMax + 2)
  for (let n = 1; n <= written; n++) {
    if (n % 10 === 0) files = new AuditFiles(directory, 'acts')
    await files.append([{ ...entry, n }])
  }
  t.equal(readdirSync(directory).length, limits.auditFilesMax + 1, 'the files, and the hash of the last line')
  const { entries, faults } = await files.check()
  t.same(faults, [])
  t.equal(entries, 4 * limits.auditFilesMax)
  t.equal((await numbersIn(files))[0], written)
})
