// test: slow, seconds 300
import t, { type Test } from 'tap'
import { keyOfText } from '../../../model/key.ts'
import { withState } from '../../../model/membership/membership.ts'
import { asSuperseded } from '../../../model/moves/step/transitions.ts'
import { downMs, LostHostsRig } from './lost-hosts-rig.ts'

const others = ['h1', 'h2', 'h3']
const singles = Array.from({ length: 24 }, (_, index) => keyOfText('single', `k${index}`))

function withSingleCopies(): LostHostsRig {
  const rig = new LostHostsRig(1, 4)
  rig.client.setBucket('single', { n: 1 }, 10_000)
  for (const key of singles) rig.client.put('h1', key, 'old')
  rig.run(2_000)
  return rig
}

/** Starts a host with an empty disk, and kills it before it has joined. @returns a function that starts it with its real disk */
function startEmptyByMistake(t: Test, rig: LostHostsRig, host: string, witness: string): () => void {
  const { cluster } = rig
  const peers = rig.running.filter(name => name !== host)
  for (const peer of peers) cluster.network.setLinkWeather(host, peer, { delayMinMs: 100, delayMaxMs: 101 })
  rig.lose(host)
  const real = cluster.backUp(host)
  rig.putBack(host)
  t.ok(cluster.simulation.runUntil(() => rig.members(witness).some(({ uid }) => uid === cluster.machine(host).uid), 20_000, 1))
  rig.lose(host)
  for (const peer of peers) cluster.network.setLinkWeather(host, peer, { delayMinMs: 0.1, delayMaxMs: 1 })
  return () => {
    cluster.restore(host, real)
    cluster.startAnyway(host)
    rig.run(30_000)
  }
}

/** h4 takes a new uid because it is an old copy. It is then cut off and removed, and all keys with one replica are deleted. */
function removeWhileRejoining(t: Test, rig: LostHostsRig): void {
  const { cluster } = rig
  const copy = cluster.backUp('h4')
  cluster.kill('h4', true)
  cluster.startAnyway('h4')
  rig.run(15_000)
  rig.lose('h4')
  cluster.restore('h4', copy)
  cluster.startAnyway('h4')
  t.ok(cluster.simulation.runUntil(() => cluster.machine('h4').uid !== copy.uid, 20_000, 0.05))
  cluster.network.partition([['h4'], others])
  t.match(rig.removeAsTold('h2', 'h4'), /^removing/)
  rig.run(60_000)
  for (const key of singles) rig.client.delete('h1', key)
  rig.run(60_000)
}

function expectStaysOut(t: Test, rig: LostHostsRig): void {
  rig.run(60_000)
  t.same(rig.running, others)
  t.same(
    singles.flatMap(key => rig.client.values('h1', key) ?? ['no answer']),
    []
  )
  t.same(rig.cluster.crashes, [])
}

t.test('a host once started with an empty disk by mistake, and is later removed while it rejoins → it stays out', async t => {
  const rig = withSingleCopies()
  startEmptyByMistake(t, rig, 'h4', 'h1')()
  removeWhileRejoining(t, rig)
  rig.cluster.network.heal()
  expectStaysOut(t, rig)
})

t.test('a removed host takes yet another uid, and its unknown second uid is lower than its first → it stays out', async t => {
  const rig = withSingleCopies()
  const machine = rig.cluster.machine('h4')
  removeWhileRejoining(t, rig)
  rig.cluster.kill('h4', true)
  // Real uids are random, whereas simulated ones only rise.
  const saved = machine.saved!
  const members = saved.members.map(row => (row.uid === machine.uid ? { ...row, uid: 1 } : row))
  machine.saved = { ...saved, members: members.sort((a, b) => a.uid - b.uid), runs: [] }
  rig.cluster.network.heal()
  rig.cluster.startAnyway('h4')
  expectStaysOut(t, rig)
})

t.test(
  'an operator once removed an identity that never joined, and its datacenter starts from old copies → all stay',
  async t => {
    const rig = new LostHostsRig(1, 4, { datacenters: 2, hasVotes: false })
    const { cluster } = rig
    const hosts = rig.running
    const restored = hosts.slice(4)
    // A newcomer's incarnation starts above those of all members.
    for (let restarts = 0; restarts < 10; restarts++) {
      cluster.kill('h1', true)
      cluster.start('h1')
      rig.run(10_000)
    }
    const comeBack = startEmptyByMistake(t, rig, 'h6', 'h5')
    cluster.kill('h8', true)
    t.match(rig.removeAsTold('h5', 'h6'), /^removing/)
    comeBack()
    cluster.start('h8')
    t.ok(rig.settles())
    const copies = restored.map(name => cluster.backUp(name))
    for (const name of restored) {
      cluster.kill(name, true)
      cluster.startAnyway(name)
      rig.run(5_000)
    }
    rig.lose(...restored)
    for (const [at, name] of restored.entries()) {
      cluster.restore(name, copies[at]!)
      cluster.startAnyway(name)
    }
    t.ok(rig.settles())
    t.same(rig.running, hosts)
  }
)

for (const isRemoved of [false, true])
  t.test(
    `a copy that predates the last new uid is cut off at its start → it ${isRemoved ? 'stays removed' : 'rejoins'}`,
    async t => {
      for (const seed of [1, 2, 3]) {
        const rig = new LostHostsRig(seed, 4)
        const { cluster } = rig
        const copy = cluster.backUp('h4')
        rig.putBack('h4')
        t.ok(rig.settles())
        rig.lose('h4')
        if (isRemoved) rig.removeAsTold('h2', 'h4')
        rig.run(downMs)
        cluster.network.partition([['h4'], others])
        rig.putBack('h4', copy)
        rig.run(5_000)
        cluster.network.heal()
        rig.run(downMs)
        rig.expectService(t, isRemoved ? others : [...others, 'h4'])
      }
    }
  )

t.test('a copy that predates the last new uid reaches only another old copy at its start → both rejoin', async t => {
  for (const seed of [1, 2, 3]) {
    const rig = new LostHostsRig(seed, 5)
    const { cluster } = rig
    const restored = ['h4', 'h5']
    const copies = restored.map(name => cluster.backUp(name))
    rig.putBack('h4')
    t.ok(rig.settles())
    rig.lose(...restored)
    cluster.network.partition([restored, others])
    for (const [at, name] of restored.entries()) rig.putBack(name, copies[at])
    rig.run(5_000)
    cluster.network.heal()
    rig.run(downMs)
    rig.expectService(t, [...others, ...restored])
  }
})

t.test('a member never records the run of a host, which is then superseded while it is cut off → it shuts down', async t => {
  const rig = new LostHostsRig(1, 4)
  const { cluster } = rig
  const witnesses = ['h2', 'h3']
  rig.lose('h1', 'h4')
  cluster.start('h4')
  rig.run(10_000)
  cluster.network.partition([['h4'], others])
  rig.run(60_000)
  const { uid } = cluster.machine('h4')
  for (const name of witnesses) cluster.kill(name, false)
  // The simulator cannot run a second host named h4, so the witnesses only get the row that it would leave behind.
  for (const name of witnesses) {
    const machine = cluster.machine(name)
    const members = machine.saved!.members.map(row => (row.uid === uid ? asSuperseded(withState(row, 'removed')) : row))
    machine.saved = { ...machine.saved!, members }
    cluster.start(name)
  }
  rig.run(10_000)
  cluster.network.heal()
  rig.run(60_000)
  t.same(rig.running, witnesses)
})

t.test('a host is rejoining under a new uid → the others report that they reach it', async t => {
  const rig = new LostHostsRig(1, 4)
  // The join waits for h1.
  rig.lose('h1', 'h4')
  rig.putBack('h4')
  rig.run(downMs)
  t.equal(rig.members('h2').filter(({ name }) => name === 'h4').length, 2)
  t.same(rig.unreached('h2'), ['h1'])
})
