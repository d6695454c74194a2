import t from 'tap'
import { isHealing } from '../../model/moves/ring-change.ts'
import { versionWithRange, wireOfHealingToTwo } from '../../model/wire-version.ts'
import { changeKinds } from '../../simulation/ring-changes/change-kinds.ts'
import { beginChange } from '../../simulation/ring-changes/fault-run.ts'
import { RingCluster } from '../../simulation/ring-changes/ring-cluster.ts'
import { fits } from '../patterns.ts'
import { SmallDisks } from './small-disks-rig.ts'

const kind = changeKinds['heal-to-two']!

/** Three hosts with `healToTwo` and full disks. h2 is cut off, and the plan that removes it is paused. */
function whileHealing(): RingCluster {
  const cluster = new RingCluster(1, kind)
  beginChange(cluster, kind, () => {})
  cluster.hosts.simulation.runUntil(() => membersOf(cluster).some(isHealing), 10_000, 0.5)
  cluster.plan('h1', { what: 'pause' })
  cluster.run(1_000)
  return cluster
}

const membersOf = (cluster: RingCluster) => cluster.hosts.machine('h1').saved!.members
const hostsOf = (cluster: RingCluster) => cluster.watch.viewAt('h1')!.hosts.map(({ name }) => name)

function restart(cluster: RingCluster, name: string, change: object): void {
  cluster.hosts.stop(name)
  Object.assign(cluster.hosts.machine(name), change)
  cluster.hosts.start(name)
  cluster.run(5_000)
}

function resume(cluster: RingCluster): void {
  cluster.plan('h1', { what: 'resume' })
  cluster.run(10_000)
}

t.test('healToTwo: disks fill to a half → status says what it waits for, and then that it will act', async t => {
  const rig = new SmallDisks([100, 100, 100], { healAfterMs: 60_000, healToTwo: true })
  const detail = async () => (await rig.site.admin('h1', 'plan', {})).healing?.detail
  rig.kill('h3')
  t.match(await detail(), /does not heal: 2 hosts are too few.*healToTwo acts once a disk has grown/)
  await rig.fill('sessions', 22)
  rig.site.wait(5_000)
  t.equal(await detail(), 'h3 is down, and will be removed by healToTwo')
})

for (const at of ['h1', 'h3'])
  for (const acceptsLoss of [false, true])
    t.test(
      `healToTwo: carillon remove at ${at} meanwhile, ${acceptsLoss ? 'with' : 'without'} --accept-loss → it ends`,
      async t => {
        const cluster = whileHealing()
        const reply = cluster.order(at, { kind: 'remove', name: 'h2', order: 'begin', acceptsLoss })
        fits(t, reply, acceptsLoss ? { isRefused: false } : { isRefused: true, text: /already removing h2.*h2 --accept-loss$/ })
        cluster.run(1_000)
        t.equal(membersOf(cluster).find(({ name }) => name === 'h1')!.dead?.[0]?.order, acceptsLoss ? 'force' : 'heal')
        resume(cluster)
        t.same(hostsOf(cluster), ['h1', 'h3'])
        cluster.split()
        cluster.run(20_000)
        t.same(hostsOf(cluster), acceptsLoss ? ['h1', 'h3'] : ['h1', 'h2', 'h3'], 'only an operator keeps the host out')
        t.same([cluster.violations, cluster.hosts.crashes], [[], []])
      }
    )

const obstacles: Readonly<Record<string, (cluster: RingCluster) => unknown>> = {
  'a bucket gets w = 3': cluster => cluster.order('h3', { kind: 'set-bucket', bucket: 'safe', properties: { w: 3 } }),
  'a survivor turns it off': cluster => restart(cluster, 'h3', { healToTwo: false }),
  'a survivor goes back to an earlier release': cluster =>
    restart(cluster, 'h3', { version: versionWithRange('0', { least: 3, most: wireOfHealingToTwo - 1 }) })
}

for (const [obstacle, arises] of Object.entries(obstacles))
  t.test(`I60: ${obstacle} while three hosts heal to two → the third keeps its place and data`, async t => {
    const cluster = whileHealing()
    const { uid } = cluster.hosts.machine('h2')
    arises(cluster)
    cluster.run(1_000)
    resume(cluster)
    t.same(hostsOf(cluster), ['h1', 'h2', 'h3'])
    t.notOk(membersOf(cluster).some(isHealing))
    cluster.split()
    t.ok(cluster.within(20_000, () => cluster.unrest() === undefined))
    cluster.run(2_000)
    t.equal(cluster.hosts.machine('h2').uid, uid)
    if (obstacle.includes('release'))
      t.notOk(
        membersOf(cluster).some(({ healing }) => healing?.toTwo),
        'rows hold nothing that the earlier release would drop'
      )
    t.same([cluster.violations, cluster.hosts.crashes], [[], []])
  })
