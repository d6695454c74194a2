import { spawn } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { wholeProgram } from '../../cli/command-line.ts'
import { type Shell, shells, wordsOf } from '../../cli/completion-scripts.ts'
import { unless } from '../abilities.ts'
import { withHome } from '../own-home.ts'
import { oneHostDown, stopHosts, TestCluster } from './test-cluster.ts'
import { chunksOf, entries, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

/** The values that are offered for a command line whose last word is incomplete. */
async function offered(line: string, cluster?: TestCluster): Promise<string[]> {
  const terminal = new TestTerminal(cluster, chunksOf(`${line.split(' ').join('\n')}\n`))
  const status = await run(terminal, 'completion', 'fish', '-')
  if (status !== 0 || terminal.err !== '') throw new Error(`status ${status}: ${terminal.err}`)
  return terminal.out.split('\n').flatMap(text => (text === '' ? [] : text.split('\t', 1)))
}

t.test('completion: every command and each of its options is offered', async t => {
  const program = await wholeProgram(entries, new TestTerminal())
  t.same((await offered('carillon ')).toSorted(), [...program.commands.map(each => each.name()), 'help'].toSorted())
  for (const command of program.commands) {
    if (command.commands.length > 0)
      t.same(
        await offered(`carillon ${command.name()} `),
        command.commands.map(each => each.name())
      )
    for (const called of command.commands.length > 0 ? command.commands : [command]) {
      const name = called === command ? command.name() : `${command.name()} ${called.name()}`
      t.same(await offered(`carillon ${name} --`), [...called.options.map(({ long }) => long), '--help'], name)
    }
  }
})

const cases: readonly (readonly [line: string, wanted: readonly string[], why: string])[] = [
  ['carillon rep', ['replication', 'replace', 'repair'], 'commands that begin so'],
  ['carillon increment hits --by -5 --b', ['--bucket'], 'a negative amount is not an option'],
  ['carillon del --buc', ['--bucket'], 'options of an alias'],
  ['carillon get --consistency lo', ['local_quorum'], 'choices of an option'],
  ['carillon get --consistency=lo', ['--consistency=local_quorum'], 'the same, after an equals sign'],
  ['carillon host --resolver ', ['siblings', 'last-write-wins'], 'choices of a setting'],
  ['carillon get --json --js', [], 'an option that was given already'],
  ['carillon leave ', ['a', 'b'], 'names of hosts'],
  ['carillon actors --host b', ['b'], 'names of hosts as the value of an option'],
  ['carillon get -b ', ['default', 'orders'], 'names of buckets'],
  ['carillon bucket set o', ['orders'], 'names of buckets as an argument'],
  ['carillon remove --datacenter ', ['dc1'], 'names of datacenters'],
  ['carillon import ', [':files'], 'the shell completes names of files'],
  ['carillon get --token ', [], 'secrets are not completed'],
  ['carillon host --cluster-secret ', [], 'secrets are not completed'],
  ['carillon get -- --js', [], 'after -- there are no options'],
  ['carillon completion ', [...shells], 'choices of an argument'],
  ['carillon help prof', ['profile'], 'help takes a command']
]

for (const [line, wanted, why] of cases) {
  t.test(`completion: “${line}” → ${wanted.join(', ') || 'nothing'}: ${why}`, async t => {
    const cluster = new TestCluster(oneHostDown())
    await cluster.admin('bucket-set', { bucket: 'orders', properties: { ttl: 60 } })
    t.same(await offered(line, cluster), wanted)
  })
}

t.test('completion: names of hosts without a cluster → nothing, no error', async t => {
  t.same(await offered('carillon leave '), [])
})

t.test('completion: bash splits at = and : → the value of an option stays a word, keys are joined', async t => {
  t.same(wordsOf('bash', ['carillon', 'get', '--bucket', '=', 'or']), ['carillon', 'get', '--bucket', 'or'])
  t.same(wordsOf('bash', ['carillon', 'get', '--bucket', '=']), ['carillon', 'get', '--bucket', ''])
  t.same(wordsOf('bash', ['carillon', 'get', 'user', ':', '1', '']), ['carillon', 'get', 'user:1', ''])
})

/** For each shell, arguments that make it complete a line with the printed script, and print the result. */
const asked: Readonly<Record<Shell, (line: string, wanted: string) => readonly string[]>> = {
  bash: line => [
    '--norc',
    '-c',
    `source <(carillon completion bash); COMP_WORDS=(${line}); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _carillon; echo "\${COMPREPLY[@]}"`
  ],
  // A terminal within zsh, in which the tab key is pressed: zsh completes nowhere else.
  zsh: (line, wanted) => [
    '-f',
    '-c',
    `zmodload zsh/zpty; zpty z 'zsh -f -i'
zpty -w z 'autoload -U compinit; compinit -D -u; source <(carillon completion zsh); print ready$((1+1))'
zpty -r z out '*ready2*'; zpty -w -n z '${line}'$'\\t'; zpty -r z out '*${wanted}*'; print -r -- $out; zpty -d z`
  ],
  fish: line => ['--no-config', '-c', `carillon completion fish | source; complete -C "${line}"`]
}

for (const shell of shells) {
  t.test(`completion in ${shell}: a subcommand and a choice are completed`, { skip: unless(shell) }, async t => {
    const folder = t.testdir()
    const program = join(folder, 'carillon')
    writeFileSync(program, `#!/bin/sh\nexec "${process.execPath}" "${resolve('build/deploy/carillon.js')}" "$@"\n`)
    chmodSync(program, 0o755)
    for (const [line, wanted] of [
      ['carillon bucket g', 'get'],
      ['carillon get --consistency loc', 'local_quorum']
    ] as const) {
      t.ok((await outputOf(shell, asked[shell](line, wanted), folder)).includes(wanted), line)
    }
  })
}

function outputOf(shell: Shell, words: readonly string[], folder: string): Promise<string> {
  const environment = { ...withHome(folder), PATH: `${folder}:${process.env['PATH']}`, TERM: 'xterm' }
  const child = spawn(shell, words, { env: environment, stdio: ['ignore', 'pipe', 'pipe'], timeout: 60_000 })
  const chunks: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk))
  child.stderr.on('data', (chunk: Buffer) => chunks.push(chunk))
  return new Promise((done, fail) => {
    child.once('error', fail).once('close', () => done(Buffer.concat(chunks).toString('utf8')))
  })
}
