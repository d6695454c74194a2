// test: seconds 150
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { clusterFileIn } from '../../../deploy/disk/cluster-file.ts'
import { type Host, type HostOptions, startHost } from '../../../deploy/host.ts'
import { fits } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { ask } from '../doors/door-rig.ts'

const anyPorts = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0 }

async function hostOf(t: Test, name: string, data: string, more: HostOptions = {}): Promise<Host> {
  const host = await startHost({ name, data, ...anyPorts, threads: 1, logLevel: 'silent', ...more })
  t.teardown(() => host.stop())
  return host
}

const portOf = (host: Host): number => Number(new URL(host.http).port)
const put = (host: Host, key: string, query = '') => ask(portOf(host), 'PUT', `/api/v1/store/${key}${query}`, { value: key })

t.test('founding: two hosts are expected, one is there → quorum writes are refused until both have joined', async t => {
  const data = temporaryDirectory(t)
  const founder = () => hostOf(t, 'f1', `${data}/f1`, { foundingHosts: 2 })
  let first = await founder()
  await until('the founder has a ring', async () => (await put(first, 'one', '?w=1')).status === 201)
  const refused = await put(first, 'quorum')
  t.equal(refused.status, 503)
  fits(t, refused.json, { code: 'quorum_unavailable', outcome: 'refused', needed: 2 })
  t.match(refused.json?.detail, /only 1 of the 2 founding hosts/)
  t.equal((await put(first, 'level', '?consistency=one')).status, 201, 'a request for one copy is accepted')
  t.equal((await put(first, 'all', '?consistency=all')).status, 503)

  await first.stop()
  first = await founder()
  await until(
    'it serves requests for one copy',
    async () => (await ask(portOf(first), 'GET', '/api/v1/store/one?r=1')).status === 200
  )
  t.equal((await put(first, 'quorum')).status, 503, 'it restarted before the other host joined')

  const second = await hostOf(t, 'f2', `${data}/f2`, { join: [first.route] })
  await until('the two make a quorum', async () => (await put(first, 'two')).status === 201, 60_000)
  const isFounded = (name: string): boolean => {
    const shape = clusterFileIn(`${data}/${name}`).load()?.cluster
    return shape !== undefined && shape.foundingHosts === undefined
  }
  await until('both know that the founding is complete', () => isFounded('f1') && isFounded('f2'))
  await Promise.all([first.stop(), second.stop()])

  const restarted = await founder()
  await until(
    'it reads from its own disk',
    async () => (await ask(portOf(restarted), 'GET', '/api/v1/store/two?r=1')).status === 200
  )
  await until('its probes pass', async () => (await ask(portOf(restarted), 'GET', '/healthz?ready')).status === 200)
  t.equal((await ask(portOf(restarted), 'GET', '/readyz')).status, 503, 'it takes requests, but has no quorum')
  const alone = await put(restarted, 'alone')
  t.equal(alone.status, 503)
  t.notMatch(alone.json?.detail, /founding hosts/, 'a host is down, but the cluster is founded')
})
