import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { fault } from '../../model/fault.ts'
import { fits } from '../patterns.ts'
import { Draw } from './draw.ts'
import { fuzzed, type FuzzedParser, inputOf } from './fuzzed-parser.ts'
import { type Finding, fuzz, tryCase } from './fuzzer.ts'
import { notFuzzed } from './not-fuzzed.ts'
import { parsers } from './parsers.ts'

/** As `npm run fuzz` does with many more. */
const seed = 20_260_101
const inputsEach = 60

t.test('I28: hostile inputs for every parser → accepted or refused in time, without a crash', async t => {
  const findings: Finding[] = []
  const tallies = await fuzz({ parsers, seed, inputsEach, onFinding: finding => findings.push(finding) })
  for (const parser of parsers) await parser.close?.()
  for (const { parser, kind, text, number } of findings)
    t.fail(`npm run fuzz -- --parser '${parser}' --case ${number}`, { kind, text })
  for (const { name, accepted, inputs } of tallies)
    t.ok(accepted > 0 && accepted < inputs, `${name}: some are valid, some are not`)
})

t.test('inputs that are not changed → their checksums are what `seal` writes', async t => {
  for (const { name, make, seal } of parsers) {
    const input = make(new Draw(7))
    if (seal !== undefined && name !== 'import from Redis') t.same(seal(input), input, name)
  }
})

t.test('a source file that decodes something → has a parser here, or a reason why not', async t => {
  const covered = new Set(parsers.flatMap(({ covers }) => covers))
  const files = sourceFiles()
  const decoding = files.filter(path => decodes.test(readFileSync(path, 'utf8')))
  t.ok(decoding.length > 50)
  t.same(
    decoding.filter(path => !covered.has(path) && !(path in notFuzzed)),
    [],
    'add the file to `covers` of a parser in test/fuzz/parsers/, or to test/fuzz/not-fuzzed.ts with a reason'
  )
  const named = [...covered, ...Object.keys(notFuzzed)]
  t.same(
    named.filter(path => !files.includes(path)),
    [],
    'files that are named exist'
  )
  t.same(
    Object.keys(notFuzzed).filter(path => covered.has(path)),
    [],
    'no file is in both lists'
  )
})

t.test(
  'a parser that crashes, stalls, takes memory or changes a prototype → found, reduced, and found again by its number',
  async t => {
    const kept: Buffer[] = []
    const broken = (call: (text: string) => unknown): FuzzedParser =>
      fuzzed<string>({ name: 'broken', covers: [], make: () => 'a quick brown fox', call })
    const cases: [Finding['kind'], (text: string) => unknown][] = [
      [
        'crash',
        text =>
          (text.includes('fox') ? undefined : fault('bad_request', 'no fox')) ?? Reflect.get(JSON.parse(text) as object, 'a')
      ],
      ['memory', text => (text.includes('fox') ? kept.push(Buffer.alloc(takenBytes)) : undefined)],
      ['prototype', text => (text.includes('fox') ? Object.assign(Object.prototype, { fox: 1 }) : undefined)]
    ]
    for (const [kind, call] of cases) {
      const findings: Finding[] = []
      await fuzz({ parsers: [broken(call)], seed, inputsEach: 20, onFinding: finding => findings.push(finding) })
      const [found] = findings
      fits(t, found, { kind, input: 'fox', parser: 'broken' })
      t.same((await tryCase(broken(call), found!.number))?.kind, kind)
      t.equal(inputOf(broken(call), found!.number), inputOf(broken(call), found!.number))
    }
  }
)

/** So much more than allowed that it shows even if the collector frees garbage of other tests meanwhile. The pages are never touched. */
const takenBytes = 256 * 2 ** 20

/** What decoders use: readers of numbers, JSON and YAML, and what unpacks data. */
const decodes =
  /JSON\.parse\(|\.read(?:U?Int|Big|Double|Float)\w*\(|new DataView|\w[uU]nzip\w*\(|nflate(?:Raw)?(?:Sync)?\(|parseDocument|new Reader\(|readVarint\(|: (?:Message|Reply)Codec</

const folders = ['model', 'bus', 'storage', 'runtime', 'actors', 'api', 'ops', 'simulation', 'deploy', 'cli']

function sourceFiles(): readonly string[] {
  return folders.flatMap(folder =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter(path => path.endsWith('.ts'))
      .map(path => join(folder, path))
  )
}
