import t from 'tap'
import { ringOf } from '../../../model/ring/ring.ts'
import { hintsOnDisk } from '../../../simulation/checks/hint-check.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { keys, PlansRig } from './plans-cluster.ts'

t.test('I5, I18: 5 hosts, one leaves → it exits, and the others have its data', async t => {
  const rig = new PlansRig(1, 5)
  t.equal(rig.change('h2', { kind: 'leave' }), 'leaving')
  t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft))
  t.same(rig.missingKeys(), [])
  for (const name of ['h1', 'h3', 'h4', 'h5'])
    t.equal(rig.cluster.machine(name).saved?.members.find(member => member.name === 'h2')?.state, 'left')
  t.equal(rig.change('h1', { kind: 'leave' }, 'tell'), 'up')
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'leave: the host is killed halfway → it continues after its restart, but the ring does not move while a future owner is down',
  async t => {
    const rig = new PlansRig(2, 5)
    rig.cluster.kill('h3', false)
    rig.run(10_000)
    t.equal(rig.change('h2', { kind: 'leave' }), 'leaving')
    rig.run(20_000)
    t.equal(rig.standing('h2'), 'leaving', 'the change waits for h3, which may gain partitions')
    rig.cluster.kill('h2', true)
    rig.cluster.start('h3')
    rig.run(20_000)
    t.equal(rig.standing('h2'), 'leaving')
    t.notOk(rig.cluster.machine('h2').hasLeft)
    rig.cluster.start('h2')
    t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft))
    t.same(rig.missingKeys(), [])
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test('leave: cancelled → the host is up again with its partitions; asked again → it leaves', async t => {
  const rig = new PlansRig(3, 4)
  rig.cluster.kill('h4', false)
  rig.run(10_000)
  t.equal(rig.change('h2', { kind: 'leave' }), 'leaving')
  rig.run(5_000)
  t.equal(rig.change('h2', { kind: 'leave' }, 'give-up'), 'up')
  rig.cluster.start('h4')
  rig.run(30_000)
  t.equal(rig.standing('h2'), 'up')
  const epochs = new Set(rig.cluster.machines.map(({ saved }) => ringOf(saved!.members, saved!.cluster).epoch))
  t.equal(epochs.size, 1)
  t.equal(rig.change('h2', { kind: 'leave' }), 'leaving')
  t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft))
  t.same(rig.missingKeys(), [])
})

t.test('I19: an impossible leave or removal → refused with the reason; two of four hosts leave at once → one stays', async t => {
  const rig = new PlansRig(4, 4)
  t.match(rig.change('h1', { kind: 'remove', name: 'h2' }), /h2 is up: stop it first/)
  t.match(rig.change('h1', { kind: 'remove', name: 'h9' }), /there is no host "h9": the hosts are h1, h2, h3, h4/)
  // Neither host knows of the other's order.
  t.equal(rig.change('h2', { kind: 'leave' }), 'leaving')
  const second = rig.change('h3', { kind: 'leave' })
  t.ok(second === 'leaving' || /too few|would remain/.test(second), second)
  t.ok(rig.until(() => ['h2', 'h3'].some(name => rig.cluster.machine(name).hasLeft)))
  rig.run(30_000)
  t.equal(['h2', 'h3'].filter(name => rig.cluster.machine(name).hasLeft).length, 1)
  const stays = rig.cluster.present.map(({ name }) => name)
  for (const name of stays) t.equal(rig.standing(name), 'up')
  t.match(rig.change('h1', { kind: 'leave' }), /without h1 only 2 hosts would remain, but buckets need 3 replicas/)
  t.same(rig.missingKeys(), [])
})

t.test('I5, I19: a dead host is removed → the others get its data from the remaining replicas', async t => {
  const rig = new PlansRig(5, 5)
  rig.cluster.kill('h4', true)
  rig.run(15_000)
  t.equal(rig.change('h2', { kind: 'remove', name: 'h4' }), 'removing')
  t.equal(rig.change('h1', { kind: 'remove', name: 'h4' }), 'removing', 'asked through another host, h2 still carries it out')
  t.ok(rig.until(() => rig.change('h2', { kind: 'remove', name: 'h4' }, 'tell') === 'removed'))
  rig.run(2_000)
  t.same(rig.missingKeys(), [])
  t.ok(rig.cluster.isGone('h4'))
  rig.run(5_000)
  for (const { saved } of rig.cluster.present)
    t.ok(
      saved?.members.every(member => member.removing === undefined),
      'no row mentions the removal any more'
    )
  t.same(crashesOf(rig.cluster), [])
})

t.test('remove: two of six hosts are dead → both removals together complete; a host that returns in time stays', async t => {
  const rig = new PlansRig(6, 6)
  rig.cluster.kill('h5', false)
  rig.run(15_000)
  rig.cluster.kill('h6', false)
  rig.run(15_000)
  t.equal(rig.change('h1', { kind: 'remove', name: 'h5' }), 'removing')
  rig.run(20_000)
  t.equal(
    rig.change('h1', { kind: 'remove', name: 'h5' }, 'tell'),
    'removing',
    'the change waits for h6, which may gain partitions'
  )
  t.match(rig.change('h1', { kind: 'remove', name: 'h6' }), /carillon remove h6 --accept-loss$/)
  rig.cluster.start('h5')
  t.ok(rig.until(() => rig.change('h1', { kind: 'remove', name: 'h5' }, 'tell') === 'up'))
  rig.cluster.kill('h5', false)
  rig.run(15_000)
  t.equal(rig.change('h1', { kind: 'remove', name: 'h5' }), 'removing')
  t.equal(rig.change('h2', { kind: 'remove', name: 'h6' }), 'removing')
  t.ok(rig.until(() => rig.cluster.isGone('h5') && rig.cluster.isGone('h6')))
  rig.run(2_000)
  for (const key of keys) t.equal(rig.client.values('h1', key, { level: 'quorum' })?.length, 1)
})

t.test('I13, I14: a host leaves while it keeps hints → it exits only once it has delivered them', async t => {
  const rig = new PlansRig(7, 6)
  rig.cluster.kill('h6', false)
  rig.run(10_000)
  for (const key of keys) rig.client.put('h1', key, 'later')
  const keeper = ['h2', 'h3', 'h4', 'h5'].find(name => hintsOnDisk(rig.cluster, name) > 0)!
  t.equal(rig.change(keeper, { kind: 'leave' }), 'leaving')
  rig.run(30_000)
  t.notOk(rig.cluster.machine(keeper).hasLeft)
  t.ok(hintsOnDisk(rig.cluster, keeper) > 0)
  rig.cluster.start('h6')
  t.ok(rig.until(() => rig.cluster.machine(keeper).hasLeft))
  t.equal(hintsOnDisk(rig.cluster, keeper), 0)
  rig.run(10_000)
  for (const key of keys) t.ok(rig.client.values('h1', key)?.includes('later'))
})

t.test('leave: another host joins at the same time → both changes complete, one after the other', async t => {
  const rig = new PlansRig(8, 4)
  t.equal(rig.change('h2', { kind: 'leave' }), 'leaving')
  const { name } = rig.cluster.add()
  rig.cluster.start(name)
  t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft && rig.standing(name) === 'up', 120_000))
  rig.run(2_000)
  t.same(rig.missingKeys(), [])
  t.same(crashesOf(rig.cluster), [])
})

t.test('I16: a host dies before any other hears that it has left → it starts again, and tells them', async t => {
  const rig = new PlansRig(9, 4)
  const { cluster } = rig
  const others = ['h1', 'h3', 'h4']
  const rows = () => others.map(host => cluster.machine(host).saved!.members.find(({ name }) => name === 'h2')!)
  t.equal(rig.change('h2', { kind: 'leave' }), 'leaving')
  t.ok(cluster.simulation.runUntil(() => rows().some(({ standing }) => standing === 'drained'), 60_000, 1))
  for (const host of others) cluster.network.cut('h2', host)
  rig.run(5_000)
  cluster.kill('h2', false)
  for (const host of others) cluster.network.mend('h2', host)
  rig.run(10_000)
  t.notOk(rows().some(({ state }) => state === 'left'))
  cluster.start('h2')
  t.ok(rig.until(() => cluster.machine('h2').hasLeft && rows().every(({ state }) => state === 'left')))
  t.same(rig.missingKeys(), [])
})
