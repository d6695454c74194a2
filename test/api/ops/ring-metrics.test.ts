import t from 'tap'
import type { HostView } from '../../../actors/ring/ring-view.ts'
import { observeRing } from '../../../ops/cluster/ring-metrics.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { ringOfHosts, withHostChanges } from '../../actors/host-views.ts'
import { fits } from '../../patterns.ts'

t.test('ring metrics: 5 hosts, N=3, none to two down → hosts by state, and the partitions without reserve', async t => {
  const ring = ringOfHosts(['a', 'b', 'c', 'd', 'e'], 10)
  const down: Partial<HostView> = { state: 'down' }
  for (const [changes, count, atRisk] of [
    [{}, 0, 0],
    // Each host owns 6 of 10 partitions.
    [{ a: down }, 1, 6],
    // 4 partitions have one owner down. 4 others have two, and no quorum any more.
    [{ a: down, b: down }, 2, 4]
  ] as const) {
    const metrics = new MetricRegistry()
    observeRing(metrics, () => withHostChanges(ring, changes))
    const values = metrics
      .snapshot()
      .flatMap(({ name, series }) => series.map(({ labels, value }) => [labels['state'] ?? name, value]))
    fits(t, Object.fromEntries(values), { up: 5 - count, down: count, joining: 0, partitions_at_risk: atRisk })
  }
})
