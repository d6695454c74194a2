import { readFileSync } from 'node:fs'
import t from 'tap'
import { commandDocument } from '../../cli/command-document.ts'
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
  t.match(help, 'most pairs in flight [1 to 1024] (default: 256)')
})
