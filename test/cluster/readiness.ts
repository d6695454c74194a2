import { connect } from 'nats'
import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { DevCluster } from '../../deploy/dev.ts'
import { fits } from '../patterns.ts'
import { ask, inject } from './cluster-rig.ts'

interface Cluster {
  readonly hosts: readonly { readonly name: string; readonly ready: boolean | null }[]
  readonly health: { readonly healthy: boolean; readonly reasons: readonly { readonly code: string; readonly host: string }[] }
}

export async function readiness(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    '3 hosts, the data thread of one accepts requests but answers none → it is not ready, and the others say so',
    async t => {
      const [first, second] = cluster.hosts as [(typeof cluster.hosts)[0], (typeof cluster.hosts)[0]]
      const statusOf = async (path: string): Promise<number> =>
        (await fetch(`http://127.0.0.1:${second.httpPort}${path}`, { signal: AbortSignal.timeout(5_000) })).status
      const shown = () => ask<Cluster>(first.httpPort, '/api/v1/cluster')
      await until('the cluster is healthy, and all hosts are ready', async () => {
        const { health, hosts } = await shown()
        return health.healthy && hosts.every(({ ready }) => ready === true)
      })
      const application = await connect({ servers: cluster.servers[0]! })
      t.teardown(() => application.close())
      const events: string[] = []
      application.subscribe('carillon.event.>', { callback: (_, { subject }) => void events.push(subject) })
      await application.flush()

      inject(cluster, second.name, 'data-0', { kind: 'mute', isMute: true })
      await until('it reports that it cannot take requests', async () => (await statusOf('/healthz?ready')) === 503)
      t.equal(await statusOf('/healthz'), 200, 'it is alive')
      t.equal(await statusOf('/readyz'), 503)
      const { missing } = await ask<{ missing: readonly string[] }>(second.httpPort, '/readyz')
      t.match(missing[0], /^(get|put)s fail on data-0: /)
      const { hosts, health } = await shown()
      t.equal(hosts.find(({ name }) => name === second.name)?.ready, false)
      fits(
        t,
        health.reasons.find(({ code }) => code === 'host_unready'),
        { host: second.name }
      )
      const metrics = await (await fetch(`http://127.0.0.1:${second.httpPort}/metrics`)).text()
      t.match(metrics, /^carillon_host_ready 0$/m)
      t.match(metrics, /^carillon_probe_failures_total\{operation="get"\} [1-9]/m)

      inject(cluster, second.name, 'data-0', { kind: 'mute', isMute: false })
      await until('it is ready again', async () => (await statusOf('/readyz')) === 200)
      await until('the cluster is healthy again', async () => (await shown()).health.healthy)

      await fetch(`http://127.0.0.1:${first.httpPort}/api/v1/store/bell`, {
        method: 'PUT',
        headers: { 'content-type': 'application/json' },
        body: '{"value":"ding"}'
      })
      await until('the application receives the event of its write', () => events.length > 0)
      t.same(events, ['carillon.event.default.bell'], 'probes publish no events')
    }
  )
}
