import t from 'tap'
import { join } from 'node:path'
import { BackupDirectory, cutIdOf } from '../../ops/backup/backup-directory.ts'

t.test('backup directory: the path is a file, or below one → refused, with the advice to name a directory', async t => {
  const folder = t.testdir({ file: 'text' })
  for (const path of [join(folder, 'file'), join(folder, 'file', 'below')])
    await t.rejects(new BackupDirectory(path).prepare(), {
      message: `${path} is a file, or below one: name a directory, which is created if missing`
    })
  const fresh = new BackupDirectory(join(folder, 'new', 'deep'))
  await fresh.prepare()
  t.same(await fresh.cuts(), [])
})

t.test('cuts that begin in the same second → their ids sort by time', async t => {
  const beganMs = Date.UTC(2026, 0, 2, 3, 4, 5)
  const ids = Array.from({ length: 1_000 }, (_, ms) => cutIdOf(beganMs + ms))
  t.same([...ids].sort(), ids)
  for (const id of ids) t.match(id, /^20260102T030405Z-[0-9a-f]{4}$/)
  t.ok(cutIdOf(beganMs + 1_000) > ids.at(-1)!)
})
