import { bytesText, listed } from '../../api/wording.ts'
import type { HistoryFigure } from '../../model/history/host-totals.ts'
import { diskFindings } from '../../ops/findings/disk-findings.ts'
import { type Finding, ranked } from '../../ops/findings/finding.ts'
import { found } from '../../ops/findings/health-table.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { type Concern, findingConcern, type Level, levels } from './attention.ts'
import { coresText, countText, millisecondsText, percentText, rateText, shortText } from './figure-text.ts'
import { counted, durationText, oneLine } from './text.ts'

const nightSeconds = 12 * 3_600
/** Hosts make no forecast from a shorter history. */
const forecastSecondsMin = 600

/** The latest value of a figure; undefined if there is none yet. */
export function latest({ figures }: HostHistoryShown, name: HistoryFigure): number | undefined {
  return figures[name]?.at(-1) ?? undefined
}

export interface DiskUse {
  readonly host: string
  readonly used: number
  readonly bytes: number
  readonly share: number
  /** Size of the host's own files. This and the next two are undefined for hosts of earlier releases. */
  readonly own: number | undefined
  readonly observedSeconds: number | undefined
  /** In bytes per second; undefined until the host has observed enough. */
  readonly growth: { readonly own: number; readonly others: number } | undefined
  /** Time until the disk is full; undefined if it is not filling up, or the host has not observed enough. */
  readonly fullSeconds: number | undefined
  /** What the doctor would say about it, the worst first. */
  readonly findings: readonly Finding[]
}

/**
 * @param absent the hosts that are down, for the words of the findings
 * @returns undefined if the host reports no disk figures
 */
export function diskOf(history: HostHistoryShown, absent: readonly string[] = []): DiskUse | undefined {
  const [used, bytes] = [latest(history, 'disk_used_bytes'), latest(history, 'disk_bytes')]
  if (used === undefined || bytes === undefined || bytes <= 0) return undefined
  const { host, disk_full_seconds: fullSeconds, disk_refuses_writes: refusesWrites, disk_growth: growth } = history
  const { observed_seconds: observedSeconds, used_bytes_per_second: all, data_bytes_per_second: own } = growth ?? {}
  const ownBytes = latest(history, 'data_bytes')
  const findings = diskFindings(
    {
      bytes,
      used_bytes: used,
      full_in_seconds: fullSeconds,
      ...(ownBytes !== undefined && { data_bytes: ownBytes }),
      data_free_bytes: latest(history, 'data_free_bytes') ?? 0,
      ...(growth && { growth }),
      ...(refusesWrites && { refuses_writes: true })
    },
    absent
  )
  return {
    host,
    used,
    bytes,
    share: used / bytes,
    own: ownBytes,
    observedSeconds,
    growth: typeof all === 'number' && typeof own === 'number' ? { own, others: all - own } : undefined,
    fullSeconds: fullSeconds ?? undefined,
    findings: ranked(findings.map(finding => ({ ...finding, hosts: [host] })))
  }
}

function isForecast({ observedSeconds = 0, fullSeconds }: DiskUse): boolean {
  return fullSeconds !== undefined || observedSeconds >= forecastSecondsMin
}

/** `at the growth rate of the last 14 min` */
function paceWords({ observedSeconds }: DiskUse): string {
  if (observedSeconds === undefined) return 'at its recent growth rate'
  return `at the growth rate of the last ${observedSeconds > 3_540 ? 'hour' : durationText(observedSeconds * 1_000)}`
}

/** Whose files fill the disk, as a sentence after a space; '' if that is not known. */
function growerWords({ growth }: DiskUse): string {
  if (growth === undefined) return ''
  return growth.own >= growth.others
    ? ' Most of the growth comes from the host’s own files.'
    : ' Most of the growth comes from files that do not belong to this host.'
}

/** When a disk will be full, and how long it has been observed. */
export function forecastWords(disk: DiskUse): string {
  const { fullSeconds, observedSeconds } = disk
  if (fullSeconds !== undefined) return `Full in ${durationText(fullSeconds * 1_000)}, ${paceWords(disk)}.${growerWords(disk)}`
  if (isForecast(disk)) return `Not filling up, ${paceWords(disk)}.`
  if (observedSeconds === undefined) return 'No forecast.'
  return `No forecast yet: needs 10 min of data, has ${durationText(observedSeconds * 1_000)}.`
}

/** A growth in bytes per second: `+1.2 MB per hour`. */
export function growthText(perSecond: number): string {
  const perHour = Math.round(3_600 * perSecond)
  return perHour === 0 ? 'steady' : `${perHour < 0 ? '−' : '+'}${bytesText(Math.abs(perHour))} per hour`
}

export function diskLevel({ findings: [worst] }: DiskUse): Level {
  return worst === undefined ? 'good' : levels[worst.severity]
}

/** Disks that are nearly full, or will be soon. A forecast for the next days is only listed. */
export function diskConcerns(histories: readonly HostHistoryShown[], absent: readonly string[] = []): Concern[] {
  const disks = histories.flatMap(history => diskOf(history, absent) ?? [])
  return ranked(disks.flatMap(({ findings }) => findings)).map(finding => {
    const concern = findingConcern(finding)
    if (finding.code !== 'disk_filling') return { ...concern, isMinor: false }
    if (finding.severity === 'warning') return { ...concern, isMinor: true }
    return { ...concern, isMinor: false, fullSeconds: disks.find(({ host }) => host === finding.hosts[0])!.fullSeconds! }
  })
}

/** Hosts that refuse requests now, because a client or a bucket exceeds its limits. */
export function limitConcerns(histories: readonly HostHistoryShown[]): Concern[] {
  return histories.flatMap(history => {
    const perSecond = latest(history, 'limited_per_second') ?? 0
    if (perSecond === 0) return []
    const rate = perSecond < 1 ? 'less than one request' : counted(Math.round(perSecond), 'request')
    const why = `${rate} per second ${perSecond < 1.5 ? 'is' : 'are'} refused, because a client or a bucket exceeds its limits`
    return found('limited', { what: 'requests that exceed a limit are being refused', why, hosts: [history.host] }).map(
      findingConcern
    )
  })
}

/** Whether the disks will last the night. */
export function diskSentence(histories: readonly HostHistoryShown[]): string {
  const disks = histories.flatMap(history => diskOf(history) ?? [])
  const fullest = disks.toSorted((a, b) => b.share - a.share)[0]
  if (fullest === undefined) return 'No host has reported its disk usage yet.'
  const first = disks.toSorted((a, b) => (a.fullSeconds ?? Infinity) - (b.fullSeconds ?? Infinity))[0] ?? fullest
  if (first.fullSeconds !== undefined && first.fullSeconds < nightSeconds)
    return `The disk of ${oneLine(first.host, 64)} is about to fill up: ${paceWords(first)}, it will be full in ${durationText(first.fullSeconds * 1_000)}.${growerWords(first)}`
  const state = `The fullest disk, on ${oneLine(fullest.host, 64)}, is ${Math.floor(100 * fullest.share)} % full.`
  // A promise for all disks is only as good as the shortest observation.
  const newest = disks.toSorted((a, b) => (a.observedSeconds ?? 0) - (b.observedSeconds ?? 0))[0] ?? fullest
  if (!disks.every(isForecast)) return `${state} A forecast is available after ten minutes.`
  const rest =
    first.fullSeconds === undefined
      ? `${paceWords(newest)}, none is filling up noticeably`
      : `${paceWords(first)}, the first one will be full in ${durationText(first.fullSeconds * 1_000)}`
  return `No disk will be full within ${nightSeconds / 3_600} hours: ${rest}. ${state}`
}

/** How to combine the hosts' values for one interval. */
export type Joining = 'sum' | 'largest'

/** A value of one interval of a host; null if it has none. */
type Reading = (history: HostHistoryShown, at: number) => number | null

function join(values: readonly (number | null)[], joining: Joining): number | null {
  const known = values.filter(value => value !== null)
  if (known.length === 0) return null
  return joining === 'sum' ? known.reduce((sum, value) => sum + value) : Math.max(...known)
}

function figure(...names: readonly HistoryFigure[]): Reading {
  return ({ figures }, at) =>
    join(
      names.map(name => figures[name]?.[at] ?? null),
      'sum'
    )
}

/** Something that tiles, charts and tables show over time. */
export interface Measure {
  readonly title: string
  readonly textOf: (value: number) => string
  /** An axis extends to at least this value. */
  readonly least: number
  /** How its parts, and the values of several hosts, are combined. */
  readonly joining: Joining
  /** At most three, by name. */
  readonly parts: Readonly<Record<string, Reading>>
  readonly read: Reading
}

function measure(title: string, textOf: Measure['textOf'], least: number, parts: Measure['parts'], joining: Joining = 'sum') {
  const read: Reading = (history, at) =>
    join(
      Object.values(parts).map(part => part(history, at)),
      joining
    )
  return { title, textOf, least, joining, parts, read } satisfies Measure
}

const diskPercent: Reading = ({ figures }, at) => {
  const [used, bytes] = [figures.disk_used_bytes[at] ?? 0, figures.disk_bytes[at] ?? 0]
  return bytes === 0 ? null : (100 * used) / bytes
}

export const measures = {
  requests: measure('Requests', rateText, 1, {
    gets: figure('gets_per_second', 'direct_reads_per_second'),
    puts: figure('puts_per_second'),
    deletes: figure('deletes_per_second')
  }),
  latency: measure('Latency, p99', millisecondsText, 1, { gets: figure('get_p99_ms'), puts: figure('put_p99_ms') }, 'largest'),
  errors: measure('Errors', rateText, 1, { failed: figure('failed_per_second'), refused: figure('refused_per_second') }),
  cores: measure('CPU cores', coresText, 0.5, { 'in use': figure('cpu_cores') }),
  memory: measure('Memory', bytesText, 2 ** 20, { resident: figure('memory_bytes') }),
  pauses: measure('Event loop delay', millisecondsText, 10, { longest: figure('event_loop_delay_ms') }, 'largest'),
  data: measure('Files', bytesText, 2 ** 20, { 'host’s files': figure('data_bytes') }),
  disk: measure('Disk in use', percentText, 100, { 'all files': diskPercent }, 'largest'),
  hints: measure('Hints', countText, 10, { pending: figure('hints_pending') })
}

/** Reads the latest interval that all hosts have reported, so that the values of single hosts add up to the whole. */
export function jointValue(
  all: readonly HostHistoryShown[]
): (read: Reading, part?: readonly HostHistoryShown[]) => number | null {
  const times = jointTimes(all).slice(-1)
  return (read, part = all) => joinedFigure(part, times, read, 'sum')[0] ?? null
}

/** How many requests the hosts serve now, and how many of them fail or are refused. */
export function loadSentence(histories: readonly HostHistoryShown[]): string {
  const now = jointValue(histories)
  const [requests, failed] = [now(measures.requests.read), now(figure('failed_per_second')) ?? 0]
  if (requests === null) return 'The first figures arrive within ten seconds.'
  const who = histories.length === 1 ? `${oneLine(histories[0]!.host, 64)} is` : `${histories.length} hosts are`
  const refused = now(figure('refused_per_second')) ?? 0
  const errors = [
    ...(failed === 0 ? [] : [`${shortText(failed)} per second are failing`]),
    ...(refused === 0 ? [] : [`${shortText(refused)} per second are refused`])
  ]
  // Without requests, "none are failing" would read as good news even in an outage.
  if (errors.length === 0 && requests === 0) return `${who} not serving any requests.`
  return `${who} serving ${shortText(requests)} requests per second, and ${listed(errors) || 'none are failing'}.`
}

/** The lines with the highest peaks, in their given order. */
export function highestLines<T extends { readonly values: readonly (number | null)[] }>(lines: readonly T[], count: number): T[] {
  const peaks = new Map(lines.map(line => [line, join(line.values, 'largest') ?? -1]))
  const highest = lines.toSorted((one, other) => peaks.get(other)! - peaks.get(one)!).slice(0, count)
  return lines.filter(line => highest.includes(line))
}

/** A minute, so that the axis has a label. */
const rangeTimesMin = 7

/** The last `countMax` of the joint times. A shorter history fills the chart. */
export function rangeTimes(histories: readonly HostHistoryShown[], countMax: number, current = histories): number[] {
  const times = jointTimes(histories, current)
  const [end, interval = 0] = [times.at(-1), histories[0]?.interval_seconds]
  const count = Math.min(countMax, Math.max(rangeTimesMin, times.length))
  return end === undefined ? [] : Array.from({ length: count }, (_, index) => end - (count - 1 - index) * interval)
}

/** The end and the length of an interval are measured apart, so it may seem to begin a little after the one before has ended. */
const seamSecondsMax = 2

/**
 * One line of a chart: a value for each time, or null if no host has one.
 * @param times ascending, see `jointTimes`
 */
export function joinedFigure(
  histories: readonly HostHistoryShown[],
  times: readonly number[],
  valueOf: (history: HostHistoryShown, at: number) => number | null | undefined,
  joining: Joining
): (number | null)[] {
  const joined = new Array<number | null>(times.length).fill(null)
  for (const history of histories) {
    let at = 0
    for (const [index, time] of times.entries()) {
      while (at < history.times.length && history.times[at]! < time) at++
      const seam = at === 0 ? 0 : seamSecondsMax
      const isWithin = at < history.times.length && history.times[at]! - history.seconds[at]! - seam < time
      const value = isWithin ? valueOf(history, at) : null
      if (value === null || value === undefined) continue
      const before = joined[index] ?? null
      joined[index] = before === null ? value : joining === 'sum' ? before + value : Math.max(before, value)
    }
  }
  return joined
}

/** A host that is this many intervals behind the others no longer holds up the charts. */
const intervalsBehindMax = 6

/**
 * Common times at which to compare the hosts' figures, since each host ends its intervals at different moments. The times stop
 * as soon as one host runs out of figures; otherwise the latest sum would be missing some hosts.
 * @param current the answers of the hosts that still send figures; the others do not hold up the times
 */
export function jointTimes(histories: readonly HostHistoryShown[], current = histories): number[] {
  const known = histories.filter(({ times }) => times.length > 0)
  const [first] = known
  if (first === undefined) return []
  const interval = first.interval_seconds
  const begin = Math.min(...known.map(({ times, seconds }) => times[0]! - seconds[0]!))
  const ends = (current.some(({ times }) => times.length > 0) ? current : known).flatMap(({ times }) => times.at(-1) ?? [])
  const newest = Math.max(...ends)
  const end = Math.min(...ends.filter(each => each > newest - intervalsBehindMax * interval))
  const count = Math.floor(end / interval) - Math.floor(begin / interval)
  return Array.from({ length: Math.max(0, count) }, (_, index) => (Math.floor(begin / interval) + 1 + index) * interval)
}
