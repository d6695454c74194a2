import { faultStatus } from '../../model/fault.ts'
import type { Buckets, HostTotals } from '../../model/history/host-totals.ts'
import { mergedMetrics } from '../../runtime/metrics/merged-metrics.ts'
import type { MetricSnapshot, SeriesSnapshot } from '../../runtime/metrics/metrics.ts'

const overload = 'overloaded'
/** On this code the client tries another host. Every direct get receives it for ten minutes after a host comes back. */
const retriedOnOtherHost = 'unavailable'

/** The totals that the history needs, from the same metrics as `/metrics`. @param atMs monotonic */
export function totalsOf(threads: readonly (readonly MetricSnapshot[])[], atMs: number): HostTotals {
  const families = new Map(mergedMetrics(threads).map(family => [family.name, family]))
  const seriesOf = (name: string): readonly SeriesSnapshot[] => families.get(name)?.series ?? []
  const sum = (name: string, counts: (labels: SeriesSnapshot['labels']) => boolean = () => true): number =>
    seriesOf(name).reduce((total, { labels, value }) => total + (counts(labels) ? value : 0), 0)
  const buckets = (name: string, counts: (labels: SeriesSnapshot['labels']) => boolean = () => true): Buckets => {
    const bounds = families.get(name)?.bounds ?? []
    const all = new Array<number>(bounds.length + 1).fill(0)
    for (const series of seriesOf(name))
      if (counts(series.labels)) for (const [at, count] of (series.buckets ?? []).entries()) all[at] = (all[at] ?? 0) + count
    return { bounds, counts: all }
  }
  const byLabel = (name: string, label: string): Record<string, number> =>
    Object.fromEntries(seriesOf(name).map(({ labels, value }) => [labels[label] ?? '', value]))
  // Hosts also probe each other while a cluster is founded. Refused probes are subtracted: no client waits for them.
  const refusals = (counts: (code: string | undefined) => boolean): number =>
    sum('requests_refused_total', ({ code }) => counts(code)) - sum('probes_refused_total', ({ code }) => counts(code))
  // A full mailbox refuses requests before the coordinator sees them.
  const unseen = sum('actor_messages_refused_total', ({ kind }) => kind === 'coordinator')
  return {
    // Whole milliseconds, as the history stores them, so that a rate converts back to the exact count.
    atMs: Math.round(atMs),
    gets: buckets('request_seconds', ({ operation }) => operation === 'get'),
    writes: buckets('request_seconds', ({ operation }) => operation === 'put'),
    deletes: sum('deletes_total'),
    directReads: sum('gets_direct_total') + sum('read_cache_hits_total'),
    entered: sum('requests_entered_total'),
    failed: refusals(isFailure),
    refused:
      refusals(code => !isFailure(code) && code !== retriedOnOtherHost) +
      unseen +
      sum('limits_exceeded_total', isSeenByNoCoordinator),
    limited: sum('limits_exceeded_total'),
    overloaded: refusals(code => code === overload) + unseen,
    crashes: sum('actor_crashes_total'),
    cpuSeconds: sum('cpu_seconds_total'),
    httpSeconds: sum('utilized_seconds_total', ({ thread }) => thread === 'api'),
    loopDelays: buckets('event_loop_delay_seconds'),
    inFlight: sum('requests_in_flight'),
    memoryBytes: sum('memory_bytes'),
    diskUsedBytes: sum('disk_used_bytes'),
    diskBytes: sum('disk_bytes'),
    dataBytes: sum('data_bytes'),
    dataFreeBytes: sum('data_free_bytes'),
    diskRoomBytes: seriesOf('disk_room_bytes')[0]?.value ?? Number.NaN,
    hostsDown: sum('host_down'),
    hintsPending: sum('hints_pending'),
    background: { work: byLabel('background_seconds_total', 'work'), held_back: byLabel('background_held_seconds_total', 'by') }
  }
}

/** A client that exceeds its limits is refused at the door, and a feed over the limit is refused by its server. */
function isSeenByNoCoordinator({ scope, limit }: SeriesSnapshot['labels']): boolean {
  return scope === 'client' || limit === 'watchers'
}

/** Whether the code means that the cluster failed, rather than that the request was invalid or there were too many. */
function isFailure(code: string | undefined): boolean {
  const statuses: Readonly<Record<string, number>> = faultStatus
  return code !== overload && code !== retriedOnOtherHost && (statuses[code ?? ''] ?? 500) >= 500
}
