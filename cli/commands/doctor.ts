import type { Command } from 'commander'
import { printable } from '../../api/printable.ts'
import { doctorFacts, type DoctorFlags } from '../doctor/doctor-facts.ts'
import type { Finding } from '../doctor/finding.ts'
import { type DoctorFacts, findingsOf } from '../doctor/findings.ts'
import { addConnectionOptions, timeoutOption } from '../options.ts'
import { counted } from '../quantity.ts'
import { CommandFailure, painted, type TextSink, type Terminal } from '../terminal.ts'
import { widthOf, wrapped } from '../text/wrapping.ts'

interface Flags extends DoctorFlags {
  readonly json?: boolean
}

/** Changes nothing. Exits with status 1 if there are problems; warnings alone leave it at 0. */
export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Check the cluster, the machines of its hosts and this one, and print what is wrong, the worst first, each with its remedy. The exit status is 1 if something needs action.'
    )
    .option('--config <FILE>', 'configuration of a host on this machine (default: carillon.yaml if it exists)')
    .addOption(timeoutOption())
  addConnectionOptions(command).action(async (flags: Flags) => {
    const facts = await doctorFacts(terminal, flags)
    const findings = findingsOf(facts)
    const problems = findings.filter(({ severity }) => severity === 'problem').length
    await terminal.output.write(
      flags.json === true
        ? `${JSON.stringify({ ok: problems === 0, findings, ...(facts.silent.length === 0 ? {} : { silent: facts.silent }) })}\n`
        : findings.length === 0
          ? `${painted(terminal.output, 'green', 'nothing found')}: ${checkedText(facts)}\n`
          : findings.map(finding => findingText(terminal.output, finding)).join('\n')
    )
    if (problems > 0)
      throw new CommandFailure(`${counted(problems, 'problem')}, ${counted(findings.length - problems, 'warning')}`)
  })
}

function checkedText({ cluster, local }: DoctorFacts): string {
  const hosts = 'about' in cluster ? counted(cluster.about.hosts.length, 'host') : ''
  return `checked ${hosts}${local === undefined ? '' : ' and this machine'}`
}

const indent = ' '.repeat(9)

function findingText(sink: TextSink, { severity, hosts, detail, remedy }: Finding): string {
  const width = widthOf(sink) - indent.length
  const what = wrapped(printable(`${hosts.length === 0 ? '' : `${hosts.join(', ')}: `}${detail}`), width)
  const lines = [...what, ...wrapped(printable(`→ ${remedy}`), width)]
  const head = painted(sink, severity === 'problem' ? 'red' : 'yellow', severity.padEnd(indent.length))
  return `${head}${lines.join(`\n${indent}`)}\n`
}
