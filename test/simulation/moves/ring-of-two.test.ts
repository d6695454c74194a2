import t from 'tap'
import { isHealing } from '../../../model/moves/ring-change.ts'
import { versionWithRange, wireOfHealingToTwo, wireOfJointJoinsAndHealing } from '../../../model/wire-version.ts'
import { changeKinds } from '../../../simulation/ring-changes/change-kinds.ts'
import { beginChange } from '../../../simulation/ring-changes/fault-run.ts'
import { RingCluster } from '../../../simulation/ring-changes/ring-cluster.ts'
import { fits } from '../../patterns.ts'
import { SmallDisks } from '../load/small-disks-rig.ts'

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
  t.match(await detail(), /automatically: 2 hosts are too few.*healToTwo takes effect only when a disk is full, or when data/)
  await rig.fill('sessions', 22)
  rig.site.wait(5_000)
  t.equal(await detail(), 'h3 is down, and will be removed by healToTwo')
})

const waits = /healToTwo takes effect only when a disk is full, or when data/
const acts = /will be removed by healToTwo/
const detailsOf = (rig: SmallDisks) =>
  Promise.all(rig.site.running.map(async host => (await rig.site.admin(host, 'plan', {})).healing?.detail))

/** Each key takes about 2 % of a disk, and the marks are at 80 %. */
async function disksWith(keys: number): Promise<SmallDisks> {
  const rig = new SmallDisks([100, 100, 100], { healAfterMs: 600_000, healToTwo: true })
  // The hosts have made the saves of their start by then, so their files have the sizes of empty disks.
  rig.site.wait(30_000)
  await rig.fill('files', keys)
  rig.site.wait(5_000)
  return rig
}

/** All running hosts lose power, and h1 and h2 start again. */
function cutPower(rig: SmallDisks, meanwhile = (): void => {}): void {
  for (const host of rig.site.running) rig.cluster.kill(host, true)
  meanwhile()
  rig.cluster.start('h1')
  rig.start('h2')
}

t.test('healToTwo: a power cut with disks half full, and one host stays off → it is removed only after growth', async t => {
  const rig = await disksWith(24)
  cutPower(rig)
  fits(t, await detailsOf(rig), [waits, waits])
  await rig.fill('files', 10)
  rig.site.wait(5_000)
  fits(t, await detailsOf(rig), [acts, acts])
})

t.test('healToTwo: the survivors lose power during the outage → the growth before that still counts', async t => {
  const rig = await disksWith(8)
  rig.kill('h3')
  await rig.fill('files', 12)
  cutPower(rig)
  fits(t, await detailsOf(rig), [waits, waits])
  await rig.fill('files', 6)
  rig.site.wait(5_000)
  fits(t, await detailsOf(rig), [acts, acts])
})

t.test('healToTwo: healing is turned on during the outage → the growth before that counts', async t => {
  const rig = new SmallDisks([100, 100, 100])
  rig.kill('h3')
  await rig.fill('files', 24)
  for (const host of ['h1', 'h2']) {
    rig.cluster.stop(host)
    Object.assign(rig.cluster.machine(host), { healAfterMs: 600_000, healToTwo: true })
    rig.start(host)
  }
  fits(t, await detailsOf(rig), [acts, acts])
})

t.test('healToTwo: a survivor has a release without disk figures when the outage begins → old data is no growth', async t => {
  const rig = await disksWith(24)
  function runOnH1(version: unknown): void {
    rig.cluster.stop('h1')
    Object.assign(rig.cluster.machine('h1'), { version })
    rig.start('h1')
  }
  const { version } = rig.cluster.machine('h1')
  runOnH1(versionWithRange('0', { least: 3, most: wireOfJointJoinsAndHealing - 1 }))
  rig.kill('h3')
  runOnH1(version)
  fits(t, await detailsOf(rig), [waits, waits])
})

t.test('healToTwo: the host returns, and fails again → the growth of its first outage no longer counts', async t => {
  const rig = await disksWith(2)
  rig.kill('h3')
  await rig.fill('files', 22)
  rig.site.wait(5_000)
  fits(t, await detailsOf(rig), [acts, acts])
  rig.start('h3')
  cutPower(rig)
  fits(t, await detailsOf(rig), [waits, waits])
})

t.test('healToTwo: a survivor was away before the power cut → what it catches up on is no growth', async t => {
  const rig = await disksWith(0)
  rig.kill('h1')
  await rig.fill('files', 24)
  cutPower(rig)
  t.ok(rig.cluster.simulation.runUntil(() => rig.shareOf('h1') > 0.45, 500_000, 1_000))
  rig.site.wait(5_000)
  fits(t, await detailsOf(rig), [waits, waits])
})

for (const dataBytes of [0, 1_000_000])
  t.test(
    `healToTwo: files as 0.9.0 wrote them, with a host down and sizes of ${dataBytes} → growth counts from the start`,
    async t => {
      const rig = await disksWith(24)
      rig.kill('h3')
      cutPower(rig, () => {
        for (const machine of rig.cluster.machines) {
          const { outage: _, ...saved } = machine.saved!
          const members = saved.members.map(row => ({
            ...row,
            healing: { ...row.healing!, disk: { ...row.healing!.disk!, dataBytes } }
          }))
          Object.assign(machine, { saved: { ...saved, members } })
        }
      })
      fits(t, await detailsOf(rig), [waits, waits])
      await rig.fill('files', 10)
      rig.site.wait(5_000)
      fits(t, await detailsOf(rig), [acts, acts])
    }
  )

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
