// test: soak, seconds 240
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { ask, startCluster } from '../cluster-rig.ts'

interface Cluster {
  readonly hosts: readonly { readonly name: string; readonly dc: string; readonly state: string }[]
}

t.test(
  'two datacenters of two hosts, one is frozen, removed and resumed → each_quorum works without it, and its hosts exit',
  async t => {
    const cluster = await startCluster(t, { datacenters: 2, hosts: 2 })
    const [first] = cluster.hosts
    const servers = `nats://127.0.0.1:${first!.natsPort}`
    const store = await connect({ servers })
    t.teardown(() => store.close())
    const bucket = store.bucket<string>('b')
    await bucket.put('before', 'one', { consistency: 'each_quorum', timeoutMs: 10_000 })
    const hosts = async () => (await ask<Cluster>(first!.httpPort, '/api/v1/cluster')).hosts
    const remove = async (dc: string): Promise<{ status: number; text: string }> => {
      const reply = await fetch(`http://127.0.0.1:${first!.httpPort}/api/v1/datacenters/${dc}/removal`, { method: 'POST' })
      return { status: reply.status, text: await reply.text() }
    }
    fits(t, await remove('dc1'), { status: 400, text: /is in datacenter dc1 itself/ })
    fits(t, await remove('dc3'), { status: 404, text: /there is no datacenter/ })
    fits(t, await remove('dc2'), { status: 400, text: /stop all its hosts first/ })

    const lost = cluster.hosts.filter(({ dc }) => dc === 'dc2').map(({ name }) => name)
    const frozen = lost.map(name => cluster.processOf(name)!)
    t.teardown(() => frozen.forEach(child => child.kill('SIGCONT')))
    for (const child of frozen) child.kill('SIGSTOP')
    await bucket.put('missed', 'two', { consistency: 'local_quorum', timeoutMs: 10_000 })
    await until(
      'all of dc2 is down',
      async () => (await hosts()).filter(({ dc }) => dc === 'dc2').every(({ state }) => state === 'down'),
      60_000
    )
    const command = new CarillonProcess(t, ['remove', '--datacenter', 'dc2', '--json', '--servers', servers])
    t.equal((await command.ended).status, 0, command.err)
    const warning = 'dc2 was removed without a complete handover: any writes that it had not delivered are lost'
    t.same(JSON.parse(command.out), { datacenter: 'dc2', removed: lost.sort(), warning })
    t.match(command.err, `warning: ${warning}. Make sure that its hosts are shut down`)
    await bucket.put('after', 'three', { consistency: 'each_quorum', timeoutMs: 10_000 })
    t.equal((await hosts()).length, 2)

    for (const child of frozen) child.kill('SIGCONT')
    await until('its hosts have ended', () => frozen.every(({ exitCode }) => exitCode !== null), 60_000)
    for (const { exitCode } of frozen) t.equal(exitCode, 3, 'so systemd does not start it again')
    t.equal((await bucket.get('missed', { consistency: 'each_quorum' }))?.value, 'two')
  }
)

t.test(
  'two datacenters, the one that decides a bucket is removed during writes → the other serves all acknowledged ones',
  async t => {
    const cluster = await startCluster(t, { datacenters: 2, hosts: 1 })
    const [leaving, staying] = cluster.hosts.map(({ natsPort }) => `nats://127.0.0.1:${natsPort}`)
    const [before, after] = [await connect({ servers: leaving! }), await connect({ servers: staying! })]
    t.teardown(() => Promise.all([before.close(), after.close()]))
    const seats = before.bucket<number>('seats')
    await seats.configure({ type: 'consistent' })
    await seats.set('0', 0)
    const command = new CarillonProcess(t, ['remove', '--datacenter', 'dc1', '--servers', staying!, '--timeout', '10000'])
    let count = 1
    const write = async (): Promise<void> => {
      for (; command.err === ''; count++) await seats.set(`${count}`, count)
    }
    await rejectsWith(t, write(), { message: /dc1 is being removed/ })
    await until('dc1 has handed over', () => command.out.includes('stop its hosts now') || command.err !== '', 90_000)
    const pairs = async () => (await after.admin('replication', {})).pairs
    await until(
      'nothing is missing',
      async () => (await pairs()).every(({ keys, doubt }) => keys === 0 && doubt === undefined),
      30_000
    )
    const child = cluster.processOf(cluster.hosts[0]!.name)!
    t.teardown(() => void child.kill('SIGCONT'))
    child.kill('SIGSTOP')
    t.equal((await command.ended).status, 0, command.err)
    t.match(command.out, /dc2 has taken over its consistent buckets/)
    for (let at = 0; at < count; at++) t.equal((await after.bucket('seats').get(`${at}`))?.value, at)
  }
)
