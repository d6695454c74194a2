import { Command } from 'commander'
import { CollectedBytes } from '../../model/collected-bytes.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type CommandEntry, type CommandModule, defineCommand } from '../command-line.ts'
import { describeCluster, describeRing } from '../connection/cluster-shapes.ts'
import { completionOf, type NameKind } from '../completion-candidates.ts'
import { candidateLine, filesMark, scripts, type Shell, shells, wordsOf } from '../completion-scripts.ts'
import { addConnectionOptions, type ConnectionFlags, withCluster } from '../options.ts'
import { type Terminal, UsageError } from '../terminal.ts'
import { withoutAliases } from '../typed-words.ts'

/** How long a cluster may take to accept a connection, and then to answer, in milliseconds: the shell waits meanwhile. */
const connectTimeoutMs = 500
const answerTimeoutMs = 700

const notes = `
carillon must be on your PATH. Install the script once:

  bash  add to ~/.bashrc: source <(carillon completion bash)
  zsh   add to ~/.zshrc, after compinit: source <(carillon completion zsh)
  fish  carillon completion fish > ~/.config/fish/completions/carillon.fish

Host and bucket names are fetched from the cluster given on the command line or in the environment, if it responds within half a
second. Secrets are never completed.`

/** `completion`: prints a shell's completion script, or answers a query from that script. @param entries all commands */
export function completionCommand(entries: () => readonly CommandEntry[]): CommandModule {
  return {
    notes,
    define(command, terminal) {
      command
        .description(
          'Print a shell script that completes commands, options, host names and bucket names. The script calls carillon for each completion, so you never need to regenerate it.'
        )
        .addArgument(command.createArgument('SHELL', 'the shell').choices(shells))
        .argument('[-]', 'read the words of a command line from standard input, one per line, and print their completions')
        .action(async (shell: Shell, dash: string | undefined) => {
          if (dash === undefined) return terminal.output.write(scripts[shell])
          if (dash !== '-')
            throw new UsageError(`${JSON.stringify(dash.slice(0, 80))} is not valid here: pass "-", or omit the argument`)
          const lines = await linesOf(terminal, shell, entries())
          if (lines.length > 0) await terminal.output.write(`${lines.join('\n')}\n`)
        })
    }
  }
}

async function linesOf(terminal: Terminal, shell: Shell, entries: readonly CommandEntry[]): Promise<string[]> {
  const [, ...given] = wordsOf(shell, (await inputOf(terminal)).replace(/\n$/, '').split('\n'))
  const words = [...withoutAliases(given.slice(0, -1)), ...given.slice(-1)]
  const { candidates, names, typed, before } = completionOf(await programFor(words, entries, terminal), words)
  if (names === 'files') return [filesMark]
  const named = names === undefined ? [] : await namesIn(terminal, names, words)
  return [...candidates, ...named.map(value => ({ value, description: '' }))]
    .filter(({ value }) => value.startsWith(typed))
    .map(({ value, description }) => candidateLine(shell, `${before}${value}`, description))
}

async function inputOf({ input }: Terminal): Promise<string> {
  const collected = new CollectedBytes()
  for await (const chunk of input) collected.add(chunk)
  return collected.bytes.toString('utf8')
}

/** Builds a program with all commands, but loads options only for the command being typed. Loading all would take too long. */
async function programFor(words: readonly string[], entries: readonly CommandEntry[], terminal: Terminal): Promise<Command> {
  const program = new Command('carillon').option('-V, --version', 'print the version')
  const called = words.slice(0, -1).find(word => !word.startsWith('-'))
  for (const entry of entries) {
    const command = program.command(entry.name).summary(entry.summary)
    if (entry.name === called) await defineCommand(entry, command, terminal)
  }
  const help = program.command('help').summary('print the help of a command')
  help.addArgument(help.createArgument('command').choices(entries.map(({ name }) => name)))
  return program
}

/**
 * Fetches names from the cluster that the command line or the environment specifies. Returns no names if that fails, so that the
 * shell shows no errors.
 */
async function namesIn(terminal: Terminal, kind: Exclude<NameKind, 'files'>, words: readonly string[]): Promise<string[]> {
  // Opening a store would take too long, and lock its program out meanwhile.
  if (words.some(word => /^--data(=|$)/.test(word))) return []
  try {
    const flags = { ...connectionIn(words), connectTimeout: connectTimeoutMs }
    return await withCluster(terminal, flags, cluster => namesOf(cluster, kind), false)
  } catch {
    return []
  }
}

function connectionIn(words: readonly string[]): ConnectionFlags {
  const silent = { writeOut: () => {}, writeErr: () => {} }
  const command = new Command().exitOverride().configureOutput(silent).allowUnknownOption().allowExcessArguments()
  return addConnectionOptions(command).helpOption(false).parse(words, { from: 'user' }).opts<ConnectionFlags>()
}

async function namesOf(cluster: Cluster, kind: Exclude<NameKind, 'files'>): Promise<string[]> {
  if (kind === 'buckets') {
    const { buckets } = (await cluster.admin('buckets', {}, answerTimeoutMs)) as { readonly buckets: readonly string[] }
    return [...new Set(['default', ...buckets])]
  }
  // The ring is returned immediately, but the list of hosts only after all hosts have been asked.
  const [ring, about] = await Promise.all([
    describeRing(cluster, answerTimeoutMs).catch(() => undefined),
    describeCluster(cluster, answerTimeoutMs).catch(() => undefined)
  ])
  if (kind === 'datacenters') return [...(about?.datacenters ?? [])]
  return [...new Set([...(about?.hosts ?? []).map(({ name }) => name), ...(ring?.owners.flat() ?? [])])].sort()
}
