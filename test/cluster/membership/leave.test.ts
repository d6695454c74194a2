// test: seconds 180
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { fits } from '../../patterns.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { ask, pauseLoad, startCluster } from '../cluster-rig.ts'
import { incompleteKeys } from '../replicas-of.ts'

interface Cluster {
  readonly hosts: readonly { readonly name: string; readonly state: string }[]
}

const pairs = 200
const writers = 2

t.test('five hosts', async t => {
  const cluster = await startCluster(t, { hosts: 5 })
  await t.test('I5: one leaves under load at a quorum → no request fails, each write is on three hosts, its process ends', t =>
    leaves(t, cluster)
  )
  await t.test('another one is down for good → it is removed, and each write is on the other three', t => removed(t, cluster))
  await t.test('two of the last three are gone → with a confirmation, the third serves all keys alone', t => shrunk(t, cluster))
})

async function leaves(t: Test, cluster: DevCluster): Promise<void> {
  const first = cluster.hosts[0]!
  const leaver = cluster.hosts.at(-1)!
  const leaving = cluster.processOf(leaver.name)!
  const store = await connect({ servers: cluster.servers[0]! })
  t.teardown(() => store.close())
  const bucket = store.bucket<number>('leave')
  const acknowledged: string[] = []
  for (let from = 0; from < pairs; from += 100)
    await Promise.all(Array.from({ length: 100 }, (_, at) => bucket.put(`k${from + at}`, at, { timeoutMs: 20_000 })))
  for (let at = 0; at < pairs; at++) acknowledged.push(`k${at}`)

  const stop = new AbortController()
  const failures: string[] = []
  const load = Array.from({ length: writers }, async (_, writer) => {
    for (let turn = 0; !stop.signal.aborted; turn++, await pauseLoad()) {
      const key = `during-${writer}-${turn}`
      try {
        await bucket.put(key, turn, { timeoutMs: 20_000 })
        acknowledged.push(key)
        if ((await bucket.get(key, { timeoutMs: 20_000 }))?.value !== turn) failures.push(`${key} is not read after its write`)
      } catch (error) {
        failures.push(`${key}: ${String(error)}`)
      }
    }
  })
  const command = new CarillonProcess(t, [
    'leave',
    leaver.name,
    '--now',
    '--wait',
    '--within',
    '100',
    '--servers',
    cluster.servers[0]!
  ])
  const { status } = await command.ended
  t.equal(status, 0, command.out + command.err)
  t.match(command.out, /host-5 has left the cluster\n$/)
  await until('its process has ended', () => leaving.exitCode !== null, 60_000)
  t.equal(leaving.exitCode, 0, 'it exited normally')
  const writtenBy = acknowledged.length
  await until('the load continues', () => acknowledged.length > writtenBy + 20)
  stop.abort()
  await Promise.all(load)
  t.same(failures, [])
  t.ok(acknowledged.length > pairs + 50, `${acknowledged.length - pairs} writes were acknowledged meanwhile`)

  const shown = await ask<Cluster>(first.httpPort, '/api/v1/cluster')
  t.same(
    shown.hosts.map(host => `${host.name} ${host.state}`),
    cluster.hosts.map(host => `${host.name} up`)
  )
  t.same(await incompleteKeys(first.httpPort, 'leave', acknowledged), [], 'each acknowledged write is on three hosts')

  const restarted = new CarillonProcess(t, [
    'host',
    '--name',
    leaver.name,
    '--data',
    leaver.data,
    '--http-port',
    '0',
    '--nats-port',
    '0'
  ])
  t.equal((await restarted.ended).status, 3, 'it does not rejoin with its old directory')
  t.match(restarted.err, /has left the cluster\. To rejoin as a new host, move/)
}

async function removed(t: Test, cluster: DevCluster): Promise<void> {
  const [first, second] = cluster.hosts
  const servers = cluster.servers[0]!
  const store = await connect({ servers })
  t.teardown(() => store.close())
  const bucket = store.bucket<number>('remove')
  const keys = Array.from({ length: pairs }, (_, index) => `k${index}`)
  for (let from = 0; from < pairs; from += 100)
    await Promise.all(keys.slice(from, from + 100).map((key, at) => bucket.put(key, from + at, { timeoutMs: 20_000 })))
  await lose(cluster, [second!.name])
  const command = new CarillonProcess(t, ['remove', second!.name, '--wait', '--within', '100', '--json', '--servers', servers])
  t.equal((await command.ended).status, 0, command.err)
  t.same(JSON.parse(command.out), { host: second!.name, stands: 'removed', waits_for: [] })
  const { hosts } = await ask<Cluster>(first!.httpPort, '/api/v1/cluster')
  t.same(
    hosts.map(host => `${host.name} ${host.state}`),
    ['host-1 up', 'host-3 up', 'host-4 up']
  )
  t.same(await incompleteKeys(first!.httpPort, 'remove', keys), [])

  const more = new CarillonProcess(t, ['leave', 'host-3', '--now', '--servers', servers])
  t.equal((await more.ended).status, 1)
  t.match(more.err, /without host-3 only 2 hosts would remain, but buckets need 3 replicas/)
}

async function lose(cluster: DevCluster, names: readonly string[]): Promise<void> {
  await cluster.stopHosts(names)
  const areDown = async (): Promise<boolean> => {
    const { hosts } = await ask<Cluster>(cluster.hosts[0]!.httpPort, '/api/v1/cluster')
    return names.every(lost => hosts.some(({ name, state }) => name === lost && state === 'down'))
  }
  await until('they are down', areDown, 60_000)
}

async function shrunk(t: Test, cluster: DevCluster): Promise<void> {
  const { httpPort } = cluster.hosts[0]!
  await lose(cluster, ['host-3', 'host-4'])
  const remove = (query: string) => fetch(`http://127.0.0.1:${httpPort}/api/v1/hosts/host-3/removal${query}`, { method: 'POST' })
  t.match(await (await remove('')).text(), 'run carillon remove host-3 --accept-loss')
  fits(t, await (await remove('?accept_loss=true')).json(), { stands: 'removing', warning: /on host-3, host-4/ })
  const command = new CarillonProcess(t, ['remove', 'host-4', '--accept-loss', '--wait', '--servers', cluster.servers[0]!])
  t.equal((await command.ended).status, 0, command.err)
  t.match(command.out, /^warning: .*host-4 was removed from the cluster/s)
  const read = (index: number) => ask<number>(httpPort, `/api/v1/buckets/remove/keys/k${index}`)
  await until('it serves', async () => (await read(0)) === 0, 10_000)
  for (let index = 1; index < pairs; index++) t.equal(await read(index), index)
}
