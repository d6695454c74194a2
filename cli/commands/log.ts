import { type Command, Option } from 'commander'
import { printable } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import { type LogLevel, logLevels } from '../../model/log/log-level.ts'
import { logParts } from '../../model/log/log-part.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import { FollowedLog } from '../../ops/log/followed-log.ts'
import type { LogLineShown, LogShown } from '../../ops/log/log.ts'
import { logLinesDefault } from '../../ops/log/log-operations.ts'
import type { AdminRequest } from '../../ops/operations.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { pause } from '../../runtime/clock.ts'
import { checkAges } from '../age-flags.ts'
import type { Cluster } from '../connection/cluster.ts'
import { interruptible } from '../interruption.ts'
import { defineLevel } from '../log-level.ts'
import { wholeOption, withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { type Colour, CommandFailure, painted, type Terminal, type TextSink, UsageError } from '../terminal.ts'

interface Flags extends AdminFlags {
  readonly host?: string
  readonly since?: string
  readonly until?: string
  readonly level?: LogLevel
  readonly part?: string
  readonly grep?: string
  readonly limit: number
  readonly follow?: boolean
}

const followMs = 1_000

export const notes = {
  list: '--json prints an object for each line, with the members of /api/v1/log.',
  level: `
--for is at most 7 days. The exit status is 1 if a host does not answer. --json prints the reply of /api/v1/log/levels.`
}

/** `log` means `log list`. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Show recent log lines, or change log levels. The default subcommand is list.')
  const list = command
    .command('list', { isDefault: true })
    .summary('show the latest log lines of all hosts')
    .description('Show the latest log lines of all hosts, the newest last. Each host keeps some thousand in memory.')
    .option('--host <NAME>', 'only this host')
    .option('--since <AGE>', 'only lines since then: 90s, 10m, 2h, 1d, or a time in ISO 8601')
    .option('--until <AGE>', 'only lines until then')
    .addOption(new Option('--level <LEVEL>', 'only lines of this level and above').choices(logLevels))
    .addOption(new Option('--part <PART>', 'only lines of this part of a host').choices(Object.keys(logParts)))
    .option('--grep <TEXT>', 'only lines that contain this text, in any case')
    .addOption(wholeOption('-n, --limit <N>', 'at most this many lines', 1, limits.logLinesShownMax).default(logLinesDefault))
    .option('-f, --follow', 'also print new lines, until Ctrl-C')
  addAdminOptions(list).action((flags: Flags) => {
    checkAges(terminal, flags)
    if (flags.follow === true && flags.until !== undefined) throw new UsageError('--follow prints new lines: leave out --until')
    return withCluster(terminal, flags, cluster =>
      flags.follow === true ? follow(terminal, cluster, flags) : printOnce(terminal, cluster, flags)
    )
  })
  defineLevel(command, terminal)
}

async function printOnce(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<void> {
  const answer = await search(cluster, flags, {})
  const silent = answer.hosts.filter(({ reached }) => !reached).map(({ host }) => host)
  if (flags.host !== undefined && silent.length > 0) throw new CommandFailure(`${flags.host} does not show its log`)
  await print(terminal, flags, answer.lines)
  if (answer.more) await note(terminal, `older lines were left out: raise --limit, or search for less`)
  await noteSilent(terminal, silent)
}

async function follow(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<void> {
  const followed = new FollowedLog()
  let silent = ''
  await interruptible(terminal, async signal => {
    while (!signal.aborted) {
      const askedMs = terminal.clock.now()
      const ageMs = followed.ageMs(askedMs)
      const later = { since: `${Math.ceil((ageMs ?? 0) / 1_000)}s`, limit: limits.logLinesShownMax }
      const answer = await search(cluster, flags, ageMs === undefined ? {} : later)
      await print(terminal, flags, followed.take(answer, askedMs, ageMs))
      if (answer.more && ageMs !== undefined) await note(terminal, 'some lines were left out, because there are too many')
      const silentNow = followed.silent.join(', ')
      if (silentNow !== silent) await noteSilent(terminal, followed.silent)
      silent = silentNow
      await pause(terminal.clock, followMs, signal)
    }
  })
}

async function search(cluster: Cluster, flags: Flags, more: AdminRequest<'log'>): Promise<LogShown> {
  const { host, since, until, level, part, grep, limit, timeout } = flags
  const wanted = { host, since, until, level, part, text: grep, limit: String(limit), ...more }
  const given = Object.fromEntries(Object.entries(wanted).filter(([, value]) => value !== undefined))
  return shaped(await cluster.admin('log', given, timeout), 'lines', 'log')
}

async function print({ output }: Terminal, { json }: Flags, lines: readonly LogLineShown[]): Promise<void> {
  const texts = lines.toReversed().map(line => (json === true ? JSON.stringify(line) : lineText(output, line)))
  if (texts.length > 0) await output.write(`${texts.join('\n')}\n`)
}

const colours: Readonly<Partial<Record<LogLevel, Colour>>> = { debug: 'dim', warn: 'yellow', error: 'red' }

function lineText(output: TextSink, { at, host, level, part, text, request, fields }: LogLineShown): string {
  const more = fieldsText(request === null ? fields : { request, ...fields })
  const colour = colours[level]
  const shownLevel = colour === undefined ? level.padEnd(5) : painted(output, colour, level.padEnd(5))
  const line = printable(`${host} ${part}: ${text}`).replaceAll('\n', ' ')
  return `${at} ${shownLevel} ${line}${more === '' ? '' : `  ${painted(output, 'dim', printable(more).replaceAll('\n', ' '))}`}`
}

async function noteSilent(terminal: Terminal, silent: readonly string[]): Promise<void> {
  if (silent.length > 0) await note(terminal, `no answer from ${silent.join(', ')}: those lines are missing`)
}

function note({ errors }: Terminal, text: string): Promise<void> {
  return errors.write(painted(errors, 'yellow', `${printable(text)}\n`))
}
