import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { read, root } from './checkout.ts'

const { mutants, mutated } = (await import(pathToFileURL(join(root, 'scripts/mutant-list.mjs')).href)) as {
  mutants: Record<string, { edits: readonly (readonly [file: string, text: string, replacement: string])[] }>
  mutated: (name: string, file: string, source: string) => string
}

for (const [name, { edits }] of Object.entries(mutants))
  t.test(`mutants: ${name} → each edit still fits its file`, async t => {
    for (const [file] of edits) t.not(mutated(name, file, read(file)), read(file), file)
  })

t.test('mutants: the text of an edit is gone → the error names the mutant and the file', async t => {
  const [name, { edits }] = Object.entries(mutants)[0]!
  t.throws(() => mutated(name, edits[0]![0], ''), new RegExp(`the mutant ${name} no longer fits ${edits[0]![0]}`))
})
