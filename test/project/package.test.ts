// test: gate, own process, seconds 1000
import { execFile, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { positionInModule as positionInCheckout } from '../../ops/profile/bundle-positions.ts'
import { fits, including } from '../patterns.ts'
import { type Outcome, read, root, writeTree } from './checkout.ts'

interface Packed {
  readonly filename: string
  readonly files: readonly { readonly path: string; readonly mode: number }[]
}

const installOptions = ['--prefer-offline', '--no-audit', '--no-fund']
/** What npm prints if the registry is unreachable and its cache lacks a package. */
const unreachable =
  /\b(?:ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EIDLETIMEOUT|ERR_SOCKET_TIMEOUT|ENETUNREACH|ENOTCACHED)\b/

/** Outside the checkout, so that Node does not find its packages. */
const top = realpathSync(mkdtempSync(join(tmpdir(), 'carillon-package-')))
t.teardown(() => rmSync(top, { recursive: true, force: true }))
const [source, app] = [join(top, 'source'), join(top, 'app')]

const program = `import { connect, startHost, type Found, type Host } from 'carillon'
import { threadAddressOf, type ThreadSpec } from 'carillon/runtime'
import { Simulation } from 'carillon/simulation'
import { testStore } from 'carillon/testing'

const host: Host = await startHost({ name: 'one', data: './data', httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0, threads: 1 })
const store = await connect({ servers: host.nats })
const bells = store.bucket<{ sound: string }>('bells')
await bells.put('big', { sound: 'dong' })
const found: Found<{ sound: string }> | undefined = await bells.get('big')
const name: ThreadSpec['name'] = threadAddressOf('one', 'two')
await store.close()
await host.stop()
const inMemory = await testStore()
await inMemory.bucket('bells').set('small', 'ding', { ttl: 60 })
await inMemory.advance(60_000)
for await (const key of inMemory.bucket('bells').keys()) throw new Error(key + ' has not expired')
console.log('found', found?.value.sound, name, typeof Simulation)
`

/** Runs a command as a user would: without the variables that npm and git set for the scripts of this checkout. */
function run(folder: string, command: string, ...args: string[]): Promise<Outcome> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^GIT_|^npm_(?!config_)|^npm_config_local_prefix$/.test(name))
  return new Promise(resolve => {
    execFile(
      command,
      args,
      { cwd: folder, env: Object.fromEntries(inherited), maxBuffer: 16 * 1024 * 1024 },
      (error, stdout, stderr) => resolve({ status: error === null ? 0 : Number(error.code ?? 1), stdout, stderr })
    )
  })
}

/** Copies this checkout without generated files. */
function copySource(): void {
  const made = readFileSync(join(root, '.gitignore'), 'utf8').replaceAll('/\n', '\n').split('\n')
  for (const name of readdirSync(root))
    if (name !== '.git' && !made.includes(name)) cpSync(join(root, name), join(source, name), { recursive: true })
}

/** Spares an installation from git the development tools that a build does not need. */
function dropTools(): void {
  const manifest = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8')) as { devDependencies: Record<string, string> }
  const forBuild = ['typescript', 'esbuild', 'preact', 'uplot', 'eventsource-parser']
  const devDependencies = Object.fromEntries(forBuild.map(name => [name, manifest.devDependencies[name]]))
  writeFileSync(join(source, 'package.json'), JSON.stringify({ ...manifest, devDependencies }))
}

/** The files that are needed to use a path of `deploy/`: the file itself, or those in the folder. */
function deployFilesAt(path: string): string[] {
  if (!statSync(join(source, path)).isDirectory()) return [path]
  return readdirSync(join(source, path))
    .filter(name => !/^\.|^secrets$|\.(?:pem|token|test\.yaml)$/.test(name))
    .flatMap(name => deployFilesAt(join(path, name)))
}

/** On a build server, a test that cannot run fails. */
function cannotRun(t: Test, why: string): void {
  if (process.env.CI === 'true') t.fail(why)
  else t.pass('not run', { skip: why })
}

/** @returns false if the registry is unreachable */
async function install(t: Test, what: string): Promise<boolean> {
  const { status, stderr } = await run(app, 'npm', 'install', ...installOptions, what)
  if (status !== 0 && unreachable.test(stderr)) {
    cannotRun(t, `the npm registry is unreachable: ${stderr}`)
    return false
  }
  t.equal(status, 0, stderr)
  t.notMatch(stderr, 'EBADENGINE')
  return true
}

async function checkApp(t: Test): Promise<void> {
  const [ran, version] = await Promise.all([
    run(app, process.execPath, 'build/main.js'),
    run(app, 'npx', '--no-install', 'carillon', '--version')
  ])
  fits(t, ran, { status: 0, stdout: /^found dong one\.two function$/m }, ran.stderr)
  fits(t, version, { status: 0, stdout: /^\d+\.\d+\.\d+\n$/ })
}

copySource()
writeTree(app, {
  'package.json': '{"name":"app","private":true,"type":"module"}',
  'main.ts': program
})

t.test('npm pack: a checkout with an outdated build and secrets → a new build is packed, and nothing else', async t => {
  symlinkSync(join(root, 'node_modules'), join(source, 'node_modules'))
  writeTree(source, {
    token: 'secret',
    'tls/host-key.pem': 'secret',
    'data/host-1/data.mdb': '',
    'deploy/compose/secrets/token': 'secret',
    'deploy/prometheus/prometheus.token': 'secret',
    'deploy/kubernetes/base/host-key.pem': 'secret',
    'build/index.js': 'old',
    'build/gone.js': 'old',
    'build/deploy/token': 'secret'
  })
  const { status, stdout, stderr } = await run(source, 'npm', 'pack', '--json', '--pack-destination', top)
  t.equal(status, 0, stderr)
  const [packed] = JSON.parse(stdout) as Packed[]
  const paths = packed!.files.map(file => file.path)
  const { include } = JSON.parse(read('tsconfig.json')) as { include: string[] }
  const rooms = [...include.filter(name => !/^(?:\*.*|bench|chaos|examples|test)$/.test(name)), 'bench/peers'].join('|')
  const wanted = new RegExp(
    `^(?:LICENSE|[A-Z]+\\.md|package\\.json|(?:docs|examples|build/(?:commonjs|console/site))/.+|(?:build/)?(?:index|(?:${rooms})/.+)\\.(?:c?js(?:\\.map)?|(?:d\\.)?ts)|build/sbom\\.json)$`
  )
  const pages = paths.filter(path => path.endsWith('.md'))
  const named = pages
    .flatMap(page => readFileSync(join(source, page), 'utf8').match(/(?<![\w-]|build\/|test\/)deploy\/[\w./-]*\w/g) ?? [])
    // docs/internals/libraries.md names tests by a part of their path.
    .filter(path => !existsSync(join(source, 'test', `${path}.test.ts`)) || existsSync(join(source, path)))
    .flatMap(deployFilesAt)
  t.ok(named.includes('deploy/systemd/carillon.service'), 'the manual names files of deploy/')
  t.strictSame(
    named.filter(path => !paths.includes(path)),
    [],
    'all of them are packed'
  )
  t.ok(
    packed!.files.some(({ path, mode }) => path === 'deploy/kubernetes/update.sh' && (mode & 0o100) !== 0),
    'update.sh is executable'
  )
  t.strictSame(
    paths.filter(path => !wanted.test(path) && !named.includes(path)),
    []
  )
  const needed = ['build/index.js', 'build/deploy/carillon.js', 'build/console/site/index.html', 'build/sbom.json']
  for (const path of ['LICENSE', 'README.md', ...needed]) t.ok(paths.includes(path), path)
  for (const page of pages) {
    for (const [, link = ''] of readFileSync(join(source, page), 'utf8').matchAll(/\]\((?![a-z]+:|#)([^)#\s]+)/g)) {
      const target = join(dirname(page), link, '.')
      const isShipped = paths.some(path => path === target || path.startsWith(`${target}/`))
      t.ok(isShipped, `${page}: ${link}`)
    }
  }
  t.match(readFileSync(join(source, 'build/index.js'), 'utf8'), 'export async function openStore(options) {')
  renameSync(join(top, packed!.filename), join(top, 'carillon.tgz'))
})

t.test('npm install of the tarball → the types compile, a host stores and reads a value, and the command runs', async t => {
  if (!(await install(t, '../carillon.tgz'))) return
  const compiler = join(root, 'node_modules/typescript/bin/tsc')
  const options = ['--strict', '--skipLibCheck', 'false', '--target', 'es2023', '--lib', 'es2023', 'main.ts']
  const [node, bundler] = await Promise.all([
    run(app, process.execPath, compiler, '--module', 'nodenext', '--outDir', 'build', ...options),
    run(app, process.execPath, compiler, '--module', 'esnext', '--moduleResolution', 'bundler', '--noEmit', ...options)
  ])
  fits(t, node, { status: 0, stdout: '' })
  fits(t, bundler, { status: 0, stdout: '' })
  await checkApp(t)
})

t.test('the installed package → has the programs of its workers, and traces of its bundles name its modules', async t => {
  const build = join(app, 'node_modules/carillon/build')
  if (!existsSync(build)) return cannotRun(t, 'the package could not be installed')
  // Workers and child processes load these by URL.
  const jobs = ['seed-job', 'profile-job', 'part-check', 'table-walk', 'nats-echo-thread']
  const names = readdirSync(build, { recursive: true, encoding: 'utf8' })
  for (const job of jobs)
    t.ok(
      names.some(name => name.endsWith(`/${job}.js`)),
      job
    )
  const { positionInModule } = (await import(pathToFileURL(join(build, 'ops/profile/bundle-positions.js')).href)) as {
    positionInModule: typeof positionInCheckout
  }
  const text = 'function profileThread('
  const bundle = names.find(name => /bundles.*\.js$/.test(name) && readFileSync(join(build, name), 'utf8').includes(text))!
  const lines = readFileSync(join(build, bundle), 'utf8').split('\n')
  const line = lines.findIndex(each => each.includes(text))
  const found = positionInModule(pathToFileURL(join(build, bundle)).href, line, lines[line]!.indexOf(text))!
  fits(t, readFileSync(fileURLToPath(found.url), 'utf8').split('\n')[found.line], including(text))
})

t.test('npm install of a git URL → the package is built, and works as well', async t => {
  if (spawnSync('git', ['--version']).status !== 0) return cannotRun(t, 'git is not installed')
  for (const name of ['build', 'node_modules', 'token', 'tls', 'data', '.setup'])
    rmSync(join(source, name), { recursive: true, force: true })
  dropTools()
  await run(source, 'git', 'init', '--quiet')
  await run(source, 'git', 'add', '--all')
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@localhost', '-c', 'commit.gpgSign=false']
  fits(t, await run(source, 'git', ...author, 'commit', '--quiet', '--message', 'All'), { status: 0 })
  if (!(await install(t, `git+${pathToFileURL(source).href}`))) return
  t.notOk(readdirSync(join(app, 'node_modules/carillon/build')).includes('test'))
  await checkApp(t)
})
