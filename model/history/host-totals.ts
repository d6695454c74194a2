/** A host's counters since it started, and its current gauges. Two snapshots give the figures for the interval between them. */
export interface HostTotals {
  /** The host's own monotonic clock. */
  readonly atMs: number
  /** Histograms of the durations of gets and of writes. Deletes count as writes. */
  readonly gets: Buckets
  readonly writes: Buckets
  readonly deletes: number
  readonly directReads: number
  /** Requests that plain NATS and HTTP clients sent to this host. */
  readonly entered: number
  readonly failed: number
  readonly refused: number
  /** Requests refused because a client or a bucket exceeded its own limit. */
  readonly limited: number
  /** The part of `refused` that was due to overload. */
  readonly overloaded: number
  readonly crashes: number
  readonly cpuSeconds: number
  /** Time for which the thread behind `http.port` was utilized. */
  readonly httpSeconds: number
  /** Delays of the event loops of all threads. */
  readonly loopDelays: Buckets
  readonly inFlight: number
  readonly memoryBytes: number
  readonly diskUsedBytes: number
  readonly diskBytes: number
  /** Size of the host's own files. */
  readonly dataBytes: number
  /** The part of them that is free for new records. */
  readonly dataFreeBytes: number
  /** What clients may still write; negative above the high-water mark, and NaN until it is measured. */
  readonly diskRoomBytes: number
  /** Hosts of all datacenters that are down, without spares. */
  readonly hostsDown: number
  readonly hintsPending: number
  /** In seconds. */
  readonly background: Background
}

/** The time of background work on all threads of a host. */
export interface Background {
  /** Time spent, by kind of work. */
  readonly work: Readonly<Record<string, number>>
  /** Time waited with a reduced share, by cause: `requests`, `cpu` or `disk`. */
  readonly held_back: Readonly<Record<string, number>>
}

/** A cause of `held_back`, in words that follow 'held back by'. */
export function causeText(cause: string): string {
  return cause === 'cpu' ? 'a lack of CPU' : cause === 'disk' ? 'a slow disk' : 'requests'
}

/** A histogram: upper bounds in seconds, and one more count than bounds. */
export interface Buckets {
  readonly bounds: readonly number[]
  readonly counts: readonly number[]
}

/** The figures of an interval, in the order in which `/api/v1/history` shows them. A figure without a value is NaN. */
export const historyFigures = Object.freeze([
  'gets_per_second',
  'puts_per_second',
  'deletes_per_second',
  'direct_reads_per_second',
  'failed_per_second',
  'refused_per_second',
  'limited_per_second',
  'get_p50_ms',
  'get_p99_ms',
  'put_p50_ms',
  'put_p99_ms',
  'requests_in_flight',
  'event_loop_delay_ms',
  'cpu_cores',
  'memory_bytes',
  'disk_used_bytes',
  'disk_bytes',
  'hints_pending',
  'actor_restarts',
  'data_bytes',
  'entered_per_second',
  'data_free_bytes',
  'disk_room_bytes',
  'hosts_down',
  'overloaded_per_second',
  'http_utilization'
] as const)

export type HistoryFigure = (typeof historyFigures)[number]

export type IntervalFigures = Readonly<Record<HistoryFigure, number>>

/** Totals of a host that has just started. */
export function noTotals(atMs: number): HostTotals {
  const none: Buckets = { bounds: [], counts: [] }
  const refusals = { failed: 0, refused: 0, limited: 0, overloaded: 0 }
  const counters = { deletes: 0, directReads: 0, entered: 0, crashes: 0, cpuSeconds: 0, ...refusals }
  const disk = { diskUsedBytes: 0, diskBytes: 0, diskRoomBytes: Number.NaN, dataBytes: 0, dataFreeBytes: 0 }
  const gauges = { inFlight: 0, memoryBytes: 0, hintsPending: 0, hostsDown: 0, ...disk }
  return {
    atMs,
    gets: none,
    writes: none,
    loopDelays: none,
    httpSeconds: 0,
    background: { work: {}, held_back: {} },
    ...counters,
    ...gauges
  }
}

/** @param after must be later than `before` */
export function figuresBetween(before: HostTotals, after: HostTotals): IntervalFigures {
  const seconds = (after.atMs - before.atMs) / 1_000
  const gets = increase(before.gets, after.gets)
  const writes = increase(before.writes, after.writes)
  const deletes = after.deletes - before.deletes
  const rate = (count: number): number => Math.max(0, count) / seconds
  return {
    gets_per_second: rate(sumOf(gets)),
    puts_per_second: rate(sumOf(writes) - deletes),
    deletes_per_second: rate(deletes),
    direct_reads_per_second: rate(after.directReads - before.directReads),
    failed_per_second: rate(after.failed - before.failed),
    refused_per_second: rate(after.refused - before.refused),
    limited_per_second: rate(after.limited - before.limited),
    overloaded_per_second: rate(after.overloaded - before.overloaded),
    get_p50_ms: 1_000 * quantileOf(gets, 0.5),
    get_p99_ms: 1_000 * quantileOf(gets, 0.99),
    put_p50_ms: 1_000 * quantileOf(writes, 0.5),
    put_p99_ms: 1_000 * quantileOf(writes, 0.99),
    requests_in_flight: after.inFlight,
    event_loop_delay_ms: 1_000 * largestOf(increase(before.loopDelays, after.loopDelays)),
    cpu_cores: rate(after.cpuSeconds - before.cpuSeconds),
    memory_bytes: after.memoryBytes,
    // A size of 0 means that the disk could not be read.
    disk_used_bytes: after.diskBytes > 0 ? after.diskUsedBytes : Number.NaN,
    disk_bytes: after.diskBytes > 0 ? after.diskBytes : Number.NaN,
    hints_pending: after.hintsPending,
    actor_restarts: Math.max(0, after.crashes - before.crashes),
    data_bytes: after.dataBytes > 0 ? after.dataBytes : Number.NaN,
    entered_per_second: rate(after.entered - before.entered),
    data_free_bytes: after.dataBytes > 0 ? after.dataFreeBytes : Number.NaN,
    disk_room_bytes: after.diskBytes > 0 ? after.diskRoomBytes : Number.NaN,
    hosts_down: after.hostsDown,
    http_utilization: rate(after.httpSeconds - before.httpSeconds)
  }
}

/** In seconds per second, largest first. What took less than 0.1 % is left out. */
export function backgroundBetween(before: HostTotals, after: HostTotals): Background {
  const ratesOf = (member: keyof Background): Record<string, number> => {
    const rates = Object.entries(after.background[member]).map(([name, seconds]) => {
      const rate = ((seconds - (before.background[member][name] ?? 0)) * 1_000) / (after.atMs - before.atMs)
      return [name, Math.floor(rate * 1_000) / 1_000] as const
    })
    return Object.fromEntries(rates.filter(([, rate]) => rate > 0).sort(([, one], [, other]) => other - one))
  }
  return { work: ratesOf('work'), held_back: ratesOf('held_back') }
}

function increase(before: Buckets, { bounds, counts }: Buckets): Buckets {
  return { bounds, counts: counts.map((count, at) => Math.max(0, count - (before.counts[at] ?? 0))) }
}

function sumOf({ counts }: Buckets): number {
  return counts.reduce((sum, count) => sum + count, 0)
}

/** Estimated like Prometheus' `histogram_quantile`, so that a dashboard shows the same. NaN if nothing was counted. */
export function quantileOf(buckets: Buckets, share: number): number {
  const { bounds, counts } = buckets
  const rank = sumOf(buckets) * share
  if (rank === 0) return Number.NaN
  let below = 0
  for (const [at, count] of counts.entries()) {
    const upper = bounds[at]
    if (upper === undefined) break
    if (count > 0 && below + count >= rank) {
      const lower = at === 0 ? 0 : bounds[at - 1]!
      return lower + ((upper - lower) * (rank - below)) / count
    }
    below += count
  }
  return bounds.at(-1) ?? Number.NaN
}

/** Upper bound of the highest bucket that is not empty. NaN if nothing was counted. */
function largestOf({ bounds, counts }: Buckets): number {
  const at = counts.findLastIndex(count => count > 0)
  return at === -1 ? Number.NaN : (bounds[at] ?? bounds.at(-1)!)
}
