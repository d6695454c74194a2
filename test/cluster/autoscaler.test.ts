// test: soak, alone, seconds 300
import t from 'tap'
import { connect as connectNats } from 'nats'
import { until } from '../../bench/targets/waiting.ts'
import { connect } from '../../api/client/client.ts'
import { scaleSubject } from '../../deploy/scale/actuators.ts'
import { fits } from '../patterns.ts'
import { ask, startCluster } from './cluster-rig.ts'

/** @returns '' if the host has ended */
async function readMetrics(httpPort: number): Promise<string> {
  try {
    return await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
  } catch {
    return ''
  }
}

interface Cluster {
  readonly hosts: readonly { readonly name: string; readonly state: string }[]
}

const pairs = 300
const timeoutMs = 30_000
const scalingMsMax = 150_000
/** Short intervals, so that the test need not wait long. */
const quick = {
  'autoscale-requests': 20,
  'autoscale-cpu': 0,
  'autoscale-disk': 0,
  'autoscale-period-ms': 1_000,
  'autoscale-cooldown-ms': 3_000
}

t.test(
  '3 local hosts, load above the target → a fourth joins and takes its share; when the load ends it leaves, and nothing is lost',
  async t => {
    const cluster = await startCluster(t, {
      autoscale: { min: 3, max: 4 },
      settings: quick
    })
    const [first] = cluster.hosts
    const shown = async () =>
      (await ask<Cluster>(first!.httpPort, '/api/v1/cluster')).hosts.map(({ name, state }) => `${name} ${state}`).sort()
    const three = ['host-1 up', 'host-2 up', 'host-3 up']
    const store = await connect({ servers: cluster.servers[0]! })
    t.teardown(() => store.close())
    const bucket = store.bucket<number>('scaled')
    for (let at = 0; at < pairs; at++) await bucket.put(`k${at}`, at, { timeoutMs })

    const failures: string[] = []
    const stop = new AbortController()
    t.teardown(() => stop.abort())
    const load = Array.from({ length: 4 }, async (_, reader) => {
      for (let turn = reader; !stop.signal.aborted; turn++) {
        const key = turn % pairs
        try {
          const value = (await bucket.get(`k${key}`, { timeoutMs }))?.value
          if (value !== key) failures.push(`k${key} is ${value}`)
        } catch (error) {
          failures.push(String(error))
        }
      }
    })
    await until('a fourth host is up', async () => (await shown()).includes('host-4 up'), scalingMsMax)
    t.equal(cluster.hosts.length, 4)
    stop.abort()
    await Promise.all(load)
    await until('the fourth host has left', async () => (await shown()).join() === three.join(), scalingMsMax)
    const completed = /^carillon_autoscaler_plans_total\{[^}]*outcome="through"[^}]*\} 1$/m
    const metrics = () => Promise.all(cluster.hosts.map(({ httpPort }) => readMetrics(httpPort)))
    await until('the plan that removed it is completed', async () => (await metrics()).some(text => completed.test(text)), 60_000)
    await until('its process has ended', () => cluster.hosts.length === 3, 60_000)
    t.same(failures, [])
    // Only some of them: reading all would be enough load to bring the fourth host back.
    for (let at = 0; at < pairs; at += 10)
      if ((await bucket.get(`k${at}`, { timeoutMs, r: 3 }))?.value !== at) t.fail(`k${at} is lost`)
  }
)

t.test(
  '3 hosts that only publish their plans, load above the target → an event asks for four hosts, and none is started',
  async t => {
    const cluster = await startCluster(t, {
      settings: { ...quick, 'autoscale-requests': 2, autoscale: 'event', 'autoscale-hosts-min': 3, 'autoscale-hosts-max': 4 }
    })
    const listener = await connectNats({ servers: cluster.servers[0]! })
    t.teardown(() => listener.close())
    const published: unknown[] = []
    listener.subscribe(scaleSubject('carillon'), { callback: (_, message) => void published.push(message.json()) })
    await listener.flush()
    const store = await connect({ servers: cluster.servers[0]! })
    t.teardown(() => store.close())
    const bucket = store.bucket<number>('wanted')
    const stop = new AbortController()
    t.teardown(() => stop.abort())
    const failures: string[] = []
    const load = Array.from({ length: 4 }, async (_, writer) => {
      for (let turn = 0; !stop.signal.aborted; turn++)
        // A new key each time, because blind writes to one key would make too many siblings.
        await bucket.put(`k${writer}-${turn}`, turn, { timeoutMs }).catch((error: unknown) => failures.push(String(error)))
    })
    await until('the event arrived', () => published.length > 0, scalingMsMax)
    stop.abort()
    await Promise.all(load)
    t.same(failures, [])
    fits(t, published[0], { hosts: 4, present: 3, left: '', why: /^request rate at \d+ % of its target on 3 hosts$/ })
    t.equal(cluster.hosts.length, 3)
  }
)
