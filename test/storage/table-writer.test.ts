import { mkdtempSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { startTableWriter } from '../../storage/table/table-writer.ts'

t.test('I3: the data directory cannot be reached for a while → the table writer reports it, retries, and completes', async t => {
  const top = mkdtempSync(join(tmpdir(), 'carillon-table-writer-'))
  const [directory, away] = [join(top, 'data'), join(top, 'away')]
  const { writer } = await startTableWriter({ directory, retryMs: 10 })
  t.teardown(async () => {
    await writer.close()
    rmSync(top, { recursive: true, force: true })
  })
  const replies: string[] = []
  renameSync(directory, away)
  writer.handle({ kind: 'recover', id: 1, thread: 0 }, ({ kind }) => void replies.push(kind))
  await until('the failure is reported', () => replies.length > 0)
  renameSync(away, directory)
  await until('the work is complete', () => replies.at(-1) === 'recovered')
  t.equal(replies[0], 'stalled')
})
