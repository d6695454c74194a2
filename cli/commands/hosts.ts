import type { Command } from 'commander'
import { releaseOf, wireRangeOf, wireSpoken } from '../../model/wire-version.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import { stateWord } from '../../ops/cluster/host-states.ts'
import { describeCluster, paintedState } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

export const notes = '--json prints {wire, hosts}. wire is the version of the wire format that all hosts use.'

export function define(command: Command, terminal: Terminal): void {
  addAdminOptions(command).action((flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      const about = await describeCluster(cluster, flags.timeout)
      const { hosts, wire } = withWire(about)
      await terminal.output.write(
        flags.json === true ? jsonLine(cluster, { wire, hosts }) : `${await hostTable(terminal, about)}${wireText(wire)}`
      )
    })
  )
}

/** The answer may come from a host of an earlier release, which omits some members. They are derived from its version. */
function withWire({
  hosts,
  wire
}: Pick<ClusterShown, 'hosts'> & Partial<Pick<ClusterShown, 'wire'>>): Pick<ClusterShown, 'hosts' | 'wire'> {
  return {
    hosts: hosts.map(host => ({ ...host, version: releaseOf(host.version), wire: rangeOf(host) })),
    wire: wire === undefined ? (wireSpoken(hosts.map(({ version }) => version)) ?? null) : wire
  }
}

function rangeOf({ wire, version }: Omit<HostShown, 'wire'> & Partial<Pick<HostShown, 'wire'>>): HostShown['wire'] {
  return wire ?? wireRangeOf(version)
}

function wireText(wire: number | null): string {
  return wire === null
    ? '\nNo version of the wire protocol is supported by all hosts.\n'
    : `\nThe hosts use version ${wire} of the wire protocol.\n`
}

function rangeText({ least, most }: HostShown['wire']): string {
  return least === most ? `${least}` : `${least} to ${most}`
}

export type Column = readonly [heading: string, cell: (host: HostShown, about: ClusterShown) => string | number]

const allColumns: readonly Column[] = [
  ['HOST', host => host.name],
  ['STATE', stateWord],
  ['DC', host => host.dc],
  ['ZONE', host => host.zone],
  ['WEIGHT', host => host.weight],
  ['REPLICAS', host => host.partitions],
  ['VERSION', host => host.version],
  ['WIRE', host => rangeText(host.wire)],
  ['PID', host => host.pid],
  ['HTTP', host => host.http],
  ['NATS', host => host.nats]
]

export function hostTable({ output }: Terminal, about: ClusterShown, columns: readonly Column[] = allColumns): Promise<string> {
  const rows = withWire(about).hosts.map(host => columns.map(([, cell]) => cell(host, about)))
  return tableOf(
    output,
    columns.map(([heading]) => heading),
    rows,
    (cell, column) => (columns[column]![0] === 'STATE' ? paintedState(output, cell, cell) : cell)
  )
}
