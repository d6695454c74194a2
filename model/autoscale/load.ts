import type { DataBytes } from '../machine-facts.ts'

/** Counters of a host since it started, and its resources. The load in between follows from two samples. Plain values. */
export interface LoadSample {
  /** The host's own monotonic clock. */
  readonly atMs: number
  /** Requests coordinated, plus reads that clients sent directly to replicas. */
  readonly requests: number
  /** Messages refused by full mailboxes, plus requests refused for overload. */
  readonly refused: number
  /** Upper bounds of the histogram buckets in `took`, in seconds. There is one more bucket than bounds. */
  readonly bounds: readonly number[]
  /** Number of requests in each bucket of duration. */
  readonly took: readonly number[]
  readonly cpuSeconds: number
  readonly cores: number
  /** Time that requests have needed of all data threads, and of the api thread. Releases up to 0.5.0 leave it out. */
  readonly utilized?: { readonly dataSeconds: number; readonly dataThreads: number; readonly apiSeconds: number }
  readonly diskBytes: number
  readonly diskUsedBytes: number
  /** The host's own files. Releases up to 0.5.0 leave it out: all that is on their disks counts as data. */
  readonly files?: DataBytes
}

/** The load of a host. */
export interface HostLoad {
  readonly requestsPerSecond: number
  readonly refusedPerSecond: number
  /** Share of the cores in use, 0 to 1; measurement error may push it slightly above. */
  readonly cpu: number
  /** Estimated share of what the host could serve. If the host does not report it, this is `cpu`. */
  readonly utilization: number
  /** 0 if there were no requests. */
  readonly p99Ms: number
  /** Share of the disk in use, without the free pages inside the host's files. */
  readonly disk: number
  /** Share of the disk that the host's data takes: a part of `disk`. */
  readonly diskData: number
}

/** @returns undefined if the samples are not consecutive: the host restarted in between, or no time has passed */
export function loadBetween(before: LoadSample, after: LoadSample): HostLoad | undefined {
  const seconds = (after.atMs - before.atMs) / 1_000
  const isConsecutive =
    seconds > 0 && after.requests >= before.requests && after.refused >= before.refused && after.cpuSeconds >= before.cpuSeconds
  if (!isConsecutive || after.took.length < before.took.length) return undefined
  const took = after.took.map((count, at) => Math.max(0, count - (before.took[at] ?? 0)))
  const cpu = after.cores > 0 ? (after.cpuSeconds - before.cpuSeconds) / seconds / after.cores : 0
  return {
    requestsPerSecond: (after.requests - before.requests) / seconds,
    refusedPerSecond: (after.refused - before.refused) / seconds,
    cpu,
    utilization: utilizationBetween(before, after, seconds) ?? cpu,
    p99Ms: 1_000 * quantile(after.bounds, took, 0.99),
    ...diskSharesOf(after)
  }
}

/** The data threads, the api thread or their cores may run out first. Data threads are averaged: no host relieves a hot key. */
function utilizationBetween(before: LoadSample, after: LoadSample, seconds: number): number | undefined {
  const [from, to] = [before.utilized, after.utilized]
  if (from === undefined || to === undefined) return undefined
  const [data, api] = [to.dataSeconds - from.dataSeconds, to.apiSeconds - from.apiSeconds]
  // Threads that wait for a core count the same time twice.
  const together = Math.min(data + api, after.cpuSeconds - before.cpuSeconds)
  return Math.max(data / to.dataThreads, api, together / after.cores) / seconds
}

function diskSharesOf({ diskBytes, diskUsedBytes, files }: LoadSample): Pick<HostLoad, 'disk' | 'diskData'> {
  if (diskBytes === 0) return { disk: 0, diskData: 0 }
  // On a file system that compresses, files take less than their size.
  const own = Math.min(files?.data_bytes ?? diskUsedBytes, diskUsedBytes)
  const free = files === undefined ? 0 : own * Math.min(1, files.data_free_bytes / Math.max(1, files.data_bytes))
  return { disk: (diskUsedBytes - free) / diskBytes, diskData: (own - free) / diskBytes }
}

/** Upper bound of the bucket that contains the quantile. The last bucket has none; twice the last bound is used. */
export function quantile(bounds: readonly number[], counts: readonly number[], share: number): number {
  const total = counts.reduce((sum, count) => sum + count, 0)
  if (total === 0) return 0
  let below = 0
  for (const [at, count] of counts.entries()) {
    below += count
    if (below >= total * share) return bounds[at] ?? 2 * (bounds.at(-1) ?? 0)
  }
  return 2 * (bounds.at(-1) ?? 0)
}
