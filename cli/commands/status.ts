import type { Command } from 'commander'
import { bytesText, printable, durationText } from '../../api/wording.ts'
import { type Background, causeText } from '../../model/history/host-totals.ts'
import { offsetText } from '../../model/membership/clock-offset.ts'
import { excessOffsetMs } from '../../ops/cluster/clock-offsets.ts'
import type { ClusterShown, HostShown, RingShown } from '../../ops/cluster/cluster.ts'
import { type ClusterHealth, movingReasons } from '../../ops/cluster/cluster-health.ts'
import { filesOf, filesText, hostCountText, stateWord } from '../../ops/cluster/host-states.ts'
import { type ClusterFacts, clusterFindings, clusterReasons } from '../../ops/findings/cluster-findings.ts'
import { type Finding, findingLine } from '../../ops/findings/finding.ts'
import { type HealthReason, rowOf, servesAllKeys } from '../../ops/findings/health-table.ts'
import { asUnread, unreadFindings } from '../../ops/findings/program-findings.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { repairOf, repairText } from '../../ops/repair/work-summary.ts'
import type { Cluster } from '../connection/cluster.ts'
import { describeHealth, describeRing, marginOf, type Margin, askAdmin } from '../connection/cluster-shapes.ts'
import { checkedFacts } from '../doctor/checked-facts.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { CommandFailure, painted, type Terminal } from '../terminal.ts'
import { healingLines } from '../text/plan-text.ts'
import { jsonLine } from '../text/silent-host.ts'
import { wayLines } from '../text/way-text.ts'
import { joined, labelled, widthOf } from '../text/wrapping.ts'
import { type Column, hostTable } from './hosts.ts'

export const notes = `
The cluster is healthy if every key can be read and written, every host is up, responds and has enough disk space, no actor keeps
crashing, no datacenter is 30 s behind another, and the clocks agree within 500 ms. Waiting spare hosts are ignored.

The exit status is 1 if some keys have too few copies on hosts that are up. FILES is the size of a host's files, RECLAIMABLE is
the space that carillon compact would free, and SAVED is the space saved by compression. The problems and warnings are the same
as in carillon doctor. Notes need no action. In --json, reasons lists those that determine the cluster’s health, and findings
lists all problems and warnings. Some findings, such as parked jobs, affect neither the health nor the exit status.

--json prints {cluster, epoch, healthy, reasons: [{code, severity, host, detail}], findings, partitions, replicas,
fewest_reachable_replicas, partitions_below_quorum, repair: {running, waiting_for_hosts, lost}, background, hosts}. A reason has
further members that depend on its code: see docs/findings.md#reasons. Each host has clock_offset_ms (positive if it is ahead of
the others) and clock_error_ms. A host that responds also has uptime_seconds, data_bytes, data_free_bytes and data_saved_bytes.
If the cluster needs healing, the output also has healing: {state, host, seconds_left, seconds_postponed, detail}.

While hosts compare replicas, repair has comparison: {partitions, compared, checking, differing, keys_done, keys}. A partition
counts once for each pair of hosts.

background lists the hosts that did background work in the last seconds: [{host, work: {KIND: N}, held_back: {CAUSE: N}}].
N is a fraction of one thread's time, where 1 means all of it. CAUSE is requests, cpu or disk.`

const sizeCell = (bytes: number | undefined): string => (bytes === undefined ? '-' : bytesText(bytes))
const statusColumns: readonly Column[] = [
  ['HOST', host => host.name],
  ['STATE', stateWord],
  ['UPTIME', ({ uptime_seconds: seconds }) => (seconds === undefined ? '-' : joined(durationText(seconds)))],
  ['FILES', host => sizeCell(host.data_bytes)],
  ['RECLAIMABLE', host => sizeCell(host.data_free_bytes)],
  ['SAVED', host => sizeCell(host.data_saved_bytes)],
  ['DC', host => host.dc],
  ['ZONE', host => host.zone],
  ['VERSION', host => host.version]
]

/** One screen with the cluster's health and its hosts. Exits with status 1 if a partition lacks a quorum. */
export function define(command: Command, terminal: Terminal): void {
  addAdminOptions(command).action((flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      const [about, ring, work, checked] = await Promise.all([
        describeHealth(cluster, flags.timeout),
        describeRing(cluster, flags.timeout),
        // If a host is slow to answer or of an earlier release, the repair line is omitted.
        askAdmin(cluster, 'work', {}, flags.timeout, 'hosts').catch(() => undefined),
        checkedFacts(cluster, flags.timeout).catch(asUnread)
      ])
      const background = await backgroundOf(cluster, work, flags.timeout)
      const isFounding = about.health?.reasons.some(({ code }) => code === 'founding')
      const margin = marginOf(ring, about.hosts, isFounding)
      const { healthy, reasons } = healthOf({ about, ring, checkup: 'unread' in checked ? undefined : checked.checkup })
      const findings =
        'unread' in checked
          ? unreadFindings('hosts', checked, 'doctor')
          : clusterFindings({ about, ring, ...checked }, cluster.silent, terminal.clock.wallMs())
      if (flags.json === true) {
        const { epoch, partitions, replicas } = ring
        const shown = {
          cluster: about.cluster,
          epoch,
          healthy,
          reasons,
          findings,
          partitions,
          replicas,
          fewest_reachable_replicas: margin.fewest,
          partitions_below_quorum: margin.belowQuorum,
          ...(work === undefined ? {} : { repair: repairOf(work) }),
          ...(about.healing && { healing: about.healing }),
          background,
          hosts: about.hosts
        }
        await terminal.output.write(jsonLine(cluster, shown))
      } else {
        const repair = work === undefined ? [] : [labelled(terminal.output, 'repair      ', printable(repairText(work)))]
        // The lines about copies, healing and reasons say these already.
        const said = [
          'quorum_at_risk',
          'healing_blocked',
          ...(margin.belowQuorum === ring.partitions ? ['bucket_unmet'] : []),
          ...reasons.map(({ code }) => code)
        ]
        const lines = [
          ...headlines(terminal, about, ring, margin, { healthy, reasons }, findings),
          ...fileLines(terminal, about.hosts),
          ...clockLines(terminal, about.hosts),
          ...repair,
          ...healingLines(terminal, 'healing     ', about.healing),
          ...background
            .flatMap(backgroundText)
            .map((text, index) => labelled(terminal.output, index === 0 ? 'background  ' : '            ', text)),
          ...reasons.flatMap(reason => reasonLines(terminal, reason)),
          ...pauseLines(terminal, findings),
          ...findingLines(terminal, findings, said)
        ]
        await terminal.output.write(`${lines.join('\n')}\n\n${await hostTable(terminal, about, statusColumns)}`)
      }
      if (margin.belowQuorum > 0)
        throw new CommandFailure(`${margin.belowQuorum} of ${ring.partitions} partitions have no quorum: run carillon doctor`)
    })
  )
}

/** The cluster's own verdict, and full disks, which hosts of 0.6.0 leave out of it. Early releases give none. */
function healthOf(facts: Pick<ClusterFacts, 'about' | 'ring' | 'checkup'>): ClusterHealth {
  const { health, hosts }: Partial<ClusterShown> = facts.about
  const derived = clusterReasons(facts)
  const isLeftOut = ({ code }: HealthReason): boolean => code === 'no_room' && !health?.reasons.some(own => own.code === code)
  const all =
    health === undefined ? [...derived, ...hosts.flatMap(movingReasons)] : [...derived.filter(isLeftOut), ...health.reasons]
  return { healthy: all.length === 0, reasons: all.map(reason => ({ ...reason, severity: rowOf(reason).severity })) }
}

function headlines(
  { output }: Terminal,
  { cluster, hosts, datacenters }: ClusterShown,
  ring: RingShown,
  margin: Margin,
  { healthy, reasons }: ClusterHealth,
  findings: readonly Finding[]
): string[] {
  const assurance = servesAllKeys([...reasons, ...findings]) ? ', but every key can be read and written' : ''
  // A forecast, as of a filling disk, is a problem before it harms the cluster.
  const isWell = healthy && findings.every(({ severity }) => severity !== 'problem')
  const concern = healthy ? 'healthy for now, but needs attention' : `needs attention${assurance}`
  const health =
    margin.belowQuorum > 0
      ? painted(
          output,
          'red',
          `${Math.ceil((100 * margin.belowQuorum) / ring.partitions)} % of the keys cannot be read or written`
        )
      : painted(output, isWell ? 'green' : 'yellow', isWell ? 'healthy' : concern)
  const copies = ring.owners[0]?.length ?? 0
  const place = datacenters.length > 1 ? `, in ${datacenters.length} datacenters` : ''
  const scope = datacenters.length > 1 ? ' in this datacenter' : ''
  return [
    `${painted(output, 'bold', cluster)}: ${health}`,
    `hosts       ${hostCountText(hosts, 'label')}${place}`,
    `copies      ${copies} of each key${scope}, ${margin.fewest === copies ? 'all' : `at least ${margin.fewest}`} on hosts that are up`
  ]
}

/** The sentence of a blocked join ends with commands. They get a line of their own, so that they can be copied. */
function reasonLines({ output }: Terminal, reason: HealthReason): string[] {
  const detail = printable(reason.detail)
  const [text = '', ...commands] = reason.code === 'join_blocked' ? detail.split(/(?<=:) (?=carillon )/) : [detail]
  return [labelled(output, rowOf(reason).severity.padEnd(12), text), ...commands.map(command => ' '.repeat(14) + command)]
}

/** Of all the hosts that are away, these are the ones to start first. */
function pauseLines({ output }: Terminal, findings: readonly Finding[]): string[] {
  const pauses = findings.filter(({ code }) => code === 'groups_paused')
  return pauses.map(({ remedy }) => labelled(output, 'groups      ', printable(remedy)))
}

const findingsShownMax = 6

/** @param said the codes that other lines cover */
function findingLines(terminal: Terminal, all: readonly Finding[], said: readonly string[]): string[] {
  const findings = all.filter(({ code }) => !said.includes(code))
  const { output } = terminal
  const remedy = remedyLines(terminal, all)
  const lacksRemedy = remedy.length === 0 && all.some(({ severity }) => severity === 'problem')
  if (findings.length === 0 && !lacksRemedy) return remedy
  const more = findings.length > findingsShownMax ? `${findings.length - findingsShownMax} more and ` : ''
  return [
    ...findings.slice(0, findingsShownMax).map(each => labelled(output, each.severity.padEnd(12), printable(findingLine(each)))),
    labelled(output, ' '.repeat(12), `run carillon doctor to see ${more}the suggested fixes`),
    ...remedy
  ]
}

/** The ways out of the two states that get worse if nothing is done: an outage that fills a disk, and a healing to two. */
function remedyLines({ output }: Terminal, findings: readonly Finding[]): string[] {
  const withCode = (wanted: string): Finding[] => findings.filter(({ code, ways }) => code === wanted && ways !== undefined)
  const isDiskAtStake = findings.some(({ code }) => code === 'disk_filling' || code === 'disk_high_water' || code === 'no_room')
  const [finding, ...others] = [...(isDiskAtStake ? withCode('host_away') : []), ...withCode('healed_to_two')]
  // The doctor combines the ways for several hosts.
  if (finding === undefined || others.length > 0) return []
  const lines = [...finding.hosts.map(name => `about ${printable(name)}:`), ...wayLines(finding.ways!, widthOf(output) - 12)]
  return lines.map((line, at) => `${(at === 0 ? 'what to do' : '').padEnd(12)}${line}`)
}

function fileLines({ output }: Terminal, hosts: readonly HostShown[]): string[] {
  const { bytes, sized } = filesOf(hosts)
  const text = `${bytesText(bytes)} ${filesText(sized)}`
  return sized === 0 ? [] : [labelled(output, 'files       ', text)]
}

/** Hosts of earlier releases do not compare clocks and are skipped. */
function clockLines({ output }: Terminal, hosts: readonly Partial<HostShown>[]): string[] {
  const apart = hosts.flatMap(host => {
    const offsetMs = excessOffsetMs(host)
    return offsetMs === undefined ? [] : [`${host.name} is ${offsetText(offsetMs)}`]
  })
  if (apart.length > 0) return [labelled(output, 'clocks      ', printable(apart.join(', ')))]
  const known = hosts.flatMap(({ clock_offset_ms: offsetMs, clock_error_ms: errorMs }) =>
    typeof offsetMs === 'number' && typeof errorMs === 'number' ? Math.abs(offsetMs) + errorMs : []
  )
  return known.length === 0 ? [] : [`clocks      at most ${Math.max(...known)} ms apart`]
}

type HostBackground = Background & { readonly host: string }

/** How long to wait for a host that has just answered. One of its threads may be blocked. */
const backgroundMsMax = 1_000

async function backgroundOf(cluster: Cluster, work: WorkShown | undefined, timeoutMs: number): Promise<HostBackground[]> {
  const ask = async (host: string): Promise<HostBackground[]> => {
    const asked = askAdmin(cluster, 'history', { host, live: true }, Math.min(timeoutMs, backgroundMsMax), 'background')
    const background = (await asked.catch(() => undefined))?.background
    return background === undefined || Object.keys(background.work).length === 0 ? [] : [{ host, ...background }]
  }
  return (await Promise.all((work?.hosts ?? []).filter(({ reached }) => reached).map(({ host }) => ask(host)))).flat()
}

/** Leaves out what takes less than 1 % of a thread. */
function backgroundText({ host, work, held_back: held }: HostBackground): string[] {
  const notable = (rates: Background['work']) => Object.entries(rates).filter(([, rate]) => rate >= 0.01)
  const kinds = notable(work).map(([kind, rate]) => `${kind} ${Math.round(100 * rate)} %`)
  const causes = notable(held).map(([cause]) => causeText(cause))
  const why = causes.length === 0 ? '' : `; throttled by ${causes.join(' and ')}`
  return kinds.length === 0 ? [] : [printable(`${host}: ${kinds.join(', ')} of a thread${why}`)]
}
