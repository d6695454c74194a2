// test: slow, seconds 600
import t from 'tap'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { ringMembers } from '../../../model/membership/membership.ts'
import { planIn } from '../../../model/moves/plan.ts'
import { previewOf } from '../../../model/moves/plan-preview.ts'
import { type Ring, ringOf } from '../../../model/ring/ring.ts'
import { faultKinds } from '../../../simulation/faults/fault-plan.ts'
import { RingCluster } from '../../../simulation/ring-changes/ring-cluster.ts'
import { runWithOperator } from '../../../simulation/run.ts'
import { drawScenario } from '../../../simulation/scenario.ts'
import { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { mateCountsOf } from '../../model/random-clusters.ts'
import { PlansRig } from './plans-cluster.ts'

/** The ring that the seats would give with the default number of partitions. */
function ringIn(cluster: SimulatedCluster, dc = 'dc1'): Ring {
  const { members, cluster: shape } = cluster.machine('h1').saved!
  return ringOf(
    members.filter(member => member.dc === dc),
    { ...shape, partitions: 256 }
  )
}

function hasOwners(cluster: SimulatedCluster, count: number): boolean {
  return cluster.simulation.runUntil(() => ringMembers(cluster.machine('h1').saved?.members ?? []).length === count, 120_000, 100)
}

for (const [hosts, datacenters] of [
  [6, 2],
  [12, 1]
] as const)
  for (const hasZones of [false, true])
    for (const apartMs of [0, 30, 1_500])
      t.test(
        `teams: ${datacenters} × ${hosts} hosts start ${apartMs} ms apart${hasZones ? ', in zones' : ''} → two mates each`,
        async t => {
          const cluster = new SimulatedCluster({
            seed: 1 + apartMs,
            hosts,
            datacenters,
            threads: 1,
            partitions: 8,
            placement: 'teams'
          })
          for (const [at, machine] of cluster.machines.entries()) {
            if (hasZones) machine.settings = { zone: `z${at % 3}` }
            cluster.simulation.at(at * apartMs, () => cluster.start(machine.name))
          }
          t.ok(hasOwners(cluster, hosts * datacenters))
          for (const dc of new Set(cluster.machines.map(machine => machine.dc)))
            t.strictSame(mateCountsOf(ringIn(cluster, dc).owners), new Array(hosts).fill(2))
        }
      )

t.test('teams: a plan lets five of seven spares join four hosts → whole teams, as previewed', async t => {
  const rig = new RingCluster(1, { owners: 4 }, 'teams')
  for (let spare = 0; spare < 7; spare++) rig.launch(true)
  rig.until('all hosts know each other', () => rig.unrest() === undefined)
  for (const host of ['h9', 'h6', 'h11', 'h8', 'h10'])
    rig.order('h1', { kind: 'plan', order: { what: 'stage', change: { kind: 'join', host } } })
  const { members, cluster } = rig.hosts.machine('h1').saved!
  const { after } = previewOf(planIn(members)!, members, { ...cluster, partitions: 256 })
  rig.order('h1', { kind: 'plan', order: { what: 'commit' } })
  t.ok(hasOwners(rig.hosts, 9))
  t.strictSame(ringIn(rig.hosts).owners, after.owners)
  t.strictSame(mateCountsOf(after.owners), new Array(9).fill(2))
  t.strictSame(rig.violations, [])
})

t.test(
  'teams: after its copy, a newcomer takes another seat and then its first again → it gets the writes in between',
  async t => {
    const rig = new PlansRig(1, 3, 'teams')
    const { cluster, client } = rig
    cluster.start(cluster.add({}).name)
    t.ok(cluster.simulation.runUntil(() => Boolean(rig.row('h4')?.arrived), 60_000, 0.1))
    // The join now lacks only the promise of this host.
    cluster.kill('h2', false)
    const { seat } = rig.row('h4')!
    cluster.add({ asksFirst: true }).settings = { zone: 'mistyped' }
    cluster.start('h5')
    rig.run(5_000)
    t.strictSame([rig.stage('h1', { kind: 'join', host: 'h5' }), rig.order('h1', { what: 'commit' })], ['', ''])
    t.ok(rig.until(() => rig.row('h4')!.seat !== seat))
    rig.run(3_000)
    const later = Array.from({ length: 40 }, (_, at) => keyOfText('b', `later-${at}`))
    t.ok(later.every(key => client.put('h1', key, key)?.kind === 'written'))
    t.equal(rig.order('h1', { what: 'abort' }), '')
    t.ok(rig.until(() => rig.row('h4')!.seat === seat))
    cluster.start('h2')
    t.ok(rig.until(() => rig.standing('h4') === 'up'))
    const { owners } = rig.ring('h4')
    const lacking = later.filter(key => {
      const partition = partitionOf(positionOf(key), owners.length)
      return owners[partition]!.includes('h4') && cluster.machine('h4').disk.pairs(partition)?.has(key) !== true
    })
    t.strictSame(lacking, [])
  }
)

for (const [title, options] of [
  ['three hosts become six, and three again', { hosts: 3, course: 'team', features: ['feeds', 'locks'] }],
  ['seven hosts heal', { hosts: 7, features: ['feeds', 'locks', 'healing'] }]
] as const)
  t.test(`teams: ${title}, with feeds, locks and faults, seed 1 → no violation`, async t => {
    const scenario = drawScenario({ seed: 1, minutes: 0.3, clients: 2, faults: faultKinds, placement: 'teams', ...options })
    t.strictSame([scenario.hasFeeds, scenario.hasLocks, scenario.faults.length > 0], [true, true, true])
    t.strictSame((await runWithOperator(scenario)).violations, [])
  })
