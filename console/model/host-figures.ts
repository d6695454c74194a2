import { bytesText } from '../../api/wording.ts'
import type { HistoryFigure } from '../../model/history/host-totals.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import type { Concern, Level } from './attention.ts'
import { counted, durationText, oneLine } from './text.ts'

/** The alert `CarillonDiskFills` uses the same share. */
const fullShareWarned = 0.85
const fullShareBad = 0.95
const nightSeconds = 12 * 3_600
const daySeconds = 24 * 3_600

/** The latest value of a figure; undefined if there is none yet. */
export function latest({ figures }: HostHistoryShown, name: HistoryFigure): number | undefined {
  return figures[name]?.at(-1) ?? undefined
}

export interface DiskUse {
  readonly host: string
  readonly used: number
  readonly bytes: number
  readonly share: number
  /** Time until the disk is full; undefined if it is not filling up, or the host has less than ten minutes of data. */
  readonly fullSeconds: number | undefined
  /** Whether the disk is above its high-water mark. */
  readonly refusesWrites: boolean
}

/** @returns undefined if the host reports no disk figures */
export function diskOf(history: HostHistoryShown): DiskUse | undefined {
  const [used, bytes] = [latest(history, 'disk_used_bytes'), latest(history, 'disk_bytes')]
  if (used === undefined || bytes === undefined || bytes <= 0) return undefined
  const { host, disk_full_seconds: fullSeconds, disk_refuses_writes: refusesWrites = false } = history
  return { host, used, bytes, share: used / bytes, fullSeconds: fullSeconds ?? undefined, refusesWrites }
}

export function diskLevel({ share, fullSeconds = Number.POSITIVE_INFINITY, refusesWrites }: DiskUse): Level {
  if (refusesWrites || share >= fullShareBad || fullSeconds < nightSeconds) return 'bad'
  return share >= fullShareWarned || fullSeconds < daySeconds ? 'warn' : 'good'
}

/** Disks that are nearly full, or will be within a day. */
export function diskConcerns(histories: readonly HostHistoryShown[]): Concern[] {
  return histories.flatMap(history => {
    const disk = diskOf(history)
    if (disk === undefined) return []
    const level = diskLevel(disk)
    if (level === 'good') return []
    const name = oneLine(disk.host, 64)
    if (disk.refusesWrites) return [refusalConcern(disk, name)]
    const soon = disk.fullSeconds !== undefined && disk.fullSeconds < daySeconds
    return [
      {
        level,
        title: soon
          ? `The disk of ${name} will be full in about ${durationText(disk.fullSeconds * 1_000)}`
          : `The disk of ${name} is ${Math.floor(100 * disk.share)} % full`,
        since: undefined,
        cause: `${bytesText(disk.used)} of ${bytesText(disk.bytes)} are in use${soon ? ', and it fills as in the last hour' : ''}. A full disk refuses writes.`,
        next: 'Delete other files on that disk, enlarge it, or add a host.',
        link: ['#/load', 'Show how it fills'] as const
      }
    ]
  })
}

/** Hosts that refuse requests now, because a client or a bucket exceeds its limits. */
export function limitConcerns(histories: readonly HostHistoryShown[]): Concern[] {
  return histories.flatMap(history => {
    const perSecond = latest(history, 'limited_per_second') ?? 0
    if (perSecond === 0) return []
    const name = oneLine(history.host, 64)
    return [
      {
        level: 'warn',
        title: `${name} refuses requests over a limit`,
        since: undefined,
        cause: `A client or a bucket exceeds its limits: ${perSecond < 1 ? 'less than one request' : counted(Math.round(perSecond), 'request')} a second ${perSecond < 1.5 ? 'is' : 'are'} refused.`,
        next: 'The log names who it is. Raise the limit, or let that client send less.',
        link: ['#/log?level=warn', 'Show the log'] as const
      }
    ]
  })
}

function refusalConcern({ used, bytes, share }: DiskUse, name: string): Concern {
  return {
    level: 'bad',
    title: `The disk of ${name} takes no new values`,
    since: undefined,
    cause: `It is ${Math.floor(100 * share)} % full, above its high-water mark: ${bytesText(bytes - used)} are left for repair. Reads and deletes go on.`,
    next: 'Delete other files on that disk, enlarge it, or add a host. Writes resume by themselves.',
    link: ['#/load', 'Show how it fills']
  }
}

/** Whether the disks will last the night. */
export function diskSentence(histories: readonly HostHistoryShown[]): string {
  const disks = histories.flatMap(history => diskOf(history) ?? [])
  const fullest = disks.toSorted((a, b) => b.share - a.share)[0]
  if (fullest === undefined) return 'No host has reported its disk usage yet.'
  const first = disks.toSorted((a, b) => (a.fullSeconds ?? Infinity) - (b.fullSeconds ?? Infinity))[0] ?? fullest
  if (first.fullSeconds !== undefined && first.fullSeconds < nightSeconds)
    return `The disk of ${oneLine(first.host, 64)} will not last the night: at the pace of the last hour, it is full in ${durationText(first.fullSeconds * 1_000)}.`
  const state = `The fullest disk, of ${oneLine(fullest.host, 64)}, is ${Math.floor(100 * fullest.share)} % full.`
  const isKnown = histories.some(({ seconds }) => seconds.reduce((sum, each) => sum + each, 0) >= 600)
  if (!isKnown) return `${state} How fast the disks fill is known after ten minutes.`
  const rest =
    first.fullSeconds === undefined ? 'none fills noticeably' : `the first is full in ${durationText(first.fullSeconds * 1_000)}`
  return `The disks will last the night: at the pace of the last hour, ${rest}. ${state}`
}

/** How to combine the hosts' values for one interval. */
export type Joining = 'sum' | 'largest'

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
      const isWithin = at < history.times.length && history.times[at]! - history.seconds[at]! < time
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
 */
export function jointTimes(histories: readonly HostHistoryShown[]): number[] {
  const known = histories.filter(({ times }) => times.length > 0)
  const [first] = known
  if (first === undefined) return []
  const interval = first.interval_seconds
  const begin = Math.min(...known.map(({ times, seconds }) => times[0]! - seconds[0]!))
  const ends = known.map(({ times }) => times.at(-1)!)
  const newest = Math.max(...ends)
  const end = Math.min(...ends.filter(each => each > newest - intervalsBehindMax * interval))
  const count = Math.floor(end / interval) - Math.floor(begin / interval)
  return Array.from({ length: Math.max(0, count) }, (_, index) => (Math.floor(begin / interval) + 1 + index) * interval)
}
