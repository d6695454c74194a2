// test: gate, own process, seconds 1000
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { positionInModule as positionInCheckout } from '../../ops/profile/bundle-positions.ts'
import { fits, including } from '../patterns.ts'
import { read, root, writeTree } from './checkout.ts'
import { cannotRun, checkApp, copySource, program, runnerWith, secrets, unreachable } from './user-project.ts'

interface Packed {
  readonly filename: string
  readonly files: readonly { readonly path: string; readonly mode: number }[]
}

const run = runnerWith()
const installOptions = ['--prefer-offline', '--no-audit', '--no-fund']

/** Outside the checkout, so that Node does not find its packages. */
const top = realpathSync(mkdtempSync(join(tmpdir(), 'carillon-package-')))
t.teardown(() => rmSync(top, { recursive: true, force: true }))
const [source, app] = [join(top, 'source'), join(top, 'app')]

/** The files that are needed to use a path of `deploy/`: the file itself, or those in the folder. */
function deployFilesAt(path: string): string[] {
  if (!statSync(join(source, path)).isDirectory()) return [path]
  return readdirSync(join(source, path))
    .filter(name => !/^\.|^secrets$|\.(?:pem|token|test\.yaml)$/.test(name))
    .flatMap(name => deployFilesAt(join(path, name)))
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

copySource(source)
writeTree(app, {
  'package.json': '{"name":"app","private":true,"type":"module"}',
  'main.ts': program
})

t.test('npm pack: a checkout with an outdated build and secrets → a new build is packed, and nothing else', async t => {
  symlinkSync(join(root, 'node_modules'), join(source, 'node_modules'))
  writeTree(source, {
    ...secrets,
    'build/index.js': 'old',
    'build/gone.js': 'old',
    'build/deploy/token': 'secret'
  })
  const { status, stdout, stderr } = await run(source, 'npm', 'pack', '--json', '--pack-destination', top)
  t.equal(status, 0, stderr)
  // Before npm 12, this is a list.
  const [packed] = Object.values(JSON.parse(stdout) as Record<string, Packed>)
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
  await checkApp(t, run, app)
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
