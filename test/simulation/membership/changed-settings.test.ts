// test: slow
import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { isGone } from '../../../model/membership/membership.ts'
import { defaultZone } from '../../../model/ring/teams.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { WayBack } from '../../../simulation/operator/way-back.ts'
import { servingCluster } from '../serving-cluster.ts'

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
    hasTeams: async () => (await site.describe(site.running[0]!)).view.hasTeams === true,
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

t.test('zones: the only host restarts with a zone → it takes it, but not the default; a spare keeps its own', async t => {
  const { cluster, site, startIn, zones, missing } = filledCluster(1)
  const restart = (zone: string, host: string): void => {
    cluster.stop(host)
    startIn(zone, host)
    site.wait(10_000)
  }
  restart('a', 'h1')
  restart(defaultZone, 'h1')
  restart('b', cluster.add({ asksFirst: true }).name)
  restart('c', 'h2')
  t.same([zones(), missing()], [['a', 'b'], []])
  cluster.stop('h2')
  cluster.wipe('h2')
  startIn('d', 'h2')
  site.wait(60_000)
  t.same(zones(), ['a', 'd'], 'an emptied spare takes it')
})

for (const isCutOff of [false, true])
  t.test(
    `zones: a copy from when a host was alone starts with a zone${isCutOff ? ', cut off' : ''} → the ring keeps its own`,
    async t => {
      const { cluster, site, startIn, settle, zones, missing } = filledCluster(1)
      site.wait(5_000)
      cluster.stop('h1')
      const copy = cluster.backUp('h1')
      cluster.start('h1')
      const others = [1, 2, 3].map(() => cluster.add().name)
      for (const host of others) cluster.start(host)
      site.wait(30_000)
      cluster.stop('h1')
      cluster.restore('h1', copy)
      if (isCutOff) cluster.network.partition([['h1'], others])
      startIn('a', 'h1')
      site.wait(8_000)
      cluster.network.heal()
      site.wait(30_000)
      await settle()
      t.same([zones(), missing()], [Array(4).fill(defaultZone), []])
    }
  )

t.test('zones: by the manual, one plan joins hosts with zones and lets the old ones leave → teams, and all keys', async t => {
  const { cluster, site, startIn, settle, hasLeft, zones, hasTeams, missing } = filledCluster(3)
  for (const zone of ['a', 'b', 'c']) startIn(zone, cluster.add({ asksFirst: true }).name)
  site.wait(10_000)
  for (const host of ['h4', 'h5', 'h6']) await site.admin('h1', 'plan.stage', { change: 'join', host })
  for (const host of ['h1', 'h2', 'h3']) await site.admin('h1', 'plan.stage', { change: 'leave', host })
  await site.admin('h1', 'plan.commit', {})
  for (const host of ['h2', 'h3', 'h1']) t.same([hasLeft(host), missing()], [true, []])
  await settle()
  t.same([zones(), await hasTeams()], [['a', 'b', 'c'], true])
})

t.test('zones: by the manual, each host leaves and joins empty under its name → teams, and all keys', async t => {
  const { cluster, site, startIn, settle, hasLeft, zones, hasTeams, missing } = filledCluster(4)
  // The last host has the ring's only mark, so the ring chooses again.
  for (const [at, host] of site.hosts.toReversed().entries()) {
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
  t.same([zones(), await hasTeams()], [['a', 'c', 'b', 'a'], true])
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
