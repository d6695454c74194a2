// test: slow, seconds 300
import t, { type Test } from 'tap'
import { hostOf } from '../../../bus/bus.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { downMs, LostHostsRig } from '../membership/lost-hosts-rig.ts'

const survivors = ['h1', 'h2', 'h3']
const removed = ['h4', 'h5', 'h6']
const deleted = keyOfText('plain', 'deleted')
const written = keyOfText('plain', 'written')

function set(rig: LostHostsRig, host: string, key: Key, value: string): string | undefined {
  return rig.client.put(host, key, value, undefined, {}, { mode: 'set' })?.kind
}

/** Two datacenters, of which dc2 is cut off. */
function cutOff(): LostHostsRig {
  const rig = new LostHostsRig(1, 3, { datacenters: 2, isRepairing: true })
  rig.cluster.network.partition([survivors, [...removed, 'h7']])
  rig.run(downMs)
  return rig
}

/** Both sides change the same keys, and dc2 also changes a bucket. */
function diverge(t: Test, rig: LostHostsRig): void {
  for (const key of [deleted, written]) t.equal(set(rig, 'h4', key, 'theirs'), 'written')
  t.equal(rig.client.setBucket('theirs', { resolver: 'last-write-wins' }, 3_000, 'h4')?.kind, 'bucket-set')
  t.equal(rig.client.delete('h1', deleted)?.kind, 'written')
  t.equal(set(rig, 'h1', written, 'ours'), 'written')
  rig.run(60_000)
}

function expectNothingGetsIn(t: Test, rig: LostHostsRig): void {
  const { cluster } = rig
  cluster.network.heal()
  const hasLetIn = (): boolean => survivors.some(host => rig.members(host).some(({ dc }) => dc === 'dc2'))
  t.notOk(cluster.simulation.runUntil(hasLetIn, 60_000, 5), 'no host of dc2 becomes a member')
  t.same(rig.running, survivors)
  t.same(rig.client.values('h1', deleted, { level: 'all' }), [])
  t.same(rig.client.values('h1', written, { level: 'all' }), ['ours'])
  t.equal(cluster.machine('h1').saved!.table['theirs'], undefined)
  t.same(cluster.crashes, [])
}

function rejoin(t: Test, rig: LostHostsRig, host: string): void {
  rig.putBack(host)
  const isUp = (): boolean => rig.members(host).some(({ uid, state }) => uid === rig.cluster.machine(host).uid && state === 'up')
  t.ok(rig.cluster.simulation.runUntil(isUp, 60_000, 500), `${host} has joined`)
  rig.run(5_000)
}

const changes: Record<string, (t: Test, rig: LostHostsRig) => void> = {
  'one host rejoins with an empty disk': (t, rig) => rejoin(t, rig, 'h5'),
  'all hosts rejoin with empty disks': (t, rig) => removed.forEach(host => rejoin(t, rig, host)),
  'a new host joins'(t, rig) {
    rig.cluster.add({ dc: 'dc2' })
    rejoin(t, rig, 'h7')
  }
}

for (const [name, change] of Object.entries(changes))
  t.test(`a datacenter is cut off and removed, and ${name} there → all its hosts shut down, and nothing gets in`, async t => {
    const rig = cutOff()
    t.equal(rig.removeDatacenter('h1', 'dc2'), '')
    change(t, rig)
    diverge(t, rig)
    expectNothingGetsIn(t, rig)
  })

t.test('a host has rejoined in a removed datacenter, and rows and verdicts are lost at first → nothing gets in', async t => {
  const rig = cutOff()
  const { network } = rig.cluster
  t.equal(rig.removeDatacenter('h1', 'dc2'), '')
  rejoin(t, rig, 'h5')
  diverge(t, rig)
  network.intercept((_, { message }) => ['gossip-rows', 'gossip-verdict'].includes(message.kind))
  network.heal()
  rig.run(30_000)
  network.intercept(undefined)
  expectNothingGetsIn(t, rig)
})

t.test('a host rejoins in a removed datacenter, and a third datacenter has accepted it → it shuts down', async t => {
  const rig = new LostHostsRig(1, 3, { datacenters: 3 })
  const third = ['h7', 'h8', 'h9']
  rig.cluster.network.partition([survivors, [...removed, ...third]])
  rig.run(downMs)
  t.equal(rig.removeDatacenter('h1', 'dc2'), '')
  rejoin(t, rig, 'h5')
  // The survivors never hear of the new identity, so the third datacenter has to exclude it by itself.
  rig.cluster.network.intercept((_, { to, message }) => message.kind === 'gossip-rows' && survivors.includes(hostOf(to.address)))
  rig.cluster.network.heal()
  rig.cluster.network.partition([[...survivors, ...third], removed])
  rig.run(downMs)
  for (const host of third) t.notOk(rig.members(host).some(({ dc }) => dc === 'dc2'))
  rig.cluster.network.intercept(undefined)
  rig.cluster.network.heal()
  rig.run(60_000)
  t.same(rig.running, [...survivors, ...third])
  t.same(rig.cluster.crashes, [])
})

t.test('a host has rejoined in a removed datacenter, and restarts when the link returns → it shuts down', async t => {
  const rig = cutOff()
  rejoin(t, rig, 'h5')
  t.equal(rig.removeDatacenter('h1', 'dc2'), '')
  diverge(t, rig)
  rig.lose(...removed)
  rig.cluster.network.heal()
  rig.cluster.start('h5')
  expectNothingGetsIn(t, rig)
})

t.test('a host has rejoined in a removed datacenter, and then takes another uid as an old copy → it shuts down', async t => {
  const rig = cutOff()
  const { cluster } = rig
  t.equal(rig.removeDatacenter('h1', 'dc2'), '')
  // h4 may found dc2, so the survivors let it in.
  rejoin(t, rig, 'h4')
  diverge(t, rig)
  const copy = cluster.backUp('h4')
  cluster.kill('h4', true)
  cluster.start('h4')
  rig.run(10_000)
  rig.lose('h4')
  rig.putBack('h4', copy)
  t.ok(cluster.simulation.runUntil(() => cluster.machine('h4').uid !== copy.uid, 20_000, 0.05))
  for (const host of ['h5', 'h6']) cluster.kill(host, true)
  cluster.network.heal()
  rig.run(60_000)
  t.same(rig.running, survivors)
  t.same(rig.client.values('h1', written, { level: 'all' }), ['ours'])
  t.same(cluster.crashes, [])
})

t.test('a host rejoins while its datacenter is cut off but not removed → it stays, and its writes arrive', async t => {
  const rig = cutOff()
  rejoin(t, rig, 'h5')
  t.equal(set(rig, 'h5', written, 'theirs'), 'written')
  rig.cluster.network.heal()
  rig.run(60_000)
  t.same(rig.running, [...survivors, ...removed])
  t.same(rig.client.values('h1', written), ['theirs'])
})

t.test('all hosts of a third datacenter rejoin during a cut in which another is removed → they stay members', async t => {
  const rig = new LostHostsRig(1, 3, { datacenters: 3, isRepairing: true })
  const third = ['h7', 'h8', 'h9']
  rig.cluster.network.partition([survivors, removed, third])
  rig.run(downMs)
  t.equal(rig.removeDatacenter('h1', 'dc2'), '')
  for (const host of third) rejoin(t, rig, host)
  t.equal(set(rig, 'h7', written, 'third'), 'written')
  rig.cluster.network.heal()
  rig.run(60_000)
  t.same(rig.running, [...survivors, ...third])
  t.ok(rig.settles())
  t.same(rig.client.values('h1', written), ['third'])
  t.same(rig.cluster.crashes, [])
})

for (const isMixed of [false, true])
  t.test(
    `a datacenter is removed and founded again twice${isMixed ? ', with a member of 0.9.0' : ''} → it serves, and its old disks stay out`,
    async t => {
      const rig = new LostHostsRig(1, 3, { datacenters: 2, hasVotes: false })
      const { cluster } = rig
      if (isMixed) {
        cluster.kill('h2', false)
        cluster.machine('h2').version = versionWithRange('0.9.0', { least: 3, most: 23 })
        cluster.start('h2')
        rig.run(10_000)
      }
      const copy = cluster.backUp('h5')
      for (let round = 0; round < 2; round++) {
        rig.lose(...removed)
        t.equal(rig.removeDatacenter('h1', 'dc2'), '')
        rig.run(1_000)
        for (const host of removed) rig.putBack(host)
        t.ok(rig.settles())
        t.same(rig.running, [...survivors, ...removed])
        t.same(rig.missing('h5'), [])
      }
      rig.lose('h5')
      cluster.restore('h5', copy)
      cluster.startAnyway('h5')
      rig.run(downMs)
      t.same(rig.running, [...survivors, 'h4', 'h6'])
      t.equal(cluster.machine('h5').uid, copy.uid, 'it has not even taken a new uid')
      cluster.wipe('h5')
      cluster.startAnyway('h5')
      t.ok(rig.settles())
      t.same(rig.missing('h5'), [])
      t.same(cluster.crashes, [])
    }
  )
