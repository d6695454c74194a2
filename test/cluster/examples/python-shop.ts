import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { unless } from '../../abilities.ts'
import { jobReceiver } from '../../cli/job-receiver.ts'
import { started } from '../embedded/started-program.ts'

const shop = fileURLToPath(new URL('../../../../examples/python/shop.py', import.meta.url))
const carillon = fileURLToPath(new URL('../../../../build/deploy/carillon.js', import.meta.url))
const waitMs = 90_000

export async function pythonShopWithKills(t: Test, cluster: DevCluster): Promise<void> {
  const skip = unless('python3')
  await t.test('examples/python: 600 orders, the forwarder and a host are killed → 600 mails', { skip }, async t => {
    const store = await connect({ servers: cluster.servers, timeoutMs: 30_000 })
    t.teardown(() => store.close())
    await store.bucket('shop').configure({ type: 'consistent', jobs: 'on' })
    const words = [carillon, 'jobs', 'forward', 'mail', '--bucket', 'shop', '--servers', cluster.servers.join()]
    const forwarder = (to: string) => started(t, process.execPath, [...words, '--to', to], /forwarding/)
    const mailer = await started(t, 'python3', [shop, 'mail', '0'], /taking jobs at .*\n/)
    // The jobs of the first forwarder never reach the mailer, so it certainly dies with some in hand.
    const silent = await jobReceiver(t, () => {})
    const first = await forwarder(silent.url)
    const hosts = cluster.hosts.map(({ httpPort }) => `http://127.0.0.1:${httpPort}`)
    const placer = await started(t, 'python3', [shop, 'place', ...hosts], /placed order-50\n/)
    cluster.processOf(cluster.hosts[1]!.name)!.kill('SIGKILL')
    t.comment(`a host was killed after ${placer.output().split('\n').length - 1} orders`)
    await until('the forwarder is in the middle of jobs', () => silent.received.length >= 4, waitMs)
    await first.end('SIGKILL')
    const second = await forwarder(/taking jobs at (.*)/.exec(mailer.printed)![1]!)

    const mails = () => mailer.output().match(/^mail to .*\n/gm) ?? []
    await until('all orders are placed', () => placer.output().includes('placed order-599\n'), waitMs)
    await until('no mail is missing', () => new Set(mails()).size >= 600, waitMs)
    t.same(await second.end('SIGTERM'), [0, null])
    const expected = Array.from({ length: 600 }, (_, at) => `mail to customer-${at}@example.com: order-${at} is placed\n`)
    t.same(mails().toSorted(), expected.sort())
  })
}
