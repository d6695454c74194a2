// test: slow
import t from 'tap'
import { changeKinds } from '../../../simulation/ring-changes/change-kinds.ts'
import { beginChange, stepsOf } from '../../../simulation/ring-changes/fault-run.ts'
import { RingCluster } from '../../../simulation/ring-changes/ring-cluster.ts'

const stateOf = (cluster: RingCluster, name: string, at = 'h2') =>
  cluster.watch.viewAt(at)?.hosts.find(host => host.name === name)?.state
const untilCalm = (cluster: RingCluster): void => cluster.until('all is calm', () => cluster.unrest() === undefined)

/** Four hosts, one of which has died and was taken out by healing. */
function healedWithout(name: string): RingCluster {
  const cluster = new RingCluster(1, { owners: 4 })
  cluster.plan('h2', { what: 'postpone', ms: 0 })
  cluster.hosts.kill(name, true)
  untilCalm(cluster)
  return cluster
}

t.test(
  'a group: its leader dies at any step, with or without one promise missing → the companion joins without an operator',
  async t => {
    const kind = changeKinds['group']!
    const standings = new Set<string | undefined>()
    for (const last of stepsOf(kind).steps.keys())
      for (const late of [[], ['h3'], ['h5']]) {
        const cluster = new RingCluster(1, kind)
        let step = 0
        beginChange(cluster, kind, () => step++ === last && cluster.split(['h4'], late))
        cluster.until('the step', () => step > last)
        cluster.hosts.kill('h4', true)
        cluster.run(5_000)
        cluster.split()
        cluster.until(`h5 joins after step ${last + 1} without ${late}`, () => stateOf(cluster, 'h5') === 'up')
        standings.add(cluster.watch.viewAt('h2')!.hosts.find(({ name }) => name === 'h4')?.standing)
        cluster.hosts.start('h4')
        untilCalm(cluster)
        t.same(cluster.violations, [])
      }
    t.ok(standings.has('up') && standings.has('joining'), 'some groups went on with their leader, and some without it')
  }
)

t.test('13 newcomers at once, whose hosts pause in turn → all join', async t => {
  for (const seed of [1, 2, 3]) {
    const cluster = new RingCluster(seed, { owners: 3 })
    const names = Array.from({ length: 13 }, () => cluster.launch())
    const dice = cluster.hosts.random.fork('pauses')
    for (let turn = 0; turn < 30; turn++) {
      const host = cluster.hosts.host(names[dice.below(names.length)]!)
      cluster.run(dice.below(20))
      host.pause()
      cluster.run(dice.below(2_000))
      host.resume()
    }
    untilCalm(cluster)
    t.same([cluster.watch.viewAt('h1')!.hosts.length, cluster.violations], [16, []])
  }
})

t.test('healing: a host is heard, but hears nothing → it is taken out, and joins again once it hears', async t => {
  const cluster = new RingCluster(1, { owners: 4 })
  const { uid } = cluster.hosts.machine('h4')
  cluster.plan('h2', { what: 'postpone', ms: 0 })
  for (const name of ['h1', 'h2', 'h3']) cluster.hosts.network.cut(name, 'h4')
  cluster.until('h4 is out', () => stateOf(cluster, 'h4') === undefined)
  cluster.split()
  untilCalm(cluster)
  t.not(cluster.hosts.machine('h4').uid, uid)
  t.same(cluster.violations, [])
})

for (const hasNewUid of [false, true])
  t.test(
    `an operator removes a host that healing took out${hasNewUid ? ', and its tables are lost' : ''} → it stays out until it is emptied`,
    async t => {
      const cluster = healedWithout('h4')
      t.equal(cluster.order('h1', { kind: 'remove', name: 'h4', order: 'begin' })?.isRefused, false)
      cluster.run(1_000)
      const machine = cluster.hosts.machine('h4')
      const { saved } = machine
      if (hasNewUid) cluster.hosts.wipe('h4')
      machine.saved = saved
      cluster.hosts.startAnyway('h4')
      cluster.run(30_000)
      t.equal(stateOf(cluster, 'h4'), undefined)
      machine.hasLeft = false
      cluster.wipe('h4')
      untilCalm(cluster)
      t.equal(stateOf(cluster, 'h4'), 'up')
    }
  )
