// test: gate
import { execFile } from 'node:child_process'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import t, { type Test } from 'tap'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { fits } from '../patterns.ts'
import { type Outcome, read, root, writeTree } from './checkout.ts'

const entryPoints = Object.keys((JSON.parse(read('package.json')) as { exports: object }).exports)
  .filter(name => !name.endsWith('.json'))
  .map(name => name.replace('.', 'carillon'))

/** A project in which `carillon` is this checkout. */
function projectOf(t: Test, files: Record<string, string>): string {
  const folder = temporaryDirectory(t)
  writeTree(folder, files)
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(root, join(folder, 'node_modules/carillon'))
  symlinkSync(join(root, 'node_modules/keyv'), join(folder, 'node_modules/keyv'))
  return folder
}

function node(cwd: string, ...args: string[]): Promise<Outcome> {
  return new Promise(resolve => {
    execFile(process.execPath, args, { cwd }, (error, stdout, stderr) =>
      resolve({ status: error === null ? 0 : 1, stdout, stderr })
    )
  })
}

const bothWays = `import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
const require = createRequire(import.meta.url)

for (const name of ${JSON.stringify(entryPoints.filter(name => name !== 'carillon/keyv'))}) {
  const imported = await import(name)
  for (const [member, value] of Object.entries(require(name)))
    if (member !== '__esModule') assert.equal(imported[member], value, name + ': ' + member)
}
const { BadRequest, KeyExists } = await import('carillon/client')
for (const store of [await require('carillon').openStore({ data: 'data' }), await require('carillon/testing').testStore()]) {
  await store.bucket('bells').create('big', 'dong')
  await assert.rejects(store.bucket('bells').create('big', 'ding'), KeyExists)
  for (const load of [require, name => import(name)]) {
    const { createKeyv } = await load('carillon/keyv')
    assert.ok(createKeyv(store) instanceof (await load('keyv')).Keyv)
    assert.throws(() => createKeyv(store, { tune: 1 }), BadRequest)
  }
  await store.close()
}
`

for (const flags of process.features.require_module ? [[], ['--no-experimental-require-module']] : [[]])
  t.test(`${['node', ...flags].join(' ')}: import and require → the same classes, and the Keyv of the caller`, async t => {
    const { status, stderr } = await node(projectOf(t, { 'main.mjs': bothWays }), ...flags, 'main.mjs')
    t.equal(status, 0, stderr)
  })

const typed = `${entryPoints.map((name, index) => `export * as entry${index} from '${name}'`).join('\n')}
import type { Store } from 'carillon'
import Sessions from 'carillon/express-session'
import { createKeyv } from 'carillon/keyv'
import Limits from 'carillon/rate-limit'
import type { Keyv } from 'keyv'
export const adapt = (store: Store): [Keyv, Sessions, Limits] => [createKeyv(store), new Sessions({ store }), new Limits({ store })]
`

t.test('types: CommonJS and ES modules in one node16 project → both compile, and share the type of a store', async t => {
  const shared = "import * as other from './a.cjs'\nexport const pass = (store: Store) => other.adapt(store)"
  const folder = projectOf(t, { 'a.cts': typed, 'b.mts': typed + shared })
  const compiler = join(root, 'node_modules/typescript/bin/tsc')
  const { status, stdout } = await node(folder, compiler, '--module', 'node16', '--strict', '--noEmit', 'a.cts', 'b.mts')
  t.equal(status, 0, stdout)
})

t.test('openStore and startHost in a bundle, ESM or CommonJS → the error says to mark the package as external', async t => {
  const program = `import { openStore, startHost } from 'carillon'
for (const start of [openStore, startHost]) start({ data: 'data' }).catch(error => console.log(error.message))`
  const folder = projectOf(t, { 'main.js': program })
  for (const format of ['esm', 'cjs'] as const) {
    const outfile = join(folder, format === 'esm' ? 'out.mjs' : 'out.cjs')
    await build({ entryPoints: [join(folder, 'main.js')], outfile, format, bundle: true, platform: 'node', logLevel: 'error' })
    fits(t, await node(folder, outfile), { stdout: /^openStore .*--external:carillon.*\nstartHost .*--external:carillon/ })
  }
})
