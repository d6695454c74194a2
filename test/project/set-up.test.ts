// test: slow
import { folderFor } from '../bus/nats-fixture.ts'
import t from 'tap'
import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rejectsWith } from '../patterns.ts'
import { loadScript, root, runScript, writeTree } from './checkout.ts'

const { build, buildIsCurrent } = await loadScript<{ build(top: string): Promise<void>; buildIsCurrent(top: string): boolean }>(
  'build.mjs'
)
const { exclusively } = await loadScript<{ exclusively<T>(path: string, work: () => Promise<T>): Promise<T> }>('exclusive.mjs')
const { completeLockfile } = await loadScript<{ completeLockfile(lock: { packages: Record<string, object> }): string[] }>(
  'lockfile-platforms.mjs'
)
const { dependenciesAreCurrent } = await loadScript<{ dependenciesAreCurrent(top: string): boolean }>('dependencies.mjs')

/** Creates a small project that uses the packages of this one. */
function project(top: string): string {
  writeTree(top, {
    'package.json': '{"name":"small","type":"module"}',
    'package-lock.json': '{}',
    'tsconfig.json': JSON.stringify({
      compilerOptions: { rootDir: '.', outDir: 'build', module: 'nodenext', strict: true, declaration: true, types: [] },
      include: ['*.ts', 'model']
    }),
    'model/a.ts': 'export const a: number = 1\n',
    'model/old/b.ts': 'export const b: number = 2\n'
  })
  symlinkSync(join(root, 'node_modules'), join(top, 'node_modules'))
  return top
}

t.test('build: done once → current, until a source is changed or added', async t => {
  const top = project(t.testdir())
  t.notOk(buildIsCurrent(top))
  await build(top)
  t.ok(buildIsCurrent(top))
  t.ok(existsSync(join(top, 'build/model/a.js')))
  utimesSync(join(top, 'model/a.ts'), 1, 1)
  t.notOk(buildIsCurrent(top), 'a changed modification time')
  await build(top)
  writeFileSync(join(top, 'model/c.ts'), 'export const c = 3\n')
  t.notOk(buildIsCurrent(top), 'a new source')
})

t.test('build: done → the bundler’s service ends, although the process goes on', async t => {
  const top = project(t.testdir())
  writeTree(top, {
    'console/index.html': '',
    'console/main.tsx': '',
    'console/style.css': '',
    'start.mjs': `import { subscribe } from 'node:diagnostics_channel'
      const children = []
      subscribe('child_process', ({ process }) => children.push(process))
      const { build } = await import(${JSON.stringify(pathToFileURL(join(root, 'scripts/build.mjs')).href)})
      await build(process.argv[2])
      console.log(children.filter(child => child.spawnargs.some(word => word.startsWith('--service'))).map(child => child.killed).join())`
  })
  t.strictSame(await runScript(join(top, 'start.mjs'), [top]), { status: 0, stdout: 'true\n', stderr: '' })
})

t.test('build: the package has a command → it is executable', { skip: process.platform === 'win32' }, async t => {
  const top = project(t.testdir())
  writeTree(top, { 'package.json': '{"name":"small","type":"module","bin":{"a":"build/model/a.js"}}' })
  await build(top)
  t.equal(statSync(join(top, 'build/model/a.js')).mode & 0o111, 0o111)
})

t.test('build: a source was deleted → its output is deleted, too', async t => {
  const top = project(t.testdir())
  await build(top)
  rmSync(join(top, 'model/old'), { recursive: true })
  t.notOk(buildIsCurrent(top))
  await build(top)
  t.notOk(existsSync(join(top, 'build/model/old')))
  t.ok(existsSync(join(top, 'build/model/a.js')))
})

t.test('build: a type error → reported with its place; nothing is written, and the build is not current', async t => {
  const top = project(t.testdir())
  await build(top)
  writeFileSync(join(top, 'model/a.ts'), "export const a: number = 'one'\n")
  writeFileSync(join(top, 'model/c.ts'), 'export const c = 3\n')
  await rejectsWith(t, build(top), { message: /model\/a\.ts\(1,14\): error TS2322/ })
  t.notOk(existsSync(join(top, 'build/model/c.js')))
  t.notOk(buildIsCurrent(top))
})

t.test('packages: no stamp, or that of another lockfile → not current', async t => {
  const top = t.testdir({ 'package-lock.json': '{}', node_modules: {} })
  t.notOk(dependenciesAreCurrent(top))
  writeFileSync(join(top, 'node_modules/.carillon-dependencies'), 'another\n')
  t.notOk(dependenciesAreCurrent(top))
})

t.test('lockfile: optional packages of other platforms are missing → added, with the platform from their names', async t => {
  const lock = {
    packages: {
      '': { name: 'x' },
      'node_modules/tool': {
        version: '1.0.0',
        dev: true,
        optionalDependencies: {
          '@tool/linux-x64-musl': '1.0.0',
          '@tool/darwin-arm64': '1.0.0',
          '@tool/linux-x64': '1.0.0',
          '@tool/wasm': '1.0.0',
          'ranged-linux-x64': '^1.0.0'
        }
      },
      'node_modules/@tool/linux-x64': { version: '1.0.0', optional: true }
    } as Record<string, object>
  }
  t.same(completeLockfile(lock), ['@tool/linux-x64-musl', '@tool/darwin-arm64'])
  t.same(lock.packages['node_modules/@tool/linux-x64-musl'], {
    version: '1.0.0',
    os: ['linux'],
    cpu: ['x64'],
    libc: ['musl'],
    dev: true,
    optional: true
  })
  t.same(lock.packages['node_modules/@tool/darwin-arm64'], {
    version: '1.0.0',
    os: ['darwin'],
    cpu: ['arm64'],
    dev: true,
    optional: true
  })
  t.same(completeLockfile(lock), [], 'nothing is left to add')
})

t.test('lockfile: that of this project → complete', async t => {
  t.same(completeLockfile(JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))), [])
})

t.test('lockfile: any Node version that Carillon supports → every package accepts it, so npm does not warn', async t => {
  const { satisfies } = createRequire(join(root, 'node_modules/fastify/package.json'))('semver') as {
    satisfies(version: string, range: string): boolean
  }
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { version: string; dev?: boolean; engines?: { node?: string } }>
  }
  const refused = Object.entries(packages).flatMap(([path, { version, dev, engines }]) =>
    // Development tools may require later minor versions.
    (dev === true ? ['20.19.0', '22.13.0', '24.0.0'] : ['20.15.0', '22.2.0', '24.0.0'])
      .filter(node => !satisfies(node, engines?.node ?? '*'))
      .map(node => `${path} ${version} refuses Node ${node}`)
  )
  t.ok(Object.keys(packages).length > 100)
  t.strictSame(refused, [])
})

t.test('lock: several tasks at once → they run one after the other', async t => {
  const path = join(t.testdir(), '.setup/lock')
  let inside = 0
  let insideMax = 0
  await Promise.all(
    Array.from({ length: 4 }, () =>
      exclusively(path, async () => {
        insideMax = Math.max(insideMax, ++inside)
        await new Promise(resolve => setImmediate(resolve))
        inside--
      })
    )
  )
  t.equal(insideMax, 1)
  t.notOk(existsSync(path))
})

t.test('lock: its holder was killed → the next task takes it over', async t => {
  const top = t.testdir()
  const path = join(top, 'lock')
  const holder = spawn(
    process.execPath,
    [
      '--input-type=module',
      '-e',
      `import { exclusively } from ${JSON.stringify(pathToFileURL(join(root, 'scripts/exclusive.mjs')).href)}
       await exclusively(${JSON.stringify(path)}, () => { console.log('held'); return new Promise(() => setInterval(() => {}, 1e6)) })`
    ],
    { stdio: ['ignore', 'pipe', 'inherit'] }
  )
  t.teardown(() => holder.kill('SIGKILL'))
  await new Promise(resolve => holder.stdout.once('data', resolve))
  t.ok(existsSync(path))
  holder.kill('SIGKILL')
  await new Promise(resolve => holder.once('exit', resolve))
  t.equal(await exclusively(path, async () => 'mine'), 'mine')
  t.notOk(existsSync(path))
})

t.test('lock: it was touched in the future, and its process id is in use again → taken over', async t => {
  const path = join(t.testdir({ lock: `${process.pid} before-the-power-cut\n` }), 'lock')
  const tomorrow = new Date(Date.now() + 86_400_000)
  utimesSync(path, tomorrow, tomorrow)
  t.equal(await exclusively(path, async () => 1), 1)
})

t.test('checkout: no lockfile in any folder above the tests → an error', async t => {
  const copy = join(await folderFor(t), 'checkout.mjs')
  writeFileSync(copy, readFileSync(new URL('checkout.js', import.meta.url)))
  await rejectsWith(t, import(pathToFileURL(copy).href), { message: /^no package-lock\.json above/ })
})

t.test('lock: the work fails → the lock is released', async t => {
  const path = join(t.testdir(), 'lock')
  await rejectsWith(
    t,
    exclusively(path, async () => {
      throw new Error('no')
    }),
    { message: 'no' }
  )
  t.equal(await exclusively(path, async () => 1), 1)
})

t.test('node: the version is too old → one sentence says which is needed, exit 1', async t => {
  const top = t.testdir({ 'old.mjs': '' })
  mkdirSync(join(top, 'scripts'))
  writeFileSync(
    join(top, 'old.mjs'),
    `Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '18.19.0' } })
     await import(${JSON.stringify(pathToFileURL(join(root, 'scripts/node-version.mjs')).href)})`
  )
  const { status, stderr } = await runScript(join(top, 'old.mjs'), [])
  t.equal(status, 1)
  t.match(stderr, 'Carillon needs Node 20.15+ or Node 22.2 or newer')
})

t.test('node: 22.7, which corrupts text → the scripts and the client refuse it', async t => {
  const script = join(t.testdir(), 'faulty.mjs')
  writeFileSync(
    script,
    `Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '22.7.0' } })
     await import(process.argv[2])`
  )
  for (const file of ['scripts/node-version.mjs', 'build/api/client/index.js']) {
    const { status, stderr } = await runScript(script, [pathToFileURL(join(root, file)).href])
    t.equal(status, 1, file)
    t.match(stderr, /Carillon .* 22\.7/)
  }
})

t.test('CommonJS build: a stray file at the top → its declarations are not shipped', async t => {
  const { isShippedDeclaration } = await loadScript<{ isShippedDeclaration: (path: string) => boolean }>('commonjs.mjs')
  const paths = ['index.d.ts', 'try.d.ts', 'api/a.d.ts', 'api/a.js', 'test/a.d.ts']
  t.strictSame(paths.filter(isShippedDeclaration), ['index.d.ts', 'api/a.d.ts'])
})
