import { printable, counted, durationText, truncated } from '../../api/wording.ts'
import { hostCountText, stateWord } from '../../ops/cluster/host-states.ts'
import { findingLine } from '../../ops/findings/finding.ts'
import { paintedState } from '../connection/cluster-shapes.ts'
import type { ClusterNow, HostFigures, HostNow } from '../connection/cluster-watch.ts'
import { painted, type TextSink } from '../terminal.ts'
import { busiestLines, rateText } from './busiest-text.ts'
import { tableOf } from './table.ts'

/** Thresholds at which a host needs attention. The Prometheus alerts use the same values. */
const diskShareMax = 0.85
const diskFullSecondsMin = 8 * 3_600
const blockedMsMin = 1_000

const columnsMin = 80
const hostWidthMin = 12
/** Total width of the figures, including the gaps between them. */
const figuresWidth = 67
const headings = ['HOST', 'STATE', 'GET/s', 'PUT/s', 'GET ms', 'PUT ms', 'ERR/s', ' CPU', ' DISK', 'HINTS']

/** What an operator should look at, as sentences; the most serious first. */
export function attentionOf({ about, hosts, findings = [] }: ClusterNow): readonly string[] {
  const reasons = about.health.reasons
  const isNamed = (host: string): boolean => reasons.some(reason => reason.host === host)
  const isDiskNamed = (host: string): boolean =>
    findings.some(each => (each.code === 'disk_full' || each.code === 'disk_filling') && each.hosts.includes(host))
  return [
    ...reasons.map(({ detail }) => detail),
    ...hosts
      .filter(({ about, isSilent }) => isSilent && !isNamed(about.name))
      .map(({ about }) => `${about.name} does not answer`),
    ...hosts.flatMap(({ about, figures }) =>
      figures === undefined ? [] : figureReasons(about.name, figures, isDiskNamed(about.name))
    ),
    ...findings.map(findingLine)
  ]
}

function diskReasons(host: string, figures: HostFigures): string[] {
  const { disk_full_seconds: fullSeconds } = figures
  if (fullSeconds !== null && fullSeconds < diskFullSecondsMin)
    return [`the disk of ${host} will be full in ${durationText(fullSeconds)}`]
  const disk = diskShareOf(figures)
  return disk > diskShareMax ? [`the disk of ${host} is ${Math.floor(disk * 100)} % full`] : []
}

function figureReasons(host: string, figures: HostFigures, isDiskNamed: boolean): string[] {
  const reasons = isDiskNamed ? [] : diskReasons(host, figures)
  const { failed_per_second: failed, event_loop_delay_ms: delayMs } = figures
  if ((failed ?? 0) > 0) reasons.push(`${rateText(failed)} requests per second are failing on ${host}`)
  if ((delayMs ?? 0) >= blockedMsMin) reasons.push(`a thread of ${host} was blocked for up to ${delayMs! / 1_000} s`)
  return reasons
}

export interface TopSize {
  readonly columns: number
  /** Infinity: no limit. */
  readonly rows: number
}

/**
 * Renders one screen: a one-line cluster summary, what needs attention, and a table of hosts or of the sources of load. The last
 * line says how many lines did not fit.
 */
export async function topLines(sink: TextSink, now: ClusterNow, { columns, rows }: TopSize): Promise<readonly string[]> {
  const { about, hosts } = now
  const members = hosts.map(({ about, isSilent }) => (isSilent ? { ...about, state: 'silent' } : about))
  const sum = (...names: (keyof HostFigures)[]): number =>
    hosts.reduce((total, { figures }) => total + names.reduce((all, name) => all + (figures?.[name] ?? 0), 0), 0)
  const rates = `${rateText(sum(...gets))} gets, ${rateText(sum(...puts))} puts, ${rateText(sum(...errors))} errors a second`
  const attention = attentionOf(now)
  const headline = truncated(`${printable(about.cluster)}: ${hostCountText(members, 'headline')}, ${rates}`, columns)
  // Reserve four rows: the headline, an empty line, the table headings, and the line that says what is left out.
  const room = Math.max(2, rows - 4)
  const isBusiest = now.busiest !== undefined
  const [heading = '', ...lines] = isBusiest
    ? await busiestLines(sink, now.busiest, {
        columns,
        rows: room + 1 - Math.min(Math.max(1, attention.length), Math.floor(room / 3))
      })
    : await hostLines(sink, now, columns)
  const attentionRows = Math.max(1, Math.min(attention.length, Math.max(room - lines.length, Math.floor(room / 3))))
  const attentionLines = attention
    .slice(0, attentionRows)
    .map(text => painted(sink, 'yellow', truncated(printable(text), columns)))
  const shown = lines.slice(0, Math.max(1, room - attentionRows))
  const left = [
    ...(shown.length < lines.length ? [counted(lines.length - shown.length, isBusiest ? 'more line' : 'more host')] : []),
    ...(attentionLines.length < attention.length ? [counted(attention.length - attentionLines.length, 'more line')] : [])
  ]
  const allClear =
    now.findings === undefined
      ? 'The hosts are healthy; carillon doctor runs more checks.'
      : painted(sink, 'green', 'Nothing needs attention.')
  return [
    painted(sink, 'bold', headline),
    ...(attention.length === 0 ? [allClear] : attentionLines),
    '',
    heading,
    ...shown,
    ...(left.length === 0 ? [] : [`and ${left.join(' and ')}`])
  ]
}

async function hostLines(sink: TextSink, now: ClusterNow, columns: number): Promise<readonly string[]> {
  const hosts = now.hosts.map(host => ({ ...host, about: { ...host.about, state: stateWord(host.about, now.about) } }))
  const widest = Math.max(hostWidthMin, Math.max(columns, columnsMin) - figuresWidth)
  const table = await tableOf(
    sink,
    headings,
    bySeverity(hosts).map(host => rowOf(host, widest)),
    (cell, column) => (column === 1 ? paintedState(sink, cell, cell === 'silent' ? 'down' : cell) : cell)
  )
  return table.trimEnd().split('\n')
}

const gets = ['gets_per_second', 'direct_reads_per_second'] as const
const puts = ['puts_per_second', 'deletes_per_second'] as const
const errors = ['failed_per_second', 'refused_per_second'] as const

function rowOf({ about, figures, isSilent }: HostNow, width: number): readonly string[] {
  const start = [truncated(about.name, width), isSilent ? 'silent' : about.state]
  if (figures === undefined) return [...start, ...headings.slice(2).map(() => '–'.padStart(5))]
  const rate = (names: readonly (keyof HostFigures)[]): string =>
    rateText(names.reduce((sum, name) => sum + (figures[name] ?? 0), 0)).padStart(5)
  return [
    ...start,
    rate(gets),
    rate(puts),
    latencyText(figures.get_p99_ms),
    latencyText(figures.put_p99_ms),
    rate(errors),
    (figures.cpu_cores ?? 0).toFixed(1).padStart(4),
    `${Math.floor(diskShareOf(figures) * 100)} %`.padStart(5),
    rateText(figures.hints_pending).padStart(5)
  ]
}

/** Hosts with trouble come first, because the screen may be too short for all. */
function bySeverity(hosts: readonly HostNow[]): readonly HostNow[] {
  const rank = ({ about, isSilent }: HostNow): number => (isSilent || about.state === 'down' ? 0 : about.state === 'up' ? 2 : 1)
  return hosts.toSorted((a, b) => rank(a) - rank(b))
}

function diskShareOf({ disk_used_bytes: used, disk_bytes: all }: HostFigures): number {
  return (used ?? 0) / (all || 1)
}

function latencyText(ms: number | null): string {
  const text = ms === null ? '–' : ms < 9.95 ? ms.toFixed(1) : `${Math.round(ms)}`
  return text.padStart(6)
}
