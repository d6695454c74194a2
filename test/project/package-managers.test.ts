// test: soak, own process, seconds 2400
import { copyFileSync, existsSync, mkdtempSync, readdirSync, realpathSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { transformSync } from 'esbuild'
import t from 'tap'
import { read, writeTree } from './checkout.ts'
import { cannotRun, checkApp, copySource, program, type Run, runnerWith, secrets, unreachable } from './user-project.ts'

/** Outside the checkout, so that Node does not find its packages. */
const top = realpathSync(mkdtempSync(join(tmpdir(), 'carillon-managers-')))
t.teardown(() => rmSync(top, { recursive: true, force: true }))
const source = join(top, 'source')
const variables = {
  URL: pathToFileURL(source).href,
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  pnpm_config_store_dir: join(top, 'pnpm-store'),
  pnpm_config_cache_dir: join(top, 'pnpm-cache')
}
const tools = { old: ['npm@10'], current: [`node-linux-${process.arch}@24`, 'npm@12', 'pnpm@12'] }
const using = (name: keyof typeof tools): Run => runnerWith([join(top, name, 'node_modules/.bin')], variables)
const managers = [
  { name: 'npm', major: 10, run: using('old') },
  { name: 'npm', major: 12, run: using('current') },
  { name: 'pnpm', major: 12, run: using('current') }
]

function documented(page: string, start: string, part: string): string {
  const line = read(page)
    .split('\n')
    .find(each => each.startsWith(start) && each.includes(part))
  if (line === undefined) throw new Error(`${page} has no command "${start} … ${part}"`)
  return line
}

/** @returns what it has printed @throws {Error} if the command fails */
async function shell(run: Run, folder: string, command: string): Promise<string> {
  const { status, stdout, stderr } = await run(folder, 'sh', '-c', command)
  if (status !== 0) throw new Error(`${command} ended with ${status}:\n${stdout}${stderr}`)
  return stdout + stderr
}

/** The files of an installed package, without those that only `npm pack` adds, or that are named by a hash. */
function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(path => !/^node_modules|^build\/sbom\.json$|-[A-Z\d]{8}\./.test(path) && statSync(join(folder, path)).isFile())
    .sort()
}

t.test('the manual’s commands → each package manager installs the same files, and they run', async t => {
  const run = runnerWith([], variables)
  if (process.platform !== 'linux' || (await run(top, 'git', '--version')).status !== 0)
    return cannotRun(t, 'it needs Linux and git')
  for (const [name, packages] of Object.entries(tools)) {
    const { status, stderr } = await run(top, 'npm', 'install', '--prefix', join(top, name), ...packages)
    if (status !== 0 && unreachable.test(stderr)) return cannotRun(t, `the npm registry is unreachable: ${stderr}`)
    t.equal(status, 0, stderr)
  }
  t.match(await shell(using('current'), top, 'node --version'), /^v24\./)
  copySource(source)
  writeTree(source, secrets)
  const author = '-c user.name=Test -c user.email=test@localhost -c commit.gpgSign=false'
  await shell(run, source, `git init --quiet && git add --all --force && git ${author} commit --quiet --message All`)
  writeTree(top, { 'my-app/package.json': '{}' })
  const tarball = `carillon-${(JSON.parse(read('package.json')) as { version: string }).version}.tgz`
  let packed: Promise<string> | undefined
  let shipped: string[] | undefined

  t.jobs = 4
  for (const origin of ['git+', tarball])
    for (const { name, major, run } of managers)
      void t.test(`${name} ${major}, from ${origin}`, async t => {
        const app = mkdtempSync(join(top, `${name}-${major}-`))
        writeTree(app, {
          'package.json': '{"name":"app","private":true,"type":"module"}',
          'build/main.js': transformSync(program, { loader: 'ts' }).code
        })
        t.equal(Number.parseInt(await shell(run, app, `${name} --version`), 10), major)
        if (origin === tarball) {
          await (packed ??= shell(using('current'), source, documented('README.md', 'npm ci', 'npm pack')))
          copyFileSync(join(top, 'my-app', tarball), join(app, tarball))
        }
        t.notMatch(await shell(run, app, documented('docs/typescript.md', `${name} `, origin)), 'EBADENGINE')
        const installed = join(app, 'node_modules/carillon')
        t.strictSame(
          [...Object.keys(secrets), 'test', 'build/test'].filter(path => existsSync(join(installed, path))),
          []
        )
        const files = filesIn(installed)
        t.strictSame(files, (shipped ??= files))
        await checkApp(t, run, app, 'node')
      })
})
