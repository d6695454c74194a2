// test: gate
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { examplesOf, ofThisBuild, run } from '../cluster/examples/document-examples.ts'
import { startJetStream } from '../cluster/embedded/started-program.ts'
import { read } from './checkout.ts'

const waitMs = 60_000
const imports = /^import .*$/gm

function outputOf(t: Test, code: string): Promise<string> {
  const file = join(t.testdir(), 'recipe.mjs')
  const testing = new URL('../../deploy/testing/test-store.js', import.meta.url).href
  writeFileSync(file, ofThisBuild(code).replace('carillon/testing', testing).replace('@nats-io/transport-node', 'nats'))
  return run(process.execPath, [file], waitMs)
}

t.test('docs/recipes.md: each recipe → prints what the page shows', async t => {
  const [start, ...recipes] = examplesOf(read('docs/recipes.md').replaceAll('127.0.0.1:4222', await startJetStream(t)))
  const blocks = recipes.flatMap(({ code }) => [...(code.match(imports) ?? []), `{\n${code.replace(imports, '')}\n}`])
  t.equal(recipes.length, 9)
  t.equal(await outputOf(t, [start!.code, ...blocks].join('\n')), recipes.map(({ printed }) => `${printed}\n`).join(''))
})

t.test('docs/jobs.md: its examples, as one program → it prints what the page shows, and ends', async t => {
  const examples = examplesOf(read('docs/jobs.md')).filter(({ language }) => language === 'js')
  const shown = examples.flatMap(({ printed }) => (printed === '' ? [] : `${printed}\n`))
  t.equal(shown.length, 2)
  t.equal(await outputOf(t, examples.map(({ code }) => code).join('\n')), shown.join(''))
})

t.test('examples/jobs: its test → passes', async t => {
  const file = fileURLToPath(new URL('../../examples/jobs/shop.test.js', import.meta.url))
  t.match(await run(process.execPath, [file], waitMs), /pass 1\n/)
})
