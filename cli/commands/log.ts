import { type Command, Option } from 'commander'
import { printable } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import { type LogLevel, logLevels } from '../../model/log/log-level.ts'
import { logParts } from '../../model/log/log-part.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import { FollowedLog } from '../../ops/log/followed-log.ts'
import type { LogLineShown, LogShown } from '../../ops/log/log.ts'
import type { LogLevelsShown, PartLevelShown } from '../../ops/log/log-levels.ts'
import { logLinesDefault } from '../../ops/log/log-operations.ts'
import type { AdminRequest } from '../../ops/operations.ts'
import { shaped } from '../../ops/reply-shape.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { addDefaultSubcommand } from '../help-layout.ts'
import { whileRead } from '../interruption.ts'
import { wholeOption, withCluster, type AdminFlags, addAdminOptions, checkAges } from '../options.ts'
import { type Colour, CommandFailure, painted, type Terminal, type TextSink, UsageError } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

interface LevelFlags extends AdminFlags {
  readonly host?: string
  readonly for?: string
}

const parts = ['all', ...Object.keys(logParts)]
const levels = [...logLevels, 'default']

/** `log level [PART=LEVEL…]`: applies any given changes, then shows the log levels. */
function defineLevel(log: Command, terminal: Terminal): void {
  const command = log
    .command('level')
    .summary('show or change the log levels of running hosts')
    .description('Show or change the log level of each part of a host, without a restart.')
    .argument(
      '[PART=LEVEL...]',
      `PART is one of ${parts.join(', ')}; LEVEL is one of ${levels.join(', ')} (default restores the configured level)`
    )
    .option('--host <NAME>', 'include only this host')
    .option('--for <TIME>', 'restore the configured levels after this time, such as 10m or 2h (default: when the host stops)')
  addAdminOptions(command).action((words: string[], flags: LevelFlags) => {
    const wanted = levelsOf(words)
    const { host, for: duration, timeout } = flags
    if (words.length === 0 && duration !== undefined) throw new UsageError('--for has no effect by itself: add PART=LEVEL')
    const request = { ...(host === undefined ? {} : { host }), ...(duration === undefined ? {} : { for: duration }) }
    return withCluster(terminal, flags, async cluster => {
      const reply =
        words.length === 0
          ? await cluster.admin('log-levels-get', request, timeout)
          : await cluster.admin('log-levels-set', { ...request, levels: wanted }, timeout)
      const shown = shaped<LogLevelsShown>(reply, 'hosts', 'log-levels')
      if (flags.json === true) await terminal.output.write(jsonLine(cluster, shown))
      else await terminal.output.write(await tableOf(terminal.output, ['PART', 'LEVEL', 'UNTIL', 'HOSTS'], rowsOf(shown)))
      const silent = shown.hosts.filter(({ reached }) => !reached).map(({ host }) => host)
      if (silent.length > 0)
        throw new CommandFailure(`no answer from ${silent.join(', ')}${words.length === 0 ? '' : ': check those levels later'}`)
    })
  })
}

function levelsOf(words: readonly string[]): Readonly<Record<string, string>> {
  const wanted = new Map<string, string>()
  for (const word of words) {
    const [part = '', level = '', ...more] = word.split('=')
    const shown = JSON.stringify(word.slice(0, 80))
    if (!parts.includes(part)) throw new UsageError(`${shown} does not name a log part: expected one of ${parts.join(', ')}`)
    if (!levels.includes(level) || more.length > 0)
      throw new UsageError(`${shown} has no level: write ${part}=LEVEL, with one of ${levels.join(', ')}`)
    if (wanted.has(part)) throw new UsageError(`${part} is given twice: keep one`)
    wanted.set(part, level)
  }
  return Object.fromEntries(wanted)
}

/** Hosts with the same level share a row. */
function rowsOf({ hosts }: LogLevelsShown): readonly (readonly string[])[] {
  const known = hosts.filter(({ reached }) => reached)
  return Object.keys(logParts).flatMap(part => {
    const groups = new Map<string, { readonly level: PartLevelShown; readonly hosts: string[] }>()
    for (const { host, levels } of known) {
      const level = levels.find(each => each.part === part)
      if (level === undefined) continue
      const group = `${level.level} ${level.changed} ${level.until?.slice(0, 16)}`
      groups.set(group, { level, hosts: [...(groups.get(group)?.hosts ?? []), host] })
    }
    return [...groups.values()].map(({ level: { level, changed, until }, hosts }) => [
      part,
      level,
      until ?? (changed ? 'the host stops' : ''),
      hosts.length === known.length ? 'all' : hosts.join(', ')
    ])
  })
}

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
  list: '--json prints one object per line, with the same members as /api/v1/log.',
  level: `
--for is limited to 7 days. The exit status is 1 if a host does not respond. --json prints the reply of /api/v1/log/levels.`
}

/** `log` means `log list`. */
export function define(command: Command, terminal: Terminal): void {
  command.description('Show recent log lines, or change log levels.')
  const list = addDefaultSubcommand(command, 'list')
    .summary('show the latest log lines of all hosts')
    .description('Show the latest log lines of all hosts, oldest first. Each host keeps a few thousand lines in memory.')
    .option('--host <NAME>', 'include only this host')
    .option('--since <AGE>', 'show only lines since this time: an age such as 90s, 10m, 2h or 1d, or an ISO 8601 timestamp')
    .option('--until <AGE>', 'show only lines up to this time, in the same format as --since')
    .addOption(new Option('--level <LEVEL>', 'show only lines at this level or above').choices(logLevels))
    .addOption(new Option('--part <PART>', 'show only lines from this part of a host').choices(Object.keys(logParts)))
    .option('--grep <TEXT>', 'show only lines that contain this text, ignoring case')
    .addOption(
      wholeOption('-n, --limit <N>', 'maximum number of lines to show', 1, limits.logLinesShownMax).default(logLinesDefault)
    )
    .option('-f, --follow', 'keep printing new lines until you press Ctrl-C')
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
  if (flags.host !== undefined && silent.length > 0) throw new CommandFailure(`${flags.host} did not return its log`)
  await print(terminal, flags, answer.lines)
  if (answer.more) await note(terminal, `older lines were left out: raise --limit, or narrow the search`)
  await noteSilent(terminal, silent)
}

async function follow(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<void> {
  const followed = new FollowedLog()
  let silent = ''
  await whileRead(terminal, async signal => {
    while (!signal.aborted) {
      const askedMs = terminal.clock.now()
      const ageMs = followed.ageMs(askedMs)
      const later = { since: `${Math.ceil((ageMs ?? 0) / 1_000)}s`, limit: limits.logLinesShownMax }
      const answer = await search(cluster, flags, ageMs === undefined ? {} : later)
      await print(terminal, flags, followed.take(answer, askedMs, ageMs))
      if (answer.more && ageMs !== undefined)
        await note(terminal, 'some log lines were left out, because there were too many to show')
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
  return await askAdmin(cluster, 'log', given, timeout, 'lines')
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
