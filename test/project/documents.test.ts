import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { leafCommands } from '../../cli/command-document.ts'
import { wholeProgram } from '../../cli/command-line.ts'
import { allCommands } from '../../cli/commands.ts'
import type { Terminal } from '../../cli/terminal.ts'
import { faultStatus } from '../../model/fault.ts'
import { keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { dataThreadOf, type HostView } from '../../actors/ring/ring-view.ts'
import { examplesOf } from '../cluster/examples/document-examples.ts'
import { read, root } from './checkout.ts'
import { keyExamples } from './key-examples.ts'

t.test('docs/errors.md: exactly one heading for each code of model/fault.ts, each with its three parts', async t => {
  const sections = read('docs/errors.md').split(/^## /m).slice(1)
  const codes = sections.map(section => section.slice(0, section.indexOf('\n')).replaceAll('`', ''))
  t.same(codes.toSorted(), Object.keys(faultStatus).toSorted())
  for (const [index, section] of sections.entries()) {
    for (const part of ['Cause', 'Your data', 'What to do']) t.match(section, `- **${part}**: `, `${codes[index]}: ${part}`)
  }
})

t.test('docs/errors.md: the table has the HTTP status of each code', async t => {
  const rows = [...read('docs/errors.md').matchAll(/^\| `(\w+)` \| (\d+) \|/gm)].map(([, code, status]) => [code, Number(status)])
  t.same(Object.fromEntries(rows), { ...faultStatus })
})

t.test('docs/nats.md: its test values for a key → the position, partition and thread that hosts compute', async t => {
  t.equal(keyExamples.length, 4)
  for (const { bucket, key, ...shown } of keyExamples) {
    const position = positionOf(keyOfText(bucket, key))
    const partition = partitionOf(position, 256)
    t.same(shown, { position, partition, thread: dataThreadOf({ threads: 3 } as HostView, partition) })
  }
})

t.test('the two glossaries: each term is explained once', async t => {
  const glossaries = read('docs/glossary.md') + read('docs/internals/glossary.md')
  const terms = [...glossaries.matchAll(/\*\*([^*]+)\*\*/g)].map(([, term = '']) => term.toLowerCase())
  t.same(
    terms.filter((term, index) => terms.indexOf(term) !== index),
    []
  )
  for (const term of [
    'dot',
    'sibling',
    'context',
    'preference list',
    'hint',
    'handoff',
    'incarnation',
    'epoch',
    'tombstone',
    'vnode',
    'receipt'
  ])
    t.ok(terms.includes(term), term)
})

t.test('documents: each npm command → it exists', async t => {
  const scripts = Object.keys((JSON.parse(read('package.json')) as { scripts: Record<string, string> }).scripts)
  for (const name of markdownFiles()) {
    const text = read(name)
    for (const [, script] of text.matchAll(/\bnpm run ([a-z][a-z:-]*)/g))
      t.ok(scripts.includes(script ?? ''), `${name}: npm run ${script}`)
  }
  for (const script of ['start', 'test', 'build', 'lint', 'format']) t.ok(scripts.includes(script), script)
})

t.test('documents: each carillon command shown → exists, with its options', async t => {
  const known = leafCommands(await wholeProgram(allCommands, {} as Terminal))
  for (const name of markdownFiles().filter(name => !name.startsWith('docs/decisions'))) {
    for (const [, line = ''] of read(name).matchAll(/(?:^(?: {4})?|&& )(?:npx )?carillon ([a-z][^#\n|&`]*)/gm)) {
      const [first, second] = line.trim().split(/ +/)
      const command = [`${first} ${second}`, first, `${first} create`, `${first} list`]
        .map(words => known.find(([each]) => each === words)?.[1])
        .find(each => each !== undefined)
      t.ok(command !== undefined, `${name}: carillon ${line}`)
      const options = ['--help', ...(command?.options.map(({ long }) => long) ?? [])]
      for (const [option] of line.matchAll(/--[a-z][a-z-]+/g))
        t.ok(options.includes(option), `${name}: ${option} of carillon ${line}`)
    }
  }
})

t.test('docs/concepts.md: each technique → names its code, and has commands that the command line accepts', async t => {
  const sections = read('docs/concepts.md').split(/^## /m).slice(1)
  t.ok(sections.length > 10, `${sections.length} techniques`)
  for (const section of sections) {
    const [technique] = section.split('\n')
    // readme.test.ts checks that the paths exist.
    t.match(section, /^Code: `\w+\//m, `${technique}: code`)
    const lines = examplesOf(section).flatMap(({ code }) => code.split('\n'))
    t.ok(lines.length > 0, `${technique}: commands`)
    for (const line of lines) {
      const program = (await wholeProgram(allCommands, {} as Terminal)).exitOverride()
      for (const command of program.commands) command.exitOverride()
      for (const [, command] of leafCommands(program)) command.exitOverride().action(() => {})
      const words = line.replace(/^npx carillon | +#.*|'/g, '').split(' ')
      await t.resolves(program.parseAsync(words, { from: 'user' }), line)
    }
  }
})

t.test('documents: a local cluster that differs from that of npm start → it has its own data directory', async t => {
  for (const name of markdownFiles().filter(name => !name.startsWith('docs/decisions'))) {
    for (const [line] of read(name).matchAll(/^(?: {4})?(?:npx )?carillon dev --.*/gm)) {
      if (/ --(datacenters|autoscale|base-port) [0-9]/.test(line)) t.match(line, / --data /, `${name}: ${line}`)
    }
  }
})

t.test('docs/decisions: numbered without gaps, each with context, decision and consequences', async t => {
  const names = readdirSync(join(root, 'docs/decisions'))
    .filter(name => name !== 'README.md')
    .toSorted()
  for (const [index, name] of names.entries()) {
    t.match(name, new RegExp(`^${String(index + 1).padStart(4, '0')}-[a-z0-9-]+\\.md$`))
    const headings = [...read(`docs/decisions/${name}`).matchAll(/^## (.*)$/gm)].map(match => match[1])
    for (const part of ['Context', 'Decision', 'Consequences']) t.ok(headings.includes(part), `${name}: ${part}`)
  }
})

/** Markdown files at the top and in docs/. */
function markdownFiles(): string[] {
  const top = readdirSync(root).filter(name => name.endsWith('.md'))
  const docs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).filter(name => name.endsWith('.md'))
  return [...top, ...docs.map(name => `docs/${name}`)]
}
