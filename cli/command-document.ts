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

\`carillon\` runs hosts and manages clusters. In a checkout, or in a project that has installed the package, run it as
\`npx carillon\`. Do not use npx anywhere else: it would look in the registry for a package of that name, which is not this one.
\`carillon COMMAND --help\` describes a command's options, limits and output formats, and the role that it requires.

Results go to standard output; notes, progress and errors go to standard error. Tables adapt to the width of the screen, so use
\`--json\` in scripts. On a terminal, output is coloured unless \`NO_COLOR\` is set, and control characters are shown as escapes such
as \`\\x1b\`. A pipe or file receives the exact bytes. If you redirect the output of \`export\`, \`token\`, \`user\` or \`init\` to an empty
file, the command makes that file readable only by its owner.

KEY is text, or a line that \`carillon keys\` printed. Put a KEY or VALUE that begins with \`-\` after \`--\`: \`carillon put -- key -5\`.

## Exit statuses

| status | meaning |
|---|---|
| 0 | success |
| 1 | failure: one sentence on standard error gives the reason, with the error code and figures described in [errors.md](errors.md) |
| 2 | invalid command line, such as an option that would have no effect: nothing was done. A host with invalid settings exits with 1, unless \`CARILLON_INVALID_SETTINGS_STATUS\` is 2 |
| 3 | \`carillon host\`: the host was removed, or had left the cluster before it was started. Do not start it again with this directory |

If its output pipe is closed early, a command still completes its work and exits with the usual status. The exceptions are \`keys\`,
\`watch\`, \`changes\`, \`log\` and \`top\`, which stop with status 0, and an incomplete \`export\`, which stops with status 1.`

const silentHosts = `A host is silent if it cannot be reached, or if it accepts the connection but does not answer. Commands then try the next host,
taken from \`--servers\` or from the addresses that a NATS server or the ring provides. List several hosts in \`--servers\`, because a
host that is frozen together with its NATS server cannot provide the addresses of the others.

- A silent host delays the command by about half a second, and is reported on standard error. With \`--json\`, commands that print
  one object about the cluster or a key add \`"silent":[{"server","why"}]\`.
- Read requests go to another host if the first is slow. A change is sent to only one host, which has just answered. If that
  host does not reply, the command exits with status 1 and \`outcome indeterminate\`. Check whether the change was made before you
  repeat it.`

const taking = `To read and delete a value so that only one caller gets it, make the delete conditional on the ETag that you read:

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
    '`del`, `incr`, `ls` (for `keys`), `bucket list` and `version` also work.',
    '## Connection',
    `These options apply to every command that connects to a cluster. Flags override the environment. Files may be UTF-8 or UTF-16.`,
    optionTable(addConnectionOptions(new Command())),
    '## Embedded stores',
    embeddedText(),
    optionTable(addDirectoryOptions(new Command())),
    '## Unresponsive hosts',
    silentHosts,
    '## Reading',
    quorumText(program, '--pr', 'An explicit number of replicas overrides `--consistency`. The defaults come from the bucket.'),
    optionTable(addQuorumOptions(new Command(), 'read', true)),
    '## Writing',
    quorumText(
      program,
      '--pw',
      'A `flushed` write survives a power failure, and a `committed` write survives a crash of the process.'
    ),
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
  return wrapped(
    `These options apply to ${namesOf(true)}. All except \`--receipt\` also apply to ${namesOf(false)}. ${more}`,
    130
  ).join('\n')
}

function embeddedText(): string {
  const names = allCommands.filter(({ takesData, group }) => takesData && group !== 'Data').map(({ name }) => `\`${name}\``)
  const text = `The data commands accept \`--data DIR\` instead of the options above, and so do ${names.join(', ')}. They do not read \`CARILLON_DATA\`, and \`--timeout\` defaults to at least ${limits.sharedTimeoutMsDefault}. See [Operate an embedded store](operate-embedded.md#commands-and-the-console).`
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
