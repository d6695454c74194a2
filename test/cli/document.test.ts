import { readFileSync } from 'node:fs'
import t from 'tap'
import { commandDocument, leafCommands } from '../../cli/command-document.ts'
import { wholeProgram } from '../../cli/command-line.ts'
import { entries, run, TestTerminal } from './test-terminal.ts'

async function helpOf(...words: readonly string[]): Promise<string> {
  const terminal = new TestTerminal()
  await run(terminal, ...words, '--help')
  return terminal.out
}

t.test('docs/cli.md → is current; if not, run node build/cli/command-document.js', async t => {
  t.equal(readFileSync('docs/cli.md', 'utf8'), await commandDocument())
})

t.test('--help: notes of a command or subcommand → shown whole, within the width of the screen', async t => {
  const words = (text: string) => text.trim().replaceAll(/\s+/g, ' ')
  for (const entry of entries) {
    const { notes = {} } = await entry.load()
    for (const [subcommand, text] of typeof notes === 'string' ? [['', notes] as const] : Object.entries(notes)) {
      const help = await helpOf(entry.name, ...(subcommand === '' ? [] : [subcommand]))
      t.ok(words(help).includes(words(text)), `${entry.name} ${subcommand}`)
      t.notMatch(help, /.{121}/)
    }
  }
})

t.test('--help: an indented note → keeps its lines; a whole number → its bounds', async t => {
  const help = await helpOf('import')
  t.match(help, /\n {2}\{"key": .*\}\n {2}\{"key_base64": .*\}\n/)
  t.match(help, 'maximum number of pairs in flight [1 to 1024] (default: 256)')
})

t.test('--help: a setting whose description has a link → names the page, without Markdown', async t => {
  const help = (await helpOf('host')).replaceAll(/\s+/g, ' ')
  t.match(help, 'See "Replace a host" in docs/recovery.md.')
  t.notMatch(help, /`|\]\(/)
})

/** The long names of the options in a help text, under their headings and in the order shown. */
function optionGroupsOf(help: string): Map<string, string[]> {
  const sections = [...help.matchAll(/^(\S.*):\n((?: {2}-.*\n(?: {3}.*\n)*)+)/gm)]
  return new Map(sections.map(([, heading, lines]) => [heading!, lines!.match(/(?<=^ {2}(?:-\w, )?)--[\w-]+/gm) ?? []]))
}

t.test('--help: every command → its own options first, and those for connecting last, in a group of their own', async t => {
  const login = ['--servers', '--token', '--token-file', '--creds', '--nkey', '--inbox-prefix', '--cluster', '--connect-timeout']
  const tls = ['--tls-ca', '--tls-cert', '--tls-key', '--tls-handshake-first']
  const connecting = new Set([...login, ...tls, '--timeout', '--data', '--storage-keys-file', '--pair-bytes-max'])
  for (const [name, command] of leafCommands(await wholeProgram(entries, new TestTerminal()))) {
    const groups = optionGroupsOf(await helpOf(...name.split(' ')))
    const headings = [...groups.keys()]
    const flags = command.options.map(({ long }) => long!)
    // Without --servers, options such as --token and --data configure the command itself, as they do for a host.
    const expected = flags.includes('--servers') ? flags.filter(flag => connecting.has(flag)) : []
    t.strictSame([...groups.values()].flat().toSorted(), [...flags, '--help'].toSorted(), `${name}: each option once`)
    t.equal(headings[0], 'Options', name)
    t.strictSame(groups.get('Connection options') ?? [], expected, name)
    if (expected.length > 0) t.equal(headings.at(-1), 'Connection options', name)
  }
})

t.test('--help: put and import → their own options come before those for the quorum', async t => {
  const put = optionGroupsOf(await helpOf('put'))
  t.strictSame(put.get('Options')?.slice(0, 2), ['--context', '--create'])
  t.strictSame(put.get('Quorum options'), [
    '--write',
    '--pw',
    '--dw',
    '--durability',
    '--consistency',
    '--no-sloppy',
    '--receipt'
  ])
  const headings = [...optionGroupsOf(await helpOf('import')).keys()]
  t.strictSame(headings, ['Options', 'From Redis', 'From etcd', 'Quorum options', 'Connection options'])
})

t.test('--help: a command with a default subcommand → says once where its options are', async t => {
  for (const [name, subcommand] of Object.entries({ backup: 'create', log: 'list', jobs: 'list' })) {
    const help = await helpOf(name)
    t.match(help, `run carillon ${name} ${subcommand} --help`)
    t.equal(help.split('default subcommand').length, 2, name)
  }
})

t.test('--help: a command or subcommand without a description → its summary, as a sentence', async t => {
  t.match(await helpOf('hosts'), '\n\nList the hosts.\n\n')
  t.match(await helpOf('groups', 'list'), '\n\nList the consumer groups and their lag.\n\n')
})
