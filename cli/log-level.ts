import type { Command } from 'commander'
import { logLevels } from '../model/log/log-level.ts'
import { logParts } from '../model/log/log-part.ts'
import type { LogLevelsShown, PartLevelShown } from '../ops/log/log-levels.ts'
import { shaped } from '../ops/reply-shape.ts'
import { withCluster, type AdminFlags, addAdminOptions } from './options.ts'
import { CommandFailure, type Terminal, UsageError } from './terminal.ts'
import { jsonLine } from './text/silent-host.ts'
import { tableOf } from './text/table.ts'

interface Flags extends AdminFlags {
  readonly host?: string
  readonly for?: string
}

const parts = ['all', ...Object.keys(logParts)]
const levels = [...logLevels, 'default']

/** `log level [PART=LEVEL…]`: applies any given changes, then shows the log levels. */
export function defineLevel(log: Command, terminal: Terminal): void {
  const command = log
    .command('level')
    .summary('show or change the levels of the log while hosts run')
    .description('Show which lines hosts write, for each part of a host, or change that while they run.')
    .argument('[PART=LEVEL...]', `part: ${parts.join(', ')}; level: ${levels.join(', ')} (as configured)`)
    .option('--host <NAME>', 'only this host')
    .option('--for <TIME>', 'restore the configured levels after this time, such as 10m or 2h (default: when the host stops)')
  addAdminOptions(command).action((words: string[], flags: Flags) => {
    const wanted = levelsOf(words)
    const { host, for: duration, timeout } = flags
    if (words.length === 0 && duration !== undefined) throw new UsageError('--for changes nothing by itself: add PART=LEVEL')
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
    if (!parts.includes(part)) throw new UsageError(`${shown} names no part of a host: expected one of ${parts.join(', ')}`)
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
