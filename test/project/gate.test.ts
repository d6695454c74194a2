import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { changeKinds } from '../../simulation/ring-changes/change-kinds.ts'
import { loadScript, read, root, runScript } from './checkout.ts'

interface TestFile {
  readonly name: string
}
interface Part {
  readonly name: string
  readonly tests?: (file: TestFile) => boolean
  readonly commands?: readonly string[]
  readonly natsServer?: unknown
}

const { findFiles } = await loadScript<{ findFiles: (build: string) => TestFile[] }>('test-files.mjs')
const { partsNamed, runParts } = await loadScript<{
  partsNamed: (word: string) => Part[]
  runParts: (parts: Part[], passes: (part: Part) => boolean) => Promise<{ failed: string[]; left: string[] }>
}>('ci-parts.mjs')

const files = findFiles(join(root, 'build'))
const [gate, release] = [partsNamed('gate'), partsNamed('release')]
const namesOf = (all: readonly { name: string }[]): string[] => all.map(({ name }) => name)
const filesOf = (parts: Part[]): string[] => namesOf(parts.flatMap(({ tests }) => (tests ? files.filter(tests) : [])))

t.test('gate: a test file → runs in exactly one stage or part, apart from repeats on another nats-server', async t => {
  const sources = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.test.ts') && !name.startsWith('frameworks'))
    .map(name => `test/${name}`)
  t.ok(sources.length > 700, `${sources.length} files`)
  t.strictSame(filesOf([...gate, ...release].filter(part => part.natsServer === undefined)).sort(), sources.sort())
})

t.test('release: a kind of ring change → runs in exactly one part for each placement', async t => {
  for (const placement of ['teams', 'spread']) {
    const commands = partsNamed(`ring-changes-${placement}`).flatMap(part => part.commands ?? [])
    const kinds = commands.flatMap(command => /--ring-changes (\S+)/.exec(command)![1]!.split(','))
    t.strictSame(kinds.sort(), Object.keys(changeKinds).sort(), placement)
  }
})

t.test('gate: a part of tests → has files', async t => {
  t.strictSame(namesOf([...gate, ...release].filter(({ tests }) => tests !== undefined && !files.some(tests))), [])
})

t.test('gate: an invariant → is in the name of a test that each change runs', async t => {
  const invariants = [...read('docs/internals/testing.md').matchAll(/^\| I(\d+) \|/gm)].map(([, number]) => Number(number))
  const titles = filesOf(gate).flatMap(name => read(name).match(/\.test\(\s*['"`].*/g) ?? [])
  const ranges = [...titles.join('\n').matchAll(/\bI(\d+)(?: to I(\d+))?\b/g)]
  const isNamed = (number: number) => ranges.some(([, first, last = first]) => Number(first) <= number && number <= Number(last))
  t.ok(invariants.length > 50, `${invariants.length} invariants`)
  t.strictSame(
    invariants.filter(number => !isNamed(number)),
    []
  )
})

t.test('gate: the programs and the data of the last release → are tried for each change', async t => {
  const inGate = filesOf(gate)
  for (const name of [
    'cluster/upgrades/mixed-versions',
    'cluster/upgrades/earlier-data',
    'project/entry-points',
    'project/package'
  ])
    t.ok(inGate.includes(`test/${name}.test.ts`), name)
})

t.test('gate: a stage fails → it is not tried again, and no later one runs', async t => {
  const ran: string[] = []
  const outcome = await runParts(gate, ({ name }) => ran.push(name) !== 2)
  t.strictSame(ran, ['lint', 'quick'])
  t.strictSame(outcome, { failed: ['quick'], left: namesOf(gate.slice(2)) })
})

t.test('release: two parts fail → all run, and both are named', async t => {
  const failed = ['units', 'dense']
  t.strictSame(await runParts(release, ({ name }) => !failed.includes(name)), { failed, left: [] })
})

t.test('parts: the first words of a name → all such parts; an unknown name → refused with the list', async t => {
  const list = (...words: string[]) => runScript('ci.mjs', ['--list', ...words])
  t.strictSame(JSON.parse((await list('mutants', 'lint')).stdout), ['lint', 'mutants-1', 'mutants-2', 'mutants-3'])
  t.strictSame(JSON.parse((await list()).stdout), namesOf(gate))
  const { status, stderr } = await list('lint', 'seed')
  t.equal(status, 1)
  t.match(stderr, /There is no part seed\.[^]*seeds-jobs/)
})
