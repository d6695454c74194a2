import type { Command } from 'commander'
import { printable, counted } from '../../api/wording.ts'
import { doctorFacts, type DoctorFlags } from '../doctor/doctor-facts.ts'
import { type DoctorFacts, findingsOf } from '../doctor/findings.ts'
import { type ReportEntry, reportOf } from '../doctor/report.ts'
import { addAdminOptions } from '../options.ts'
import { CommandFailure, painted, type TextSink, type Terminal } from '../terminal.ts'
import { wayLines } from '../text/way-text.ts'
import { widthOf, wrapped } from '../text/wrapping.ts'

interface Flags extends DoctorFlags {
  readonly json?: boolean
}

export const notes = `
The command changes nothing. If there are only warnings, the exit status is 0. If none of the cluster’s hosts runs on this
machine, the command also checks whether one could run here. Hosts that are unavailable are reported as one problem, with their
effects listed below it.

  CHECKED       PROBLEM                                        WARNING
  partitions    no quorum, or one more failure would lose it   one failure would lose it, with all hosts up
  zones                                                        no quorum if one of several zones fails
  hosts         down, not answering, not ready or cut off      slow; waiting for a plan; no direct links
  newcomers     too little disk space; zone or dc looks wrong  blocked by a host that is down
  moves         waiting for free disk space
  clients                                                      a fifth of the hosts get under half their share
  load                                                         overload: 100 requests refused in a minute
  deletions                                                    purging or expiry is blocked
  versions      no common wire version                         different releases; outdated Node or nats-server
  clocks        more than 500 ms apart
  disks         95 % full, above the high-water mark,          85 % full, or full within a week
                or full within a day
  certificates  expire within 14 days                          within 21 days
  users                                                        access expires within 14 days
  memory        under 5 % available                            under 10 %; swapping; too many table parts
  limits        80 % of the open file limit in use;            60 % in use, or a limit below 4096
                under 1 GiB of address space left
  kernel        under 1 GiB left with vm.overcommit_memory=2   net.core.somaxconn below 512
  hints         over 10 minutes old, for a host that is up     for a host that is down
  actors                                                       3 restarts, the last within the hour
  buckets       r or w above the number of hosts that are up   n above the number of hosts, or changing
  jobs          parked, failing for 2 min, or due for 5 min    failing or late; cannot be counted
  groups        paused; a key has been failing for 2 minutes   a key is failing; 5 minutes behind; must resync

--json prints {ok, findings: [{severity, code, hosts, detail, remedy}]}. hosts is empty if the finding concerns the whole cluster
or this machine. Each effect is a separate finding, whose caused_by lists the unavailable hosts. If the remedy includes commands,
the finding also has ways: [{text, commands}]. docs/findings.md lists the current codes, and later releases may add more.`

/** Changes nothing. Exits with status 1 if there are problems; warnings alone leave it at 0. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Check the cluster, the machines that its hosts run on, and this machine. Findings are listed with the most severe first, each with a suggested fix. The exit status is 1 if something needs action.'
    )
    .option('--config <FILE>', 'configuration file of a host on this machine (default: carillon.yaml if it exists)')
  addAdminOptions(command).action(async (flags: Flags) => {
    const facts = await doctorFacts(terminal, flags)
    const findings = findingsOf(facts)
    const report = reportOf(findings, 'about' in facts.cluster ? facts.cluster.about : undefined)
    const problems = report.filter(({ severity }) => severity === 'problem').length
    await terminal.output.write(
      flags.json === true
        ? `${JSON.stringify({ ok: problems === 0, findings, ...(facts.silent.length === 0 ? {} : { silent: facts.silent }) })}\n`
        : findings.length === 0
          ? `${painted(terminal.output, 'green', 'nothing found')}: ${checkedText(facts)}\n`
          : report.map(entry => entryText(terminal.output, entry)).join('\n')
    )
    if (problems > 0) throw new CommandFailure(`${counted(problems, 'problem')}, ${counted(report.length - problems, 'warning')}`)
  })
}

function checkedText({ cluster, local }: DoctorFacts): string {
  const hosts = 'about' in cluster ? counted(cluster.about.hosts.length, 'host') : ''
  return `checked ${hosts}${local === undefined ? '' : ' and this machine'}`
}

const indent = ' '.repeat(9)

function entryText(sink: TextSink, { severity, lines, ways, effects }: ReportEntry): string {
  const width = widthOf(sink) - indent.length
  const rows = [
    ...lines.flatMap(line => wrapped(printable(line), width)),
    ...wayLines(ways, width),
    ...(effects.length === 0 ? [] : ['as a result:']),
    ...effects.flatMap(effect => wrapped(printable(effect), width - 2).map((row, at) => `${at === 0 ? '-' : ' '} ${row}`))
  ]
  const head = painted(sink, severity === 'problem' ? 'red' : 'yellow', severity.padEnd(indent.length))
  return `${head}${rows.join(`\n${indent}`)}\n`
}
