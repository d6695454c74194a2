import { randomBytes } from 'node:crypto'
import t from 'tap'
import { healthOf } from '../../../console/model/attention.ts'
import { keyOfText } from '../../../model/key.ts'
import { fits } from '../../patterns.ts'
import { JobRig } from '../jobs/operated-jobs-rig.ts'

/** Two datacenters with this many hosts each. The operator and the client are in the first. */
class DistantRig extends JobRig {
  readonly near: readonly string[]
  readonly far: readonly string[]

  constructor(hosts: number, roundTripMs: number) {
    super(1, { hosts, datacenters: 2 })
    this.near = this.hosts.slice(0, hosts)
    this.far = this.hosts.slice(hosts)
    const weather = { delayMinMs: roundTripMs / 2, delayMaxMs: roundTripMs / 2 }
    for (const one of [...this.near, 'door', 'operator']) {
      for (const other of this.far) {
        this.cluster.network.setLinkWeather(one, other, weather)
        this.cluster.network.setLinkWeather(other, one, weather)
      }
    }
  }

  links(change: 'cut' | 'mend'): void {
    for (const one of this.near) {
      for (const other of this.far) {
        this.cluster.network[change](one, other)
        this.cluster.network[change](other, one)
      }
    }
  }

  /** The hosts of its own datacenter that a host considers back. Gets of their keys are not direct. */
  async backAt(host: string): Promise<string[]> {
    return (await this.describe(host)).view.hosts.flatMap(({ name, isBack }) => (isBack ? name : []))
  }

  /** Simulated hosts do not report their readiness, so that reason is left out. */
  async reasons(): Promise<string[]> {
    return (await this.admin('h1', 'cluster', {})).health.reasons.flatMap(({ code }) => (code === 'host_unready' ? [] : code))
  }
}

t.test('cuts between datacenters end → no host takes a neighbour for back, unless that has restarted', async t => {
  const rig = new DistantRig(3, 80)
  for (const ms of [2_000, 6_000, 40_000]) {
    rig.links('cut')
    rig.wait(ms)
    rig.links('mend')
    rig.wait(10_000)
    for (const host of rig.hosts) t.same(await rig.backAt(host), [], `${host} after ${ms} ms`)
    t.same(await rig.reasons(), [])
  }
  rig.cluster.kill('h2', false)
  rig.cluster.start('h2')
  rig.wait(10_000)
  for (const host of rig.near) t.same(await rig.backAt(host), ['h2'])
})

t.test('a write is owed for 30 s → status, the findings and the console show the lag until it is delivered', async t => {
  const rig = new DistantRig(1, 80)
  rig.links('cut')
  await rig.writeAt('h1', keyOfText('b', 'k'), 'v', false)
  rig.wait(20_000)
  t.same(await rig.reasons(), ['no_quorum', 'host_away'])
  rig.wait(15_000)
  const lag = /datacenter dc2 is \d+ seconds behind dc1, and is missing the latest write of 1 key/
  fits(t, (await rig.carillon('status')).out.replaceAll(/\s+/g, ' '), lag)
  const { findings } = await rig.admin('h1', 'findings', {})
  fits(t, findings.find(({ code }) => code === 'datacenter_behind')!.detail, lag)
  const [outage] = healthOf(await rig.admin('h1', 'cluster', {}), []).concerns
  fits(t, outage!.effects!.map(({ title }) => title).join('\n'), lag)
  rig.links('mend')
  rig.wait(15_000)
  t.same(await rig.reasons(), [])
})

t.test('datacenters are 500 ms apart → no host is suspected, and calls that need both succeed', async t => {
  const rig = new DistantRig(1, 500)
  const incarnations = async () => (await rig.admin('h1', 'cluster', {})).hosts.map(({ incarnation }) => incarnation)
  const before = await incarnations()
  await rig.setUp()
  await rig.admin('h1', 'bucket-set', { bucket: 'counts', properties: { type: 'counter' } })
  await rig.admin('h1', 'bucket-set', { bucket: 'seats', properties: { type: 'consistent' } })
  for (const name of ['b', 'seats']) {
    const [bucket, level] = [rig.store.bucket(name), { consistency: name === 'b' ? 'each_quorum' : 'quorum' } as const]
    await rig.during(bucket.set('k', 1, level))
    t.equal((await rig.during(bucket.get('k', level)))?.value, 1)
    await rig.during(bucket.delete('k', level))
    await rig.during(bucket.set('other', 1))
    await rig.during(bucket.clear())
  }
  fits(t, await rig.carillon('repair --wait'), { status: 0, out: /datacenters were also compared/ })
  const { pairs } = await rig.admin('h1', 'replication', {})
  t.same(
    pairs.map(({ keys, doubt }) => doubt ?? keys),
    [0, 0]
  )
  t.same(await incarnations(), before)
})

t.test('repair --wait: the other datacenter has lost notes → a warning while it is away, then all writes arrive', async t => {
  const rig = new DistantRig(2, 80)
  const keys = Array.from({ length: 20 }, (_, at) => keyOfText('b', `k${at}`))
  rig.links('cut')
  for (const key of keys) await rig.writeAt('h4', key, 'v', false)
  rig.cluster.kill('h4', false)
  rig.cluster.wipe('h4')
  rig.cluster.start('h4')
  rig.wait(30_000)
  fits(t, await rig.carillon('repair --wait --json'), { status: 0, out: /"datacenters":"skipped"/, err: /were not compared/ })
  rig.links('mend')
  for (let tries = 0; tries < 30 && (await rig.reasons()).length > 0; tries++) rig.wait(100)
  const copies = () => rig.records().filter(([key]) => keys.includes(key)).length
  t.ok(copies() < 4 * keys.length)
  fits(t, await rig.carillon('repair --wait --json'), { status: 0, out: /"datacenters":"complete"/ })
  t.equal(copies(), 4 * keys.length)
})

t.test('a key is always written again before its last write is confirmed → the datacenter is not behind', async t => {
  const rig = new DistantRig(1, 400)
  for (let write = 0; write < 180; write++) {
    await rig.writeAt('h1', keyOfText('b', 'k'), `${write}`, false)
    rig.wait(200)
  }
  t.same(await rig.reasons(), [])
})

t.test('a key is always touched again before its last touch is confirmed → the datacenter is not behind', async t => {
  const rig = await new DistantRig(1, 400).setUp({ ttl: 900 })
  const bucket = rig.store.bucket('b')
  await rig.during(bucket.set('k', 1))
  for (let touch = 0; touch < 240; touch++) {
    await rig.during(bucket.touch('k', 900))
    rig.wait(200)
  }
  t.same(await rig.reasons(), [])
})

t.test('a burst of writes at each_quorum finds a wide link idle, at 300 ms → all succeed in time', async t => {
  const rig = await new DistantRig(1, 300).setUp({ ttl: 900 })
  const write = (at: number) => rig.store.bucket('b').set(`k${at}`, randomBytes(8_000), { consistency: 'each_quorum' })
  await t.resolves(rig.during(Promise.all(Array.from({ length: 120 }, (_, at) => write(at)))))
})

t.test('the link is cut just before a write at each_quorum with a long timeout → the error names the datacenter', async t => {
  for (const timeoutMs of [4_000, 30_000]) {
    const rig = await new DistantRig(1, 80).setUp({ ttl: 900 })
    rig.links('cut')
    const write = rig.store.bucket('b').put('k', 1, { consistency: 'each_quorum', timeoutMs })
    fits(t, await rig.during(write.catch(({ message }: Error) => message)), /did not get one in dc2/)
  }
})
