import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { Command } from 'commander'
import { listed } from '../api/wording.ts'
import { limits } from '../model/limits.ts'
import { wholeProgram } from './command-line.ts'
import { allCommands } from './commands.ts'
import { addConnectionOptions, addDirectoryOptions, addQuorumOptions } from './options.ts'
import type { Terminal } from './terminal.ts'
import { wrapped } from './text/wrapping.ts'

const introduction = `# The command line

<!-- Generated: change the commands or cli/command-document.ts, build, and run node build/cli/command-document.js -->

This is the operator's reference of all commands.

\`carillon\` runs hosts and manages clusters; in a checkout, or in a project that has the package, write \`npx carillon\`. Elsewhere,
npx would ask the registry for a package of that name, which is not this one. \`carillon COMMAND --help\` has a command's
options, limits and formats, and the role that it needs.

Results go to standard output; notes, progress and errors go to standard error. Tables fit the screen, so use \`--json\` for
programs. A terminal gets colours, unless \`NO_COLOR\` is set, and control characters as escapes such as \`\\x1b\`. A pipe or file
gets the exact bytes. If the output of \`export\`, \`token\`, \`user\` or \`init\` goes to an empty file, only its owner can read it.

KEY is text, or a line that \`carillon keys\` printed. Put a KEY or VALUE that begins with \`-\` after \`--\`: \`carillon put -- key -5\`.

## Exit statuses

| status | meaning |
|---|---|
| 0 | done |
| 1 | failed: one sentence on standard error says why, with the code and figures of [errors.md](errors.md) |
| 2 | invalid command line, such as an option that would have no effect: nothing was done. A host with invalid settings exits with 1, unless \`CARILLON_INVALID_SETTINGS_STATUS\` is 2 |
| 3 | \`carillon host\`: the host was removed, or had left before this start. Do not start it again with this directory |

If the reader of its output goes away, a command completes its work, and ends with the status of that. But \`keys\`, \`watch\`,
\`changes\`, \`log\` and \`top\` stop with 0, and an incomplete \`export\` stops with 1.`

const silentHosts = `A host is silent if it cannot be reached, or accepts the connection and does not answer. Commands then ask the next one, from
\`--servers\` or from the addresses that a server or the ring names. Give several \`--servers\`: a host that is frozen together with
its server cannot name the others.

- A silent host costs about half a second, and standard error names it. With \`--json\`, commands that print one object about the
  cluster or a key add \`"silent":[{"server","why"}]\`.
- Read requests go to another host if the first is slow. A change is sent to only one host, which has just answered. Without a
  reply the command ends with status 1 and \`outcome indeterminate\`: check whether the change was made before you repeat it.`

const taking = `To read a value and delete it, so that only one caller gets it, delete on condition of the ETag that you have read:

\`\`\`sh
found=$(carillon get "$key" -b tokens --json) &&
  carillon delete "$key" -b tokens --if-match "$(printf %s "$found" | jq -r .etag)" &&
  printf %s "$found" | jq -r .value
\`\`\`

Use the value only if the exit status is 0. Otherwise the key had no value, another caller took or changed it first, or the delete
failed. Keep one-time tokens in a consistent bucket: in a plain one, two callers can take the same value during a network partition.`

/** The text of docs/cli.md. */
export async function commandDocument(): Promise<string> {
  // No command runs, so none uses the terminal.
  const program = await wholeProgram(allCommands, {} as Terminal)
  const rowsOf = (group: string): string[] =>
    leafCommands(program)
      .filter(([name]) => allCommands.find(entry => entry.name === name.split(' ')[0])?.group === group)
      .map(([name, command]) => `| \`${usageOf(name, command)}\` | ${command.summary()} |`)
  const commands = [...new Set(allCommands.map(({ group }) => group))].flatMap(group => [`| **${group}** | |`, ...rowsOf(group)])
  return `${[
    introduction,
    '## Commands',
    ['| command | what it does |', '|---|---|', ...commands].join('\n'),
    '`del`, `incr`, `ls` (for `keys`), `bucket list` and `version` work, too.',
    '## Connection',
    `For every command that talks to a cluster. Flags override the environment. Files may be UTF-8 or UTF-16.`,
    optionTable(addConnectionOptions(new Command())),
    '## Embedded stores',
    embeddedText(),
    optionTable(addDirectoryOptions(new Command())),
    '## Silent hosts',
    silentHosts,
    '## Reading',
    quorumText(program, '--pr', 'A number overrides `--consistency`; the defaults are the bucket’s.'),
    optionTable(addQuorumOptions(new Command(), 'read', true)),
    '## Writing',
    quorumText(program, '--pw', 'A `flushed` write survives a power failure, a `committed` one the death of the process.'),
    optionTable(addQuorumOptions(new Command(), 'write', true)),
    '## Take a value',
    taking
  ].join('\n\n')}\n`
}

/** Names the commands that take the options for reading or for writing. @param flag one of these options */
function quorumText(program: Command, flag: string, more: string): string {
  const takes = ({ options }: Command, wanted: string): boolean => options.some(({ long }) => long === wanted)
  const namesOf = (hasReceipt: boolean): string => {
    const names = leafCommands(program)
      .filter(([, command]) => takes(command, flag) && takes(command, '--receipt') === hasReceipt)
      .map(([name]) => `\`${name}\``)
    return listed(names, names.length)
  }
  return wrapped(`For ${namesOf(true)} and, without \`--receipt\`, for ${namesOf(false)}. ${more}`, 130).join('\n')
}

function embeddedText(): string {
  const names = allCommands.filter(({ takesData, group }) => takesData && group !== 'Data').map(({ name }) => `\`${name}\``)
  const text = `The commands for data take \`--data DIR\` in place of the options above, and so do ${names.join(', ')}. They do not read \`CARILLON_DATA\`, and \`--timeout\` defaults to at least ${limits.sharedTimeoutMsDefault}. See [Operate an embedded store](operate-embedded.md#commands-and-the-console).`
  return wrapped(text, 130).join('\n')
}

/** The commands that can be called, each with its full name, such as `backup verify`. */
export function leafCommands(parent: Command, prefix = ''): (readonly [name: string, command: Command])[] {
  return parent.commands.flatMap(command => {
    const name = `${prefix}${command.name()}`
    return command.commands.length === 0 ? [[name, command] as const] : leafCommands(command, `${name} `)
  })
}

function usageOf(name: string, { registeredArguments }: Command): string {
  const words = registeredArguments.map(each => {
    const word = `${each.name()}${each.variadic ? '...' : ''}`
    return each.required ? word : `[${word}]`
  })
  return [name, ...words].join(' ')
}

function optionTable(command: Command): string {
  const help = command.createHelp()
  const rows = command.options.map(option => `| \`${option.flags}\` | ${help.optionDescription(option).replaceAll('"', '`')} |`)
  return ['| option | meaning |', '|---|---|', ...rows].join('\n')
}

if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync('docs/cli.md', await commandDocument())
