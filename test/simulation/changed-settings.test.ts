import t from 'tap'
import { keyOfText } from '../../model/key.ts'
import { isGone } from '../../model/membership/membership.ts'
import { defaultZone } from '../../model/ring/teams.ts'
import { Site } from '../../simulation/operator/site.ts'
import { WayBack } from '../../simulation/operator/way-back.ts'
import { servingCluster } from './serving-cluster.ts'

const keys = ['plain', 'seats'].flatMap(bucket => Array.from({ length: 16 }, (_, index) => keyOfText(bucket, `k${index}`)))

/** A cluster in the default zone, with plain and consistent keys. */
function filledCluster(hosts: number) {
  const { cluster, client } = servingCluster({ seed: 1, hosts, partitions: 16, threads: 1, isRepairing: true })
  client.setBucket('seats', { type: 'consistent' })
  for (const key of keys) client.put('h1', key, 'first')
  const site = new Site(cluster)
  const members = () => cluster.machine(site.running[0]!).saved!.members.filter(({ state }) => !isGone(state))
  return {
    cluster,
    site,
    members,
    zones: () =>
      members()
        .toSorted((a, b) => a.name.localeCompare(b.name))
        .map(({ zone }) => zone),
    missing: () => keys.filter(key => client.values(site.running[0]!, key)?.join() !== 'first'),
    settle: () => new WayBack(site, () => {}).awaitService(),
    hasLeft: (host: string) => cluster.simulation.runUntil(() => cluster.machine(host).hasLeft, 120_000, 100),
    startIn(zone: string, host: string) {
      cluster.machine(host).settings = { zone }
      cluster.start(host)
    }
  }
}

t.test('zones: 6 hosts restart with zones, one of them without its disk → the ring keeps its zones and all keys', async t => {
  const { cluster, site, startIn, settle, zones, missing } = filledCluster(6)
  for (const host of site.hosts) cluster.stop(host)
  cluster.wipe('h4')
  for (const [at, host] of site.hosts.entries()) startIn(`rack-${at % 3}`, host)
  await settle()
  t.same([zones(), missing()], [Array(6).fill(defaultZone), []])
})

t.test(
  'zones: the only host, and then a spare, restart with another zone → it stays, since their disks may be old copies',
  async t => {
    const { cluster, site, startIn, zones, missing } = filledCluster(1)
    const restart = (zone: string, host: string): void => {
      cluster.stop(host)
      startIn(zone, host)
      site.wait(10_000)
    }
    restart('a', 'h1')
    restart('b', cluster.add({ asksFirst: true }).name)
    restart('c', 'h2')
    t.same([zones(), missing()], [[defaultZone, 'b'], []])
    cluster.stop('h2')
    cluster.wipe('h2')
    startIn('d', 'h2')
    site.wait(60_000)
    t.same(zones(), [defaultZone, 'd'], 'an emptied spare takes it')
  }
)

t.test('zones: by the manual, one plan joins hosts with zones and lets the old ones leave → all keys stay readable', async t => {
  const { cluster, site, startIn, settle, hasLeft, zones, missing } = filledCluster(3)
  for (const zone of ['a', 'b', 'c']) startIn(zone, cluster.add({ asksFirst: true }).name)
  site.wait(10_000)
  for (const host of ['h4', 'h5', 'h6']) await site.admin('h1', 'plan.stage', { change: 'join', host })
  for (const host of ['h1', 'h2', 'h3']) await site.admin('h1', 'plan.stage', { change: 'leave', host })
  await site.admin('h1', 'plan.commit', {})
  for (const host of ['h2', 'h3', 'h1']) t.same([hasLeft(host), missing()], [true, []])
  await settle()
  t.same(zones(), ['a', 'b', 'c'])
})

t.test('zones: by the manual, each host leaves and joins empty under its name → all keys stay readable', async t => {
  const { cluster, site, startIn, settle, hasLeft, zones, missing } = filledCluster(4)
  for (const [at, host] of site.hosts.entries()) {
    await site.admin(host, 'plan.stage', { change: 'leave', host })
    await site.admin(host, 'plan.commit', {})
    t.ok(hasLeft(host))
    site.wait(1_000)
    cluster.wipe(host)
    cluster.machine(host).hasLeft = false
    startIn('abca'[at]!, host)
    await settle()
    t.same(missing(), [])
  }
  t.same(zones(), ['a', 'b', 'c', 'a'])
})

for (const order of ['at once', 'by a plan', 'by a plan that is then aborted'] as const)
  t.test(`a host takes a new uid while it leaves ${order} → it leaves if the order still holds`, async t => {
    const { cluster, site, members, settle, hasLeft, missing } = filledCluster(5)
    // The leave cannot end without this host.
    cluster.host('h5').pause()
    if (order === 'at once') await site.admin('h1', 'leave', { host: 'h4' })
    else {
      await site.admin('h1', 'plan.stage', { change: 'leave', host: 'h4' })
      await site.admin('h1', 'plan.commit', {})
    }
    t.ok(cluster.simulation.runUntil(() => members().some(({ standing }) => standing === 'leaving'), 10_000, 1))
    cluster.kill('h4', true)
    cluster.host('h5').resume()
    cluster.wipe('h4')
    const isAborted = order.endsWith('aborted')
    if (isAborted) await site.admin('h1', 'plan.abort', {})
    cluster.start('h4')
    if (order === 'by a plan') {
      cluster.simulation.runUntil(() => members().every(({ plan }) => plan === undefined), 120_000, 10)
      t.equal(members().length, 4, 'the plan is complete only without the host')
    }
    if (!isAborted) t.ok(hasLeft('h4'))
    await settle()
    t.same([members().length, missing()], [isAborted ? 5 : 4, []])
  })
