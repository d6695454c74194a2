import { Command, CommanderError } from 'commander'
import { limits } from '../model/limits.ts'
import { type CommandNeeds, explainNeeds } from './connection/command-needs.ts'
import { addNotes, helpLayout, type Notes, sharedGroups } from './help-layout.ts'
import { sentenceOf } from './text/sentence.ts'
import { CommandFailure, done, failed, usage, UsageError, type Status, type Terminal } from './terminal.ts'
import { hintFor, withoutAliases } from './typed-words.ts'

/** A command's name and summary, for the list. Its module, with options and action, is loaded when the command is called. */
export interface CommandEntry {
  readonly name: string
  /** The heading under which `--help` lists it. */
  readonly group: string
  readonly summary: string
  /** Undefined for commands that do not ask a cluster. */
  readonly needs?: CommandNeeds
  /** Whether the output holds secrets, or all values of a bucket. */
  readonly isPrivate?: true
  /** Whether it takes `--data` in place of `--servers`. */
  readonly takesData?: true
  load(): Promise<CommandModule>
}

export interface CommandModule {
  /** Shown below the options in `--help`. */
  readonly notes?: Notes
  /** Adds arguments, options and the action, which may throw UsageError, CommandFailure or a StoreError. */
  define(command: Command, terminal: Terminal): void
}

/**
 * Run one command line.
 * @param typed the words after `carillon`
 * @returns the exit status
 */
export async function runCommandLine(
  typed: readonly string[],
  entries: readonly CommandEntry[],
  version: string,
  terminal: Terminal
): Promise<Status> {
  const words = withoutAliases(typed)
  const texts: Promise<void>[] = []
  try {
    const program = await programOf(words, entries, version, terminal, texts)
    await program.parseAsync(words, { from: 'user' })
    return done
  } catch (error) {
    return await statusOf(error, terminal)
  } finally {
    await Promise.all(texts)
  }
}

/** Every command with all its options, for docs/cli.md. */
export async function wholeProgram(entries: readonly CommandEntry[], terminal: Terminal): Promise<Command> {
  const program = new Command('carillon')
  for (const entry of entries) await defineCommand(entry, program.command(entry.name).summary(entry.summary), terminal)
  return program
}

/** Loads the entry's module, and gives the command its arguments, options and action. */
export async function defineCommand(entry: CommandEntry, command: Command, terminal: Terminal): Promise<CommandModule> {
  const module = await entry.load()
  module.define(command, terminal)
  if (entry.takesData === true) {
    const { addDirectoryOptions } = await import('./options.ts')
    for (const each of [command, ...command.commands])
      if (each.options.some(({ long }) => long === '--servers')) addDirectoryOptions(each.optionsGroup(sharedGroups.connection))
  }
  return module
}

async function programOf(
  words: readonly string[],
  entries: readonly CommandEntry[],
  version: string,
  terminal: Terminal,
  texts: Promise<void>[]
): Promise<Command> {
  const helpWidth = terminal.output.columns === 0 ? 120 : terminal.output.columns
  const program = new Command('carillon')
    .description('A leaderless key-value store. For help with a command, run carillon COMMAND --help.')
    .usage('COMMAND [options]')
    .version(version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .commandsGroup('Help:')
    .helpCommand('help [command]', 'print the help of a command')
    .exitOverride()
    .hook('preAction', (_, command) => stretchTimeouts(command, terminal.uptimeMs?.() ?? 0))
    .configureHelp(helpLayout(helpWidth))
    .configureOutput({
      writeOut: text => void texts.push(terminal.output.write(text)),
      writeErr: text => void texts.push(terminal.errors.write(text)),
      getOutHasColors: () => terminal.output.isColoured,
      getErrHasColors: () => terminal.errors.isColoured
    })
  refuseUnknown(program, '')
  const called = calledCommand(words)
  for (const entry of entries) {
    const command = program.command(entry.name).summary(entry.summary).helpGroup(`${entry.group}:`)
    // Copies the program's settings. Without them, a usage error in a subcommand would end the process.
    command.copyInheritedSettings(program)
    if (entry.name !== called) continue
    const module = await defineCommand(entry, command, terminal)
    refuseUnknown(command, `${entry.name} `)
    addNotes(command, module.notes, helpWidth)
    await explainNeeds(command, entry.needs)
    if (entry.isPrivate === true) terminal.output.makePrivate?.()
  }
  if (words.length === 0) {
    program.outputHelp({ error: true })
    throw new CommanderError(usage, 'carillon.noCommand', '')
  }
  return program
}

/** A connection or a request may take this many times as long as the command took to load, which is usually well below 0.5 s. */
const timeoutPerLoadTime = 3

/** Raises the default timeouts on a slow machine. A higher default for all would delay the report of every silent host. */
function stretchTimeouts(command: Command, loadMs: number): void {
  const neededMs = Math.min(limits.requestTimeoutMsMax, Math.round(timeoutPerLoadTime * loadMs))
  for (const name of ['connectTimeout', 'timeout'])
    if (command.getOptionValueSource(name) === 'default' && command.getOptionValue(name) < neededMs)
      command.setOptionValueWithSource(name, neededMs, 'default')
}

/** Replaces Commander's suggestions, which go by spelling alone: they take `create` for `reset`. */
function refuseUnknown(command: Command, prefix: string): void {
  command.on('command:*', ([word = '']: string[]) => {
    const hint = hintFor(
      prefix,
      word,
      command.commands.map(each => each.name())
    )
    command.error(`error: unknown command '${word}'\n${hint}`)
  })
}

function calledCommand(words: readonly string[]): string | undefined {
  const [first, second] = words.filter(word => !word.startsWith('-'))
  return first === 'help' ? second : first
}

async function statusOf(error: unknown, terminal: Terminal): Promise<Status> {
  if (error instanceof CommanderError) return error.exitCode === 0 ? done : usage
  await terminal.errors.write(`carillon: ${sentenceOf(error)}\n`)
  if (error instanceof CommandFailure) return error.status
  return error instanceof UsageError ? usage : failed
}
