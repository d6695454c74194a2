import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { replaceFile } from '../../storage/directory/durable-file.ts'

t.test('I3: there is room for only a part of a file’s new content → an error, and the old content stays', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-durable-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const path = join(directory, 'state.json')
  replaceFile(path, 'old')
  const module = JSON.stringify(new URL('../../storage/directory/durable-file.js', import.meta.url).href)
  const program = `import(${module}).then(({ replaceFile }) => replaceFile(${JSON.stringify(path)}, 'x'.repeat(100_000)))`
  // A limit on the size of files cuts a write short, as a full disk does.
  const { stderr } = spawnSync('sh', ['-c', 'ulimit -f 8 && exec "$0" -e "$1"', process.execPath, program], { encoding: 'utf8' })
  t.match(stderr, /EFBIG/)
  t.equal(readFileSync(path, 'utf8'), 'old')
})
