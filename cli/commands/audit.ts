import { type Command, Option } from 'commander'
import { printable, counted } from '../../api/wording.ts'
import type { AuditKind } from '../../model/audit/audit-note.ts'
import { limits } from '../../model/limits.ts'
import type { AuditEntryShown } from '../../ops/audit/audit.ts'
import { auditEntriesDefault, auditKinds } from '../../ops/audit/audit-operations.ts'
import { callerText } from '../../ops/audit/caller-text.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { refuseUnused, wholeOption, withCluster, type AdminFlags, addAdminOptions, checkAges } from '../options.ts'
import { CommandFailure, painted, type Terminal, type TextSink } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends AdminFlags {
  readonly host?: string
  readonly since?: string
  readonly until?: string
  readonly kind?: AuditKind
  readonly grep?: string
  readonly limit: number
  readonly verify?: boolean
}

/** Minimum timeout for `--verify`, which has to read files. */
const verifyMs = 15_000

export const notes = `
With --verify, the exit status is 1 if an audit file has been modified or a host does not respond. --json prints one object per
entry, with the same members as /api/v1/audit.`

/** Shows operator actions and refused requests. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description('Show operator actions and rejected credentials from all hosts. Each host stores its own audit log on disk.')
    .option('--host <NAME>', 'show only entries from this host')
    .option('--since <AGE>', 'show only entries since this time: an age such as 90s, 10m, 2h or 1d, or an ISO 8601 timestamp')
    .option('--until <AGE>', 'show only entries up to this time, in the same format as --since')
    .addOption(new Option('--kind <KIND>', 'show only operator actions, or only refusals').choices(auditKinds))
    .option('--grep <TEXT>', 'show only entries that contain this text, ignoring case')
    .addOption(
      wholeOption('-n, --limit <N>', 'maximum number of entries to show', 1, limits.auditEntriesShownMax).default(
        auditEntriesDefault
      )
    )
    .option('--verify', 'check whether the hosts’ audit files have been modified, instead of listing entries')
  addAdminOptions(command).action((flags: Flags) => {
    if (flags.verify === true) refuseUnused(command, ['--since', '--until', '--kind', '--grep', '--limit'], 'with --verify')
    checkAges(terminal, flags)
    return withCluster(terminal, flags, cluster =>
      flags.verify === true ? verify(terminal, cluster, flags) : list(terminal, cluster, flags)
    )
  })
}

async function list(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<void> {
  const { host, since, until, kind, grep, limit, timeout } = flags
  const wanted = { host, since, until, kind, text: grep, limit: String(limit) }
  const given = Object.fromEntries(Object.entries(wanted).filter(([, value]) => value !== undefined))
  const { entries, more, hosts } = await askAdmin(cluster, 'audit', given, timeout, 'entries')
  const lines = entries
    .toReversed()
    .map(entry => (flags.json === true ? JSON.stringify(entry) : entryText(terminal.output, entry)))
  if (lines.length > 0) await terminal.output.write(`${lines.join('\n')}\n`)
  if (more) await terminal.errors.write('older entries were left out: raise --limit, or narrow the search\n')
  const silent = hosts.filter(({ reached }) => !reached).map(({ host }) => host)
  if (silent.length > 0) await terminal.errors.write(`no answer from ${silent.join(', ')}: those entries are missing\n`)
}

async function verify(terminal: Terminal, cluster: Cluster, { host, timeout, json }: Flags): Promise<void> {
  const request = host === undefined ? {} : { host }
  const checked = await askAdmin(cluster, 'audit-check', request, Math.max(verifyMs, timeout), 'intact')
  if (json === true) await terminal.output.write(jsonLine(cluster, checked))
  else {
    const lines = checked.hosts.flatMap(({ host, reached, entries, faults }) => {
      if (!reached) return [`${host}: no answer`]
      const all = counted(entries, 'entry', 'entries')
      return faults.length === 0 ? [`${host}: ${all}, unchanged`] : faults.map(fault => `${host}: ${fault}`)
    })
    await terminal.output.write(`${printable(lines.join('\n'))}\n`)
  }
  if (!checked.intact) throw new CommandFailure('the audit log has been modified, or some hosts did not answer')
}

function entryText(output: TextSink, entry: AuditEntryShown): string {
  const { at, host, kind, act, outcome, count, first } = entry
  const times = count === 1 ? '' : ` (${count} times since ${first})`
  const ended = kind === 'refusal' ? 'refused' : outcome
  const shownEnd = ended === 'done' ? ended : painted(output, kind === 'refusal' ? 'red' : 'yellow', ended)
  const more = fieldsText(entry.arguments)
  return `${at} ${host} ${printable(act)}: ${shownEnd}${times}, ${printable(callerText(entry))}${more === '' ? '' : `  ${painted(output, 'dim', printable(more).replaceAll('\n', ' '))}`}`
}
