import { chmodSync, mkdirSync, readFileSync, realpathSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { loadScript, read, writeTree } from './checkout.ts'

const { checkoutName, checkSkips, linkForAll, watchedEntries } = await loadScript<{
  checkoutName: string
  checkSkips: (passed: number, skipped: number, form: string) => void
  linkForAll: (program: string, link: string) => void
  watchedEntries: (top: string) => string[]
}>('bare-rules.mjs')

t.test('bare machine: new files → noticed, unless they are temporary or Git ignores them', async t => {
  const top = t.testdir({ bin: {}, home: {}, [checkoutName]: { docs: {} } })
  const before = new Set(watchedEntries(top))
  const strays = ['bin/tool', 'home/a.log', `${checkoutName}/docs/new`]
  const patterns = read('.gitignore').trim().split('\n')
  const ignored = patterns.map(pattern => join(checkoutName, pattern.replace('*', 'a'), 'file'))
  for (const path of [...strays, ...ignored, 'tmp/file', `${checkoutName}/core.12`]) writeTree(top, { [path]: '' })
  const noticed = watchedEntries(top).filter(path => !before.has(path))
  t.strictSame(noticed.toSorted(), strays)
})

t.test('bare machine: too many skips → fails, unless the files were chosen by hand', async t => {
  t.doesNotThrow(() => checkSkips(80, 20, 'short'))
  t.throws(() => checkSkips(60, 40, 'short'), /40\.0 % of the tests skipped/)
  t.throws(() => checkSkips(97, 3, 'all'), /3\.0 % of the tests skipped/)
  t.doesNotThrow(() => checkSkips(0, 5, 'chosen'))
})

t.test('bare machine: Node and npm in a private folder → copied for all users', async t => {
  const top = t.testdir()
  const home = join(top, 'home')
  mkdirSync(home, { mode: 0o700 })
  writeTree(home, { node: '', 'npm/bin/npm-cli.js': '', 'npm/lib/cli.js': 'library' })
  chmodSync(join(home, 'node'), 0o700)
  linkForAll(join(home, 'node'), join(top, 'node'))
  linkForAll(join(home, 'npm/bin/npm-cli.js'), join(top, 'npm'))
  rmSync(home, { recursive: true })
  t.equal(statSync(join(top, 'node')).mode & 0o777, 0o755)
  t.equal(readFileSync(join(realpathSync(join(top, 'npm')), '../../lib/cli.js'), 'utf8'), 'library')
})
