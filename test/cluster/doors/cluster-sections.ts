import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { ask, startCluster } from '../cluster-rig.ts'

/** A test that leaves the cluster running, for the next one. */
export type Section = (t: Test, cluster: DevCluster) => Promise<void>

/** Runs tests on one cluster of three hosts, since starting one takes longer than many tests. Each section finds it healthy. */
export async function onOneCluster(t: Test, sections: readonly Section[]): Promise<void> {
  const cluster = await startCluster(t)
  const areHealthy = async (): Promise<boolean> => {
    const shown = await Promise.all(
      cluster.hosts.map(({ httpPort }) => ask<{ health: { healthy: boolean } }>(httpPort, '/api/v1/cluster'))
    )
    return shown.every(({ health }) => health.healthy)
  }
  for (const section of sections) {
    await until('all hosts consider the cluster healthy', () => areHealthy().catch(() => false), 60_000)
    await section(t, cluster)
  }
}
