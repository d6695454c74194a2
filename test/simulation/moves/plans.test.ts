// test: slow
import t from 'tap'
import { fits } from '../../patterns.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { keys, PlansRig } from './plans-cluster.ts'

t.test('I18: a host is replaced → only its partitions move, and it exits', async t => {
  const rig = new PlansRig(1, 5)
  const before = rig.ring('h1')
  const name = rig.newcomer()
  t.equal(rig.stage('h3', { kind: 'replace', host: name, replaced: 'h2' }), '')
  rig.run(5_000)
  t.equal(rig.standing(name), 'joining', 'a staged change does not start')
  t.equal(rig.plan('h1')?.keeper.name, 'h3', 'every host shows the plan')
  t.equal(rig.order('h1', { what: 'commit' }), '')
  t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft))
  t.ok(rig.until(() => rig.isAgreed && rig.plan('h1') === undefined))
  t.same(
    rig.ring('h1').owners,
    before.owners.map(own => own.map(each => (each === 'h2' ? name : each)))
  )
  t.same(rig.missingKeys(), [])
  t.ok(
    rig.until(() => rig.row(name)?.replaces === undefined),
    'its row no longer names the replaced host'
  )
  t.same(crashesOf(rig.cluster), [])
})

t.test('plan: staged through a waiting host → a host that is up keeps the plan', async t => {
  const rig = new PlansRig(7, 4)
  const name = rig.newcomer()
  t.equal(rig.standing(name), 'joining')
  t.match(rig.stage(name, { kind: 'leave', host: 'h9' }), /there is no host "h9"/)
  t.equal(rig.stage(name, { kind: 'join', host: name }), '')
  const { keeper } = rig.plan(name)!
  t.not(keeper.name, name)
  t.equal(rig.standing(keeper.name), 'up')
  t.equal(rig.order(name, { what: 'commit' }), '')
  t.ok(rig.until(() => rig.standing(name) === 'up' && rig.plan('h1') === undefined))
  fits(t, rig.ended('h1'), [{ kind: 'join' }])
  t.match(rig.stage('h1', { kind: 'leave', host: 'h9' }), /there is no host "h9"/)
  t.equal(rig.ended('h1'), undefined, 'after a refused change, the earlier plan is not reported')
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'plan: a host loses its disk while it joins by a plan → it joins without another plan; a waiting host keeps waiting',
  async t => {
    const rig = new PlansRig(8, 4)
    const [joins, waits] = [rig.newcomer(), rig.newcomer()]
    // The join waits for h4.
    rig.cluster.kill('h4', false)
    rig.run(15_000)
    t.equal(rig.stage('h1', { kind: 'join', host: joins }), '')
    t.equal(rig.order('h1', { what: 'commit' }), '')
    t.ok(rig.until(() => rig.standing(joins) === 'joining' && rig.row(joins)?.isWaiting !== true))
    rig.run(3_000)
    rig.cluster.kill(joins, false)
    rig.cluster.wipe(joins)
    rig.run(15_000)
    rig.cluster.start(joins)
    rig.cluster.start('h4')
    t.ok(rig.until(() => rig.standing(joins) === 'up', 120_000))
    t.equal(rig.row(waits)?.isWaiting, true)
    t.ok(rig.until(() => rig.isAgreed))
    t.same(rig.missingKeys(), [])
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test(
  'plan: a staged change names a host that loses its disk → commit is refused; staged again, it can be committed',
  async t => {
    const rig = new PlansRig(9, 5)
    t.equal(rig.stage('h1', { kind: 'leave', host: 'h2' }), '')
    rig.cluster.kill('h2', false)
    rig.cluster.wipe('h2')
    rig.run(15_000)
    rig.cluster.start('h2')
    t.ok(rig.until(() => rig.standing('h2') === 'up' && rig.isAgreed, 120_000))
    t.match(rig.order('h1', { what: 'commit' }), /h2 is no longer a member, or has returned without its data/)
    t.equal(rig.stage('h1', { kind: 'leave', host: 'h2' }), '')
    t.equal(rig.plan('h3')?.plan.changes.length, 1)
    t.equal(rig.order('h1', { what: 'commit' }), '')
    t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft && rig.isAgreed, 120_000))
    t.same(rig.missingKeys(), [])
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test(
  'plan: its keeper loses power and forgets the commit → the plan can be committed again, and only open changes run',
  async t => {
    for (const stagesAgain of [false, true]) {
      const rig = new PlansRig(10, 3)
      const [one, other] = [rig.newcomer(), rig.newcomer()]
      for (const host of [one, other]) t.equal(rig.stage('h1', { kind: 'join', host }), '')
      rig.run(2_000)
      const before = rig.cluster.backUp('h1')
      rig.cluster.kill(other, false)
      t.equal(rig.order('h1', { what: 'commit' }), '')
      t.ok(rig.until(() => rig.standing(one) === 'up'))
      rig.cluster.kill('h1', true)
      rig.cluster.restore('h1', before)
      rig.cluster.start('h1')
      rig.cluster.start(other)
      rig.run(10_000)
      t.equal(rig.plan('h1')?.plan.isCommitted, false, 'the plan is staged, but not committed')
      if (stagesAgain) t.equal(rig.stage('h1', { kind: 'weight', host: 'h2', weight: 2 }), '')
      t.equal(rig.order('h1', { what: 'commit' }), '')
      t.ok(rig.until(() => rig.standing(other) === 'up' && rig.isAgreed && rig.plan('h2') === undefined, 120_000))
      t.equal(rig.row('h2')?.weight, stagesAgain ? 2 : 1)
      t.same(rig.missingKeys(), [])
      t.same(crashesOf(rig.cluster), [])
    }
  }
)

t.test('I5: a dead host is replaced → the new one copies from the other replicas, and the dead one is removed', async t => {
  const rig = new PlansRig(2, 5)
  rig.cluster.kill('h2', true)
  rig.run(15_000)
  const name = rig.newcomer()
  t.equal(rig.stage('h1', { kind: 'replace', host: name, replaced: 'h2' }), '')
  t.equal(rig.order('h4', { what: 'commit' }), '')
  t.ok(rig.until(() => rig.cluster.isGone('h2') && rig.standing(name) === 'up'))
  t.ok(rig.until(() => rig.isAgreed && rig.plan('h1') === undefined))
  t.same(rig.missingKeys(), [])
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'replace: a host declared dead returns → the new host copies from it, and it hands over its hints before it leaves',
  async t => {
    const rig = new PlansRig(3, 5)
    rig.cluster.kill('h2', false)
    rig.run(15_000)
    const name = rig.newcomer()
    // The change waits for h5, which gives h2 time to return.
    rig.cluster.kill('h5', false)
    rig.run(15_000)
    t.equal(rig.stage('h1', { kind: 'replace', host: name, replaced: 'h2' }), '')
    t.equal(rig.order('h1', { what: 'commit' }), '')
    t.ok(rig.until(() => rig.row(name)?.removing !== undefined))
    rig.run(10_000)
    rig.cluster.start('h2')
    t.ok(rig.until(() => rig.row(name)?.removing === undefined))
    rig.cluster.start('h5')
    t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft && rig.standing(name) === 'up', 120_000))
    t.same(rig.missingKeys(), [])
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test('I18: two weights change → the shares follow once all hosts have their new partitions', async t => {
  const rig = new PlansRig(4, 5)
  const load = (host: string) => rig.ring('h1').owners.filter(own => own.includes(host)).length
  const before = load('h3')
  t.equal(rig.stage('h1', { kind: 'weight', host: 'h3', weight: 2 }), '')
  t.equal(rig.stage('h2', { kind: 'weight', host: 'h4', weight: 0.5 }), '')
  t.equal(rig.plan('h5')?.plan.changes.length, 2, 'staged through two hosts, but one plan')
  t.equal(rig.order('h5', { what: 'commit' }), '')
  t.ok(rig.until(() => rig.plan('h1') === undefined && rig.row('h3')?.weight === 2 && rig.row('h4')?.weight === 0.5, 120_000))
  t.ok(load('h3') > before, `${before} → ${load('h3')}`)
  t.ok(rig.until(() => rig.isAgreed))
  t.same(rig.missingKeys(), [])
  rig.cluster.kill('h3', false)
  rig.cluster.start('h3')
  rig.run(10_000)
  t.equal(rig.row('h3')?.weight, 2, 'the new weight survives a restart with the old configuration')
  t.same(crashesOf(rig.cluster), [])
})

t.test('plan: four changes, and a host is killed meanwhile → all of them complete, one after the other', async t => {
  const rig = new PlansRig(5, 6)
  const [joins, replaces] = [rig.newcomer(), rig.newcomer()]
  t.equal(rig.stage('h1', { kind: 'leave', host: 'h1' }), '', 'the keeper of the plan leaves')
  t.equal(rig.stage('h1', { kind: 'join', host: joins }), '')
  t.equal(rig.stage('h1', { kind: 'replace', host: replaces, replaced: 'h2' }), '')
  t.equal(rig.stage('h1', { kind: 'weight', host: 'h3', weight: 3 }), '')
  t.equal(rig.order('h4', { what: 'commit' }), '')
  rig.run(1_500)
  rig.cluster.kill('h5', true)
  rig.run(10_000)
  rig.cluster.start('h5')
  const isThrough = () =>
    rig.cluster.machine('h1').hasLeft && rig.cluster.machine('h2').hasLeft && rig.plan('h4') === undefined && rig.isAgreed
  t.ok(rig.until(isThrough, 240_000))
  t.equal(rig.standing(joins), 'up')
  t.equal(rig.standing(replaces), 'up')
  t.equal(rig.row('h3')?.weight, 3)
  t.same(rig.missingKeys('h4'), [])
  t.same(crashesOf(rig.cluster), [])
})

t.test('I18: a plan is aborted halfway → the change in progress is undone, and nothing is lost', async t => {
  const rig = new PlansRig(6, 5)
  const name = rig.newcomer()
  const before = rig.ring('h1')
  // No change can complete while h5 is down.
  rig.cluster.kill('h5', false)
  rig.run(15_000)
  for (const change of [
    { kind: 'replace', host: name, replaced: 'h2' },
    { kind: 'weight', host: 'h3', weight: 4 },
    { kind: 'leave', host: 'h4' }
  ] as const)
    t.equal(rig.stage('h1', change), '')
  t.equal(rig.order('h1', { what: 'commit' }), '')
  t.ok(rig.until(() => rig.row(name)?.replaces !== undefined))
  rig.run(5_000)
  t.match(rig.stage('h1', { kind: 'weight', host: 'h2', weight: 2 }), /a plan is in progress/)
  t.equal(rig.order('h3', { what: 'abort' }), '')
  rig.cluster.start('h5')
  t.ok(rig.until(() => rig.row(name)?.isWaiting === true))
  rig.run(10_000)
  t.same(rig.ring('h1').owners, before.owners)
  t.ok(rig.isAgreed)
  t.equal(rig.plan('h1'), undefined)
  t.same(rig.missingKeys(), [])
  t.match(rig.order('h1', { what: 'commit' }), /nothing is staged/)
  t.same(crashesOf(rig.cluster), [])
})

t.test(
  'plan: a host dies while another changes its weight, and three are left → it can be removed, and the plan completes',
  async t => {
    const rig = new PlansRig(41, 4)
    rig.cluster.kill('h4', true)
    rig.run(15_000)
    t.equal(rig.stage('h1', { kind: 'weight', host: 'h3', weight: 2 }), '')
    t.equal(rig.order('h1', { what: 'commit' }), '')
    t.ok(rig.until(() => rig.row('h3')?.nextWeight === 2))
    rig.run(5_000)
    t.equal(rig.change('h2', { kind: 'remove', name: 'h4' }), 'removing')
    t.ok(rig.until(() => rig.cluster.isGone('h4') && rig.row('h3')?.weight === 2 && rig.plan('h1') === undefined, 120_000))
    t.same(rig.missingKeys(), [])
    t.same(crashesOf(rig.cluster), [])
  }
)

t.test('plan: paused → nothing moves, even after a restart of its keeper; resumed → it completes', async t => {
  const rig = new PlansRig(7, 5)
  t.equal(rig.stage('h1', { kind: 'leave', host: 'h2' }), '')
  t.equal(rig.order('h1', { what: 'pause' }), '')
  t.equal(rig.order('h1', { what: 'commit' }), '')
  rig.run(20_000)
  t.equal(rig.standing('h2'), 'up')
  rig.cluster.kill('h1', true)
  rig.run(10_000)
  rig.cluster.start('h1')
  rig.run(10_000)
  t.equal(rig.plan('h3')?.plan.isPaused, true, 'the pause survives a restart of the keeper')
  t.equal(rig.order('h3', { what: 'resume' }), '')
  t.ok(rig.until(() => rig.standing('h2') === 'leaving'))
  t.equal(rig.order('h3', { what: 'pause' }), '')
  rig.run(20_000)
  t.equal(rig.cluster.machine('h2').hasLeft, false)
  t.equal(rig.order('h3', { what: 'resume' }), '')
  t.ok(rig.until(() => rig.cluster.machine('h2').hasLeft))
  t.same(rig.missingKeys(), [])
})

t.test('plan: invalid changes → refused with the reason, and the plan stays the same', async t => {
  const rig = new PlansRig(8, 4)
  const name = rig.newcomer()
  const refused = (change: Parameters<PlansRig['stage']>[1], why: RegExp) => fits(t, rig.stage('h1', change), why)
  refused({ kind: 'leave', host: 'h9' }, /there is no host "h9" in this datacenter: the hosts are h1, h2, h3, h4, h5/)
  refused({ kind: 'weight', host: 'h2', weight: 0 }, /weight is 0: use a number from 0\.01 to 1000/)
  refused({ kind: 'weight', host: 'h2', weight: 1001 }, /weight is 1001: use a number from 0\.01 to 1000/)
  refused({ kind: 'weight', host: 'h2', weight: 1 }, /h2 already has weight 1/)
  refused({ kind: 'join', host: 'h2' }, /h2 is already a member/)
  refused({ kind: 'replace', host: 'h3', replaced: 'h2' }, /h3 is already a member/)
  refused({ kind: 'replace', host: 'h2', replaced: 'h2' }, /h2 cannot replace itself/)
  refused({ kind: 'weight', host: name, weight: 2 }, /h5 is still joining/)
  t.equal(rig.plan('h1'), undefined)
  t.match(rig.order('h1', { what: 'abort' }), /nothing is staged/)
  t.equal(rig.stage('h1', { kind: 'leave', host: 'h2' }), '')
  refused({ kind: 'weight', host: 'h2', weight: 2 }, /h2 is already in the plan/)
  refused({ kind: 'leave', host: 'h3' }, /without h3 only 2 hosts would remain, but buckets need 3 replicas/)
  t.equal(rig.plan('h1')?.plan.changes.length, 1)
  t.match(rig.order('h1', { what: 'throttle', bytesPerSecond: 1 }), /use 1024 to/)
  t.equal(rig.order('h2', { what: 'abort' }), '')
  rig.run(5_000)
  t.equal(rig.plan('h1'), undefined)
})

t.test('plan: staged on two hosts that cannot reach each other → only one plan remains', async t => {
  const rig = new PlansRig(9, 5)
  rig.cluster.network.cut('h1', 'h2')
  rig.cluster.network.cut('h2', 'h1')
  t.equal(rig.stage('h1', { kind: 'leave', host: 'h3' }), '')
  rig.stage('h2', { kind: 'leave', host: 'h4' })
  rig.cluster.network.heal()
  rig.run(10_000)
  const plans = new Set(rig.cluster.present.map(({ name }) => JSON.stringify(rig.plan(name)?.plan)))
  t.equal(plans.size, 1)
  t.equal(rig.cluster.present.flatMap(({ name }) => rig.row(name)?.plan ?? []).length, 1)
})

t.test('plan: its keeper dies and is removed → changes in progress are undone', async t => {
  const rig = new PlansRig(10, 6)
  rig.cluster.kill('h6', false)
  rig.run(15_000)
  t.equal(rig.stage('h1', { kind: 'weight', host: 'h3', weight: 4 }), '')
  t.equal(rig.order('h1', { what: 'commit' }), '')
  t.ok(rig.until(() => rig.row('h3')?.nextWeight === 4))
  rig.cluster.kill('h1', true)
  rig.run(15_000)
  t.match(rig.order('h2', { what: 'abort' }), /h1 manages the plan and is down/)
  t.equal(rig.remove('h2', 'h1'), '')
  rig.cluster.start('h6')
  t.ok(rig.until(() => rig.cluster.isGone('h1'), 120_000))
  t.ok(rig.until(() => rig.row('h3')?.nextWeight === undefined))
  t.equal(rig.plan('h2'), undefined)
  for (const key of keys) t.ok((rig.client.values('h2', key, { level: 'quorum' })?.length ?? 0) > 0)
})

t.test('plan: a throttled join → some moves are shown as copied while it runs, and none remain', async t => {
  const rig = new PlansRig(1, 3)
  for (const key of keys) rig.client.put('h1', key, 'x'.repeat(1_000), undefined, { level: 'all' })
  const name = rig.newcomer()
  t.equal(rig.stage('h1', { kind: 'join', host: name }), '')
  t.equal(rig.order('h1', { what: 'throttle', bytesPerSecond: 1_024 }), '')
  t.equal(rig.order('h1', { what: 'commit' }), '')
  const shares = new Set<number>()
  for (let step = 0; step < 200 && rig.plan('h1') !== undefined; step++) {
    rig.run(500)
    const { moves } = rig.moves(name)
    if (moves.length > 0) shares.add(moves.filter(({ copied }) => copied).length / moves.length)
  }
  t.ok(
    [...shares].some(share => share > 0 && share < 1),
    [...shares].join()
  )
  t.strictSame(rig.moves(name).moves, [])
})
