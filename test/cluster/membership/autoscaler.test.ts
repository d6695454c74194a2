// test: soak, alone, seconds 600
import { setTimeout as pause } from 'node:timers/promises'
import t from 'tap'
import { connect as connectNats } from 'nats'
import { until } from '../../../bench/targets/waiting.ts'
import { connect } from '../../../api/client/client.ts'
import { scaleSubject } from '../../../deploy/scale/actuators.ts'
import { fits } from '../../patterns.ts'
import { ask, startCluster } from '../cluster-rig.ts'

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
  '3 local hosts, load far above the target → three more form a team; when it falls they leave, and no write is lost',
  async t => {
    const cluster = await startCluster(t, { autoscale: { min: 3, max: 6 }, settings: { ...quick, partitions: 32 } })
    const [first] = cluster.hosts
    const areUp = async (count: number): Promise<boolean> => {
      const { hosts } = await ask<Cluster>(first!.httpPort, '/api/v1/cluster')
      return hosts.length === count && hosts.every(({ state }) => state === 'up')
    }
    const store = await connect({ servers: cluster.servers[0]!, timeoutMs })
    t.teardown(() => store.close())
    const bucket = store.bucket<number>('scaled')
    const failures: string[] = []
    const written: number[] = []
    const [peak, day] = [new AbortController(), new AbortController()]
    t.teardown(() => [peak, day].forEach(each => each.abort()))
    const repeat = async ({ signal }: AbortController, pauseMs: number, call: (turn: number) => Promise<unknown>) => {
      for (let turn = 0; !signal.aborted; turn++) {
        await call(turn).catch((error: unknown) => failures.push(String(error)))
        await pause(pauseMs)
      }
    }
    const write = (key: number) => bucket.set(`k${key}`, key).then(() => written.push(key))
    const check = async (key: number): Promise<void> => {
      const value = (await bucket.get(`k${key}`))?.value
      if (value !== key) failures.push(`k${key} is ${value}`)
    }
    await Promise.all(Array.from({ length: pairs }, (_, key) => write(key)))
    const load = [
      repeat(day, 200, turn => write(pairs + turn)),
      repeat(peak, 200, () => Promise.all(written.slice(-pairs).map(check)))
    ]
    await until('six hosts are up', () => areUp(6), scalingMsMax)
    const { owners } = await store.admin('ring')
    t.equal(new Set(owners.map(names => names.toSorted().join())).size, 2, 'two teams')
    const isStuck = async () => (await store.admin('findings')).findings.some(({ code }) => code === 'autoscaler_stuck')
    await until('a finding reports that the maximum is too low', isStuck, scalingMsMax)
    peak.abort()
    await until('three hosts have left', () => areUp(3), 2 * scalingMsMax)
    const completed = /^carillon_autoscaler_plans_total\{[^}]*outcome="through"[^}]*\} 3$/m
    await until('their plans are completed', async () => completed.test(await readMetrics(first!.httpPort)), 60_000)
    await until('their processes have ended', () => cluster.hosts.length === 3, 60_000)
    await until('the finding is gone', async () => !(await isStuck()), 60_000)
    day.abort()
    await Promise.all(load)
    await Promise.all(written.map(check))
    t.same(failures, [], `${written.length} writes are read back`)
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
    fits(t, published[0], {
      hosts: 4,
      present: 3,
      zones: ['zone1'],
      left: '',
      why: /^request rate at \d+ % of its target on 3 hosts$/
    })
    t.equal(cluster.hosts.length, 3)
  }
)
