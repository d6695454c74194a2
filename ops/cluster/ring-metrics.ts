import { downNamesOf } from '../../actors/ring/participants.ts'
import type { HostView, RingView } from '../../actors/ring/ring-view.ts'
import { type Metrics, metricSeriesMax } from '../../runtime/metrics/metrics.ts'
import { partitionsAtRisk } from './ring-quorum.ts'

const states: readonly HostView['state'][] = ['joining', 'up', 'leaving', 'suspect', 'down']

/**
 * What this host knows of the hosts in its datacenter. All hosts report nearly the same values, so aggregate them by taking the
 * maximum.
 * @returns a function to call with each new view
 */
export function observeRing(metrics: Metrics, view: () => RingView | undefined): (changed: RingView) => void {
  for (const state of states) {
    const count = (): number => view()?.hosts.filter(host => host.state === state).length ?? 0
    metrics.observe('hosts', 'Hosts of this datacenter, by their state', count, { state })
  }
  metrics.observe('partitions_at_risk', 'Partitions that will lose their quorum if one more host fails', () => {
    const ring = view()
    return ring === undefined ? 0 : partitionsAtRisk(ring)
  })
  const healedHelp = 'Whether the cluster has healed to two hosts, and has not regained a third host: 1 or 0'
  metrics.observe('healed_to_two', healedHelp, () => Number(view()?.healedOut !== undefined))
  const downHelp = 'Whether a member is down, which keeps expired and deleted values from being erased: 1 or 0'
  const named = new Set<string>()
  let down: readonly string[] = []
  return changed => {
    down = downNamesOf(changed)
    for (const member of down) {
      if (named.has(member) || named.size >= metricSeriesMax) continue
      named.add(member)
      metrics.observe('host_down', downHelp, () => Number(down.includes(member)), { member })
    }
  }
}
