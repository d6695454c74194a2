// test: slow
import t, { type Test } from 'tap'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { deadHeirsIn } from '../../../model/moves/lost-hosts.ts'
import { isSuperseded } from '../../../model/moves/step/transitions.ts'
import { ringOf } from '../../../model/ring/ring.ts'
import type { Machine } from '../../../simulation/cluster/simulated-cluster.ts'
import { downMs, LostHostsRig, partitions } from './lost-hosts-rig.ts'

type Act = (rig: LostHostsRig, host: string) => void

const absences: Readonly<Record<string, readonly [goAway: Act, comeBack: Act]>> = {
  'a restart': [(rig, host) => rig.cluster.kill(host, true), (rig, host) => rig.cluster.start(host)],
  'the loss of its disk': [(rig, host) => rig.cluster.kill(host, true), (rig, host) => rig.putBack(host)],
  'a freeze': [(rig, host) => rig.cluster.host(host).pause(), (rig, host) => rig.cluster.host(host).resume()]
}

function ownersOf(rig: LostHostsRig, key: Key, without?: string): readonly string[] {
  const members = rig.members('h1').filter(({ name }) => name !== without)
  return ringOf(members, { partitions, replicas: 3, placement: 'teams' }).owners[partitionOf(positionOf(key), partitions)]!
}

/** Declares the hosts dead, and cancels the other removals once the first has completed. */
function removeFirst(t: Test, rig: LostHostsRig, at: string, [first, ...others]: readonly string[]): void {
  for (const name of [first!, ...others]) t.match(rig.removeAsTold(at, name), /^removing/)
  t.ok(rig.cluster.simulation.runUntil(() => rig.members(at).every(({ name }) => name !== first), 60_000, 1))
  for (const name of others.toReversed()) rig.remove(at, name, false, 'give-up')
  rig.run(5_000)
}

for (const [absence, [goAway, comeBack]] of Object.entries(absences)) {
  t.test(`a removal gives keys with n = 1 to a dead host, which returns from ${absence} → no read misses them`, async t => {
    const rig = new LostHostsRig(1, 5)
    rig.client.setBucket('single', { n: 1 }, 10_000)
    const candidates = Array.from({ length: 40 }, (_, index) => keyOfText('single', `k${index}`))
    const inherited = candidates.filter(key => ownersOf(rig, key)[0] === 'h5' && ownersOf(rig, key, 'h1')[0] === 'h4')
    for (const key of inherited) rig.client.put('h2', key, 'v')
    const read = () => inherited.map(key => rig.client.values('h2', key, { sloppy: false })?.join() ?? 'unavailable')
    goAway(rig, 'h4')
    rig.lose('h1')
    removeFirst(t, rig, 'h2', ['h1', 'h4'])
    t.same([...new Set(read())], ['unavailable'])

    comeBack(rig, 'h4')
    const seen = new Set<string>()
    for (let round = 0; round < 200; round++) {
      for (const value of read()) seen.add(value)
      rig.run(round < 150 ? 10 : 500)
    }
    seen.delete('unavailable')
    t.same([...seen], ['v'])
    rig.expectService(t, ['h2', 'h3', 'h4', 'h5'])
  })

  t.test(
    `I46: a removal gives a majority to two dead hosts, and the heir returns from ${absence} → it has the value`,
    async t => {
      const rig = new LostHostsRig(3, 6)
      const key = keyOfText('voted', 'late')
      const [removed, holder, behind] = ownersOf(rig, key) as [string, string, string]
      const heir = ownersOf(rig, key, removed).find(name => name !== holder && name !== behind)!
      rig.lose(behind)
      t.equal(rig.client.put(removed, key, 'v')?.kind, 'written')
      goAway(rig, heir)
      rig.lose(removed)
      removeFirst(t, rig, holder, [removed, heir, behind])

      rig.cluster.start(behind)
      rig.run(downMs)
      comeBack(rig, heir)
      t.ok(rig.settles())
      t.ok(rig.running.includes(heir))
      rig.lose(holder)
      t.same(rig.client.values(behind, key), ['v'])
      t.same(rig.cluster.crashes, [])
    }
  )
}

t.test('a bucket has n = 2, and reads from one owner → the default w makes a single dead host an heir', async t => {
  const rig = new LostHostsRig(1, 5)
  rig.client.setBucket('pairs', { n: 2, r: 1 }, 10_000)
  const key = keyOfText('pairs', 'k')
  const [removed, holder] = ownersOf(rig, key) as [string, string]
  const heir = ownersOf(rig, key, removed).find(name => name !== holder)!
  rig.lose(removed, heir)
  removeFirst(t, rig, holder, [removed, heir])
  t.same([...deadHeirsIn(rig.cluster.machine(holder).saved!.members)], [rig.cluster.machine(heir).uid])
})

const isNewUidSaved = ({ saved, uid }: Machine): boolean => saved!.members.some(row => row.uid === uid)

for (const [how, { isWelcomed = false, awayMs = 30_000, restarts = false }] of Object.entries<{
  isWelcomed?: boolean
  awayMs?: number
  restarts?: boolean
}>({
  'is refused': { awayMs: 5_000 },
  'has let itself in': {},
  'has let itself in and restarted': { restarts: true },
  'was cut off right after its welcome': { isWelcomed: true },
  'was cut off right after its welcome, and restarted': { isWelcomed: true, restarts: true }
}))
  t.test(`an heir is removed while it takes a new uid, and ${how} → it shuts down, and cannot start again`, async t => {
    const rig = new LostHostsRig(1, 5)
    const { cluster } = rig
    const [machine, others] = [cluster.machine('h4'), ['h2', 'h3', 'h5']]
    rig.client.setBucket('single', { n: 1 }, 10_000)
    const { uid } = machine
    rig.lose('h1', 'h4')
    removeFirst(t, rig, 'h2', ['h1', 'h4'])
    for (const other of others) cluster.network.setLinkWeather('h4', other, { delayMinMs: 100, delayMaxMs: 101 })
    cluster.start('h4')
    t.ok(cluster.simulation.runUntil(() => (isWelcomed ? isNewUidSaved(machine) : true) && machine.uid !== uid, 10_000, 0.05))
    cluster.network.partition([['h4'], others])
    t.match(rig.removeAsTold('h2', 'h4'), /^removing/)
    rig.run(awayMs)
    t.notOk(cluster.machine('h2').saved!.members.some(row => row.uid === machine.uid))
    if (restarts) {
      cluster.kill('h4', true)
      cluster.start('h4')
    }
    cluster.network.heal()
    rig.run(downMs)
    t.same(rig.running, others)
    t.equal(machine.saved!.members.find(row => row.uid === machine.uid)?.state, 'removed')
    t.same(
      rig.members('h2').map(({ name }) => name),
      others,
      'no change of the ring has to wait for it'
    )
    t.same(cluster.crashes, [])
  })

t.test('a copy that predates the last new uid lets itself in, and hears that its own uid was removed → it stays', async t => {
  const rig = new LostHostsRig(1, 3)
  const { cluster } = rig
  const copy = cluster.backUp('h3')
  rig.putBack('h3')
  t.ok(rig.settles())
  rig.lose('h3')
  rig.putBack('h3', copy)
  t.ok(cluster.simulation.runUntil(() => cluster.machine('h3').uid !== copy.uid, 10_000, 0.05))
  cluster.network.partition([['h3'], ['h1', 'h2']])
  rig.run(30_000)
  cluster.network.heal()
  rig.expectService(t, ['h1', 'h2', 'h3'])
})

t.test('a verdict about an heir arrives after it has taken a new uid → it takes no further one', async t => {
  const rig = new LostHostsRig(1, 5)
  const { cluster } = rig
  rig.client.setBucket('single', { n: 1 }, 10_000)
  rig.lose('h1', 'h4')
  removeFirst(t, rig, 'h2', ['h1', 'h4'])
  const uids = new Set([cluster.machine('h4').uid])
  cluster.network.setLinkWeather('h3', 'h4', { delayMinMs: 900, delayMaxMs: 1_000 })
  cluster.start('h4')
  cluster.simulation.runUntil(() => uids.add(cluster.machine('h4').uid).size > 2, 10_000, 1)
  t.equal(uids.size, 2)
})

t.test('a verdict about a uid that is gone arrives after the old copy has taken a new one → it takes no further one', async t => {
  const rig = new LostHostsRig(1, 3)
  const { cluster } = rig
  const copy = cluster.backUp('h3')
  rig.putBack('h3')
  t.ok(rig.settles())
  rig.lose('h3')
  cluster.network.setLinkWeather('h2', 'h3', { delayMinMs: 900, delayMaxMs: 1_000 })
  const uids = new Set([copy.uid])
  rig.putBack('h3', copy)
  cluster.simulation.runUntil(() => uids.add(cluster.machine('h3').uid).size > 2, 10_000, 1)
  t.equal(uids.size, 2)
})

t.test('an old copy is let in by a host that is cut off, and both have been removed → both shut down', async t => {
  const rig = new LostHostsRig(1, 5)
  const { cluster } = rig
  const others = ['h1', 'h2', 'h3']
  const copy = cluster.backUp('h4')
  // Every other host records the new run.
  cluster.kill('h4', true)
  cluster.start('h4')
  rig.run(15_000)
  cluster.network.partition([others, ['h4', 'h5']])
  rig.lose('h4')
  for (const name of ['h4', 'h5']) rig.removeAsTold('h2', name)
  t.ok(cluster.simulation.runUntil(() => rig.members('h2').length === others.length, 120_000, 100))
  cluster.restore('h4', copy)
  cluster.startAnyway('h4')
  rig.run(30_000)
  t.not(cluster.machine('h4').uid, copy.uid)
  cluster.network.heal()
  rig.run(downMs)
  t.same(rig.running, others)
  t.ok(rig.settles())
})

t.test('all hosts of a datacenter start from old copies, and are cut off for a while → none counts as removed', async t => {
  const rig = new LostHostsRig(1, 3, { datacenters: 2 })
  const { cluster } = rig
  const hosts = rig.running
  const restored = hosts.slice(3)
  const copies = restored.map(name => cluster.backUp(name))
  rig.run(15_000)
  rig.lose(...restored)
  for (const [at, name] of restored.entries()) rig.putBack(name, copies[at])
  rig.run(200)
  cluster.network.partition([hosts.slice(0, 3), restored])
  rig.run(15_000)
  cluster.network.heal()
  t.ok(rig.settles())
  t.same(rig.running, hosts)
  for (const [at, name] of restored.entries()) t.not(cluster.machine(name).uid, copies[at]!.uid)
})

t.test('a datacenter is removed while it is cut off and refilling itself → its host shuts down', async t => {
  const rig = new LostHostsRig(1, 1, { datacenters: 2, hasVotes: false })
  const { cluster } = rig
  const copy = cluster.backUp('h2')
  rig.run(15_000)
  rig.lose('h2')
  rig.putBack('h2', copy)
  t.ok(cluster.simulation.runUntil(() => cluster.machine('h2').uid !== copy.uid, 10_000, 0.05))
  cluster.network.partition([['h1'], ['h2']])
  rig.run(2 * downMs)
  t.ok(cluster.machine('h2').saved!.members.some(isSuperseded))
  t.equal(rig.removeDatacenter('h1', 'dc2'), '')
  cluster.network.heal()
  rig.run(downMs)
  t.same(rig.running, ['h1'])
})
