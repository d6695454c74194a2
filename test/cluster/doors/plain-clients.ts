import { connect } from 'nats'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { inject } from '../cluster-rig.ts'
import { clients, freeze, PlainLoad } from './plain-load.ts'

const frozenMs = 6_000

export async function frozenOtherHost(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    'plain NATS clients: 3 hosts, one frozen with its nats-server → no request at another host fails or is slow',
    async t => {
      const [first, , third] = cluster.hosts
      const load = await PlainLoad.start(t, cluster.servers[0]!)
      // Its thread may be late once, and others then serve for a moment.
      const isServing = () => load.answers() > 50 && load.answers(first!.name) <= load.answers() / 5
      await until(`${first!.name} serves its own clients`, isServing)
      const thaw = await freeze(t, third!, cluster.processOf(third!.name)!.pid!, true)
      const sinceMs = performance.now()
      const connection = await connect({ servers: cluster.servers[0]!, ignoreClusterUpdates: true })
      t.teardown(() => connection.close())
      let others = 0
      while (performance.now() - sinceMs < frozenMs) {
        for (const subject of ['carillon.ring', 'carillon.admin.buckets']) {
          await connection.request(subject, subject.includes('admin') ? '{}' : '', { timeout: 5_000 })
          others++
        }
      }
      thaw()
      await load.stop()
      t.strictSame([...load.failed], [])
      t.ok(isServing(), `${first!.name} still does`)
      t.comment(`${load.answers()} answers to gets, ${others} to requests for the ring and for administration`)
    }
  )
}

export async function endedThread(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    'plain NATS clients: the data thread of their host ends or blocks → other hosts serve them until it is back',
    async t => {
      const { name } = cluster.hosts[0]!
      const load = await PlainLoad.start(t, cluster.servers[0]!, 1_000)
      await until('the first host serves', () => load.answers() > 50)
      load.reset()
      inject(cluster, name, 'data-0', { kind: 'exit' })
      // The thread may be back before any client notices.
      await until(
        'another host serves, or the thread is back',
        () => load.answers(name) > 0 || (load.served.get(name) ?? 0) > 5_000
      )
      await until(`${name} serves again`, () => (load.served.get(name) ?? 0) > 100)
      t.comment('end', Object.fromEntries(load.served), Object.fromEntries(load.failed))
      // Until the host forwards their requests, each client can fail a few times.
      t.ok(load.failures <= 4 * clients, `few requests failed: ${JSON.stringify([...load.failed])}`)

      load.reset()
      inject(cluster, name, 'data-0', { kind: 'block' })
      await until('other hosts serve', () => load.answers(name) > 100)
      await until(`${name} serves again`, () => (load.served.get(name) ?? 0) > 100)
      t.comment('hang', Object.fromEntries(load.served), Object.fromEntries(load.failed))
      await load.stop()
    }
  )
}
