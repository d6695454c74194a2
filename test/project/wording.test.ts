import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'

const root = new URL('../../../', import.meta.url)
const folders = ['actors', 'api', 'chaos', 'cli', 'console', 'deploy', 'model', 'ops', 'runtime', 'simulation', 'storage']

const twoWords = String.raw`(?:[A-Za-z]{2}|\}|\ba) [a-z]{2}`
/** A search for a phrase, a pattern with one, and a comparison with a sentence. */
const readsWords = new RegExp(
  [
    String.raw`\.(?:includes|startsWith|endsWith|indexOf|split|replace|replaceAll)\((?:'[^']*|\x60[^\x60]*)${twoWords}`,
    String.raw`(?:= |\.(?:match|matchAll|search|replace)\(|[(!])/(?![*/])[^/]*${twoWords}[^/]*/[a-z]*(?:$|[.,)])`,
    String.raw`\b(?:detail|error|message|reason|text|title|why) [!=]== '[a-z]+ [a-z]`
  ].join('|')
)

/** The files that may read words, and why. */
const excused: Readonly<Record<string, string>> = {
  'console/model/code-parts.ts': 'it only chooses the font for parts of a sentence',
  'console/model/log-words.ts': 'it only puts the name of a host in place of "a host"',
  'deploy/nats/host-nats.ts': 'the log of nats-server',
  'deploy/security/host-addition.ts': 'it only drops comments that carillon init has written into a file',
  'runtime/descriptors.ts': 'a file of the kernel',
  'storage/storage-fault.ts': 'errors of LMDB',
  'storage/table/address-space.ts': 'a file of the kernel'
}

/** A simulated operator gives the commands that messages name. Commands are an interface, not wording. */
const command = /\/carillon [a-z]/

function isReading(line: string): boolean {
  return !/^\s*(?:\/[/*]|\*)/.test(line) && readsWords.test(line) && !command.test(line)
}

t.test('the search for decisions by wording → finds each form, and spares states and prefixes', async t => {
  const reading = [
    "detail.includes('waiting for a plan')",
    'detail.startsWith(`datacenter ${dc} is `)',
    'const [holder] = /^.* is in use by [^:]*/.exec(message) ?? []',
    "why === 'the time was over'"
  ]
  const others = ["plan.state === 'under way'", "key.startsWith('user ')", 'const share = (used / bytes) * 100 // of the disk']
  t.same([...reading, ...others].filter(isReading), reading)
})

t.test('no decision in the source depends on the wording of a message: give the message a code or a member', async t => {
  const files = folders
    .flatMap(folder => readdirSync(new URL(folder, root), { recursive: true, encoding: 'utf8' }).map(name => `${folder}/${name}`))
    .filter(file => /\.tsx?$/.test(file) && !(file in excused))
  const found = files.flatMap(file =>
    readFileSync(new URL(file, root), 'utf8')
      .split('\n')
      .flatMap((line, at) => (isReading(line) ? `${file}:${at + 1}: ${line.trim()}` : []))
  )
  t.same(found, [])
})
