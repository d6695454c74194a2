import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { writeConfigFile } from '../../bus/server/nats-server.ts'
import { rejectsWith } from '../patterns.ts'
import { folderFor } from './nats-fixture.ts'

t.test('config file: no new file can be made → overwritten within its size; a longer text changes nothing', async t => {
  const path = join(await folderFor(t), 'server.conf')
  const content = async (): Promise<string> => (await readFile(path, 'utf8')).trimEnd()
  await writeConfigFile(path, 'users: [ann, bob]')
  await mkdir(`${path}.new`)
  for (const text of ['users: [ann]', `users: [${'zoë, '.repeat(1_000)}]`, 'users: []']) {
    await writeConfigFile(path, text)
    t.equal(await content(), text)
  }
  await rejectsWith(t, writeConfigFile(path, 'ë'.repeat(10_000)), { code: 'EISDIR' })
  t.equal(await content(), 'users: []')
})
