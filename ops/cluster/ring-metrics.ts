import type { HostView, RingView } from '../../actors/ring/ring-view.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { partitionsAtRisk } from './ring-quorum.ts'

const states: readonly HostView['state'][] = ['joining', 'up', 'leaving', 'suspect', 'down']

/**
 * What this host knows of the hosts in its datacenter. All hosts report nearly the same values, so aggregate them by taking the
 * maximum.
 */
export function observeRing(metrics: Metrics, view: () => RingView | undefined): void {
  for (const state of states) {
    const count = (): number => view()?.hosts.filter(host => host.state === state).length ?? 0
    metrics.observe('hosts', 'Hosts of this datacenter, by their state', count, { state })
  }
  metrics.observe('partitions_at_risk', 'Partitions that lose their quorum if one more host fails', () => {
    const ring = view()
    return ring === undefined ? 0 : partitionsAtRisk(ring)
  })
}
