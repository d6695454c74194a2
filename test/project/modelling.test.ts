import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { examplesOf, ofThisBuild, run } from '../cluster/document-examples.ts'
import { read } from './checkout.ts'

t.test('docs/modelling.md: each recipe → prints what the page shows', async t => {
  const examples = examplesOf(read('docs/modelling.md'))
  const file = join(t.testdir(), 'recipe.mjs')
  const testing = new URL('../../deploy/testing/test-store.js', import.meta.url).href
  writeFileSync(file, ofThisBuild(examples.map(({ code }) => code).join('\n')).replace('carillon/testing', testing))
  const shown = examples.slice(1).map(({ printed }) => `${printed}\n`)
  t.equal(shown.length, 6)
  t.equal(await run(process.execPath, [file]), shown.join(''))
})
