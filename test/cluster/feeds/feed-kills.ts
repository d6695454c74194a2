import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import { followThroughFaults } from '../../../chaos/feed-consumer.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { ask } from '../cluster-rig.ts'

/** `node build/chaos/feeds.js --minutes 10` does the same for longer. */
export async function killedHosts(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    'changes(): 3 hosts under writes, two are killed in turn, the consumer fails and resumes → no acknowledged write is missed',
    async t => {
      const outcome = await followThroughFaults(
        () => connect({ servers: cluster.servers }),
        async () => {
          for (const { name, httpPort } of cluster.hosts.slice(0, 2)) {
            const killed = cluster.processOf(name)
            killed?.kill('SIGKILL')
            await until(`${name} runs again`, async () => {
              const readiness = await ask<{ status: string }>(httpPort, '/readyz').catch(() => undefined)
              return readiness?.status === 'ready' && cluster.processOf(name)?.pid !== killed?.pid
            })
          }
        }
      )
      const { missed, disordered, ...figures } = outcome
      t.comment(JSON.stringify(figures))
      t.ok(figures.acknowledged > 100, `${figures.acknowledged} writes were acknowledged`)
      t.same(missed.slice(0, 10), [])
      t.same(disordered, [])
      t.equal(figures.gaps, 0)
    }
  )
}
