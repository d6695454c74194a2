import { usableCores } from '../../bus/server/usable-cores.ts'
import type { LoadSample } from '../../model/autoscale/load.ts'
import { durationBounds, type MetricSnapshot } from '../../runtime/metrics/metrics.ts'
import { diskUseAt } from '../../storage/directory/disk-space.ts'
import { utilizationMetric } from './utilization.ts'

/** Metrics that count requests refused because of overload. */
const refusals: readonly string[] = ['actor_messages_refused_total']
const overload = 'overloaded'

/**
 * Load of a host so far, from the metrics of its threads, the CPU time of this process, and the disk of its data. The CPU time
 * excludes the nats-server, which adds about a fifth.
 * @param atMs monotonic
 */
export function loadSampleOf(threads: readonly (readonly MetricSnapshot[])[], data: string, atMs: number): LoadSample {
  let requests = 0
  let refused = 0
  const took = new Array<number>(durationBounds.length + 1).fill(0)
  for (const { name, series } of threads.flat()) {
    for (const { labels, value, buckets } of series) {
      if (name === 'request_seconds') {
        for (const [at, count] of (buckets ?? []).entries()) {
          took[at] = (took[at] ?? 0) + count
          requests += count
        }
      } else if (name === 'peeks_total') requests += value
      else if (refusals.includes(name) || (name === 'requests_refused_total' && labels['code'] === overload)) refused += value
    }
  }
  const { user, system } = process.cpuUsage()
  const disk = diskUseAt(data)
  return {
    atMs,
    requests,
    refused,
    bounds: durationBounds,
    took,
    cpuSeconds: (user + system) / 1e6,
    cores: usableCores(),
    utilized: utilizedOf(threads.flat()),
    diskBytes: disk.bytes,
    diskUsedBytes: disk.used
  }
}

function utilizedOf(metrics: readonly MetricSnapshot[]): Required<LoadSample>['utilized'] {
  const all = metrics.flatMap(({ name, series }) => (name === utilizationMetric ? series : []))
  const seriesOf = (thread: string) => all.filter(({ labels }) => labels['thread'] === thread)
  const secondsOf = (thread: string): number => seriesOf(thread).reduce((sum, { value }) => sum + value, 0)
  return { dataSeconds: secondsOf('data'), dataThreads: Math.max(1, seriesOf('data').length), apiSeconds: secondsOf('api') }
}
