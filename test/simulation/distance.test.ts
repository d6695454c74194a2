import t from 'tap'
import { healthOf } from '../../console/model/attention.ts'
import { keyOfText } from '../../model/key.ts'
import { fits } from '../patterns.ts'
import { JobRig } from './operated-jobs-rig.ts'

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
  const lag = /datacenter dc2 is \d+ seconds behind dc1, and lacks the latest write of 1 key/
  fits(t, (await rig.carillon('status')).out.replaceAll(/\s+/g, ' '), lag)
  const { findings } = await rig.admin('h1', 'findings', {})
  fits(t, findings.find(({ code }) => code === 'datacenter_behind')!.detail, lag)
  fits(t, healthOf(await rig.admin('h1', 'cluster', {}), []).concerns.at(-1)!.title, lag)
  rig.links('mend')
  rig.wait(15_000)
  t.same(await rig.reasons(), [])
})
