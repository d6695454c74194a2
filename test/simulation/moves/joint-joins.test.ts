// test: slow
import t, { type Test } from 'tap'
import type { Gossip } from '../../../actors/membership/gossip-protocol.ts'
import type { RingNews } from '../../../actors/ring/ring-news.ts'
import type { RingView } from '../../../actors/ring/ring-view.ts'
import type { PulledPage } from '../../../actors/vnode/vnode-protocol.ts'
import { without } from '../../../model/moves/step/transitions.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { gainsOf, previewOf } from '../../../model/moves/plan-preview.ts'
import type { Ring } from '../../../model/ring/ring.ts'
import { versionWithRange, wireOfJointJoinsAndHealing } from '../../../model/wire-version.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'
import { keys, partitions, PlansRig } from './plans-cluster.ts'

const strict = { sloppy: false }
const founders = ['h1', 'h2', 'h3']

/** Three hosts with keys, and what is seen of the joins that follow. */
class JoinsRig extends PlansRig {
  readonly before = this.ring('h1')
  /** Numbers of hosts in the present rings that any host has used. */
  readonly sizes = new Set<number>()
  readonly views = new Map<string, RingView>()
  fetched = 0
  /** While this is set, h1 does not report that it has its data, so no join ends. */
  isHeld = true

  constructor(seed: number) {
    super(seed, 3)
    this.watchers.push(({ to, message, isArrival }) => {
      if (isArrival) return
      const host = to.address.split('.')[0]!
      if (message.kind === 'arrived' && this.isHeld && host === 'h1') Object.assign(message, { epoch: '' })
      if (message.kind === 'page-pulled') this.fetched += (message as PulledPage).whole + (message as PulledPage).known
      if (message.kind !== 'ring') return
      const { view } = message as RingNews
      this.views.set(host, view)
      this.sizes.add(new Set(view.owners.flat()).size)
    })
  }

  launch(count: number): string[] {
    const names = Array.from({ length: count }, () => this.cluster.add().name)
    for (const name of names) this.cluster.start(name)
    return names
  }

  group(count: number): [string, ...string[]] {
    return this.gathered(this.launch(count))
  }

  /** Waits until the hosts are one group that has copied. @returns their names, the leader's first */
  gathered(names: readonly string[]): [string, ...string[]] {
    const leader = () => names.find(name => this.row(name)?.joinsWith?.length === names.length)
    if (!this.until(() => leader() !== undefined && names.every(name => this.row(name)?.arrived !== '')))
      throw new Error('the newcomers form no group')
    return [leader()!, ...names.filter(name => name !== leader())]
  }

  /** Lets the join end, and splits the network before any other host hears of that. */
  splitAtEnd(leader: string, ...sides: string[][]): void {
    let isSplit = false
    this.watchers.push(() => {
      if (isSplit || this.standing(leader) !== 'up') return
      isSplit = true
      this.cluster.network.partition(sides)
    })
    this.isHeld = false
    if (!this.until(() => isSplit)) throw new Error('the join does not end')
  }

  expectUp(t: Test, names: readonly string[]): void {
    this.isHeld = false
    t.ok(
      this.until(() => names.every(name => this.standing(name) === 'up') && this.isAgreed),
      `${names.join(', ')} are up`
    )
    t.same(this.missingKeys(), [])
    t.same(crashesOf(this.cluster), [])
  }
}

/** Number of records that have to move from one ring to the other. */
function leastMoved(before: Ring, after: Ring): number {
  return gainsOf(before, after).flatMap(gain => keys.filter(key => partitionOf(positionOf(key), partitions) === gain.partition))
    .length
}

t.test('joint join: a plan with four joins → one change of the ring, as previewed, and each record moves once', async t => {
  const rig = new JoinsRig(1)
  const names = Array.from({ length: 4 }, () => rig.newcomer())
  for (const host of names) t.equal(rig.stage('h1', { kind: 'join', host }), '')
  rig.run(500)
  const { steps } = previewOf(rig.plan('h1')!, rig.cluster.machine('h1').saved!.members, {
    partitions,
    replicas: 3,
    placement: 'teams'
  })
  rig.order('h1', { what: 'commit' })
  rig.expectUp(t, names)
  t.same([...rig.sizes], [3, 7])
  t.equal(rig.fetched, leastMoved(rig.before, rig.ring('h1')))
  t.equal(steps.flatMap(({ gains }) => gains).length, gainsOf(rig.before, rig.ring('h1')).length)
})

t.test('joint join: a newcomer comes 15 s late → it is taken in, and the first copies nothing again', async t => {
  const rig = new JoinsRig(2)
  const first = rig.launch(1)
  rig.run(15_000)
  rig.fetched = 0
  const [late] = rig.launch(1)
  rig.run(3_000)
  rig.expectUp(t, [...first, late!])
  t.same([...rig.sizes], [3, 5])
  const after = rig.ring('h1')
  t.equal(rig.fetched, leastMoved(rig.before, { ...after, owners: after.owners.map(own => own.filter(name => name === late)) }))
})

t.test(
  'joint join: newcomers come long after the leader has copied → they leave the epoch alone, and form the next group',
  async t => {
    const rig = new JoinsRig(3)
    const first = rig.group(2)
    rig.run(35_000)
    const { epoch } = rig.views.get('h1')!
    const late = rig.launch(2)
    rig.run(3_000)
    t.equal(rig.views.get('h1')!.epoch, epoch)
    rig.expectUp(t, [...first, ...late])
    t.same([...rig.sizes], [3, 5, 7])
  }
)

for (const [at, role] of ['the leader', 'a companion'].entries())
  t.test(
    `joint join: a consistent bucket, ${role} dies with its data → the others join, with the writes made meanwhile`,
    async t => {
      const rig = new JoinsRig(4 + at)
      rig.client.setBucket('votes', { type: 'consistent' })
      const vote = keyOfText('votes', 'k')
      t.equal(rig.client.put('h1', vote, 'chosen')?.kind, 'written')
      const names: string[] = rig.group(4)
      const [dead] = names.splice(at, 1)
      rig.cluster.kill(dead!, true)
      const fresh = keys.map((_, index) => keyOfText('b', `fresh-${index}`))
      const written = fresh.filter(key => {
        rig.run(100)
        return rig.client.put('h2', key, 'new')?.kind === 'written'
      })
      t.equal(written.length, fresh.length)
      rig.expectUp(t, names)
      t.same([...rig.sizes], [3, 6])
      t.same(
        written.filter(key => rig.client.values('h1', key, strict)?.join() !== 'new'),
        []
      )
      t.same(rig.client.values(names[0]!, vote), ['chosen'])
      rig.cluster.start(dead!)
      rig.expectUp(t, [dead!])
    }
  )

t.test('I10: each write is on two of three owners, and six hosts join → it is on a quorum of the new owners', async t => {
  const rig = new JoinsRig(6)
  const written = founders.flatMap(away => {
    const others = founders.filter(name => name !== away)
    rig.cluster.network.partition([[away], others])
    rig.run(3_000)
    const fresh = keys.map((_, index) => keyOfText('b', `${away}-${index}`))
    const done = fresh.filter(key => rig.client.put(others[0]!, key, 'new', undefined, strict)?.kind === 'written')
    rig.cluster.network.heal()
    rig.run(5_000)
    return done
  })
  const holders = (key: (typeof keys)[number], { owners }: Ring): number => {
    const partition = partitionOf(positionOf(key), partitions)
    return owners[partition]!.filter(name => rig.cluster.machine(name).disk.pairs(partition)?.has(key)).length
  }
  t.ok(written.filter(key => holders(key, rig.before) === 2).length > 60)
  rig.expectUp(t, rig.group(6))
  const after = rig.ring('h1')
  t.ok(
    after.owners.some(own => own.every(name => !founders.includes(name))),
    'some partition has only new owners'
  )
  t.same(
    written.filter(key => holders(key, after) < 2),
    []
  )
})

t.test(
  'I10: a group joins just as the network splits, and a companion dies → no ring has only some, no read is stale',
  async t => {
    const rig = new JoinsRig(7)
    const [leader, near, far, dead] = rig.group(4) as [string, string, string, string]
    rig.splitAtEnd(leader, ['h1', 'h3', far, dead], ['h2', leader, near])
    rig.cluster.kill(dead, true)
    rig.run(15_000)
    t.same(
      [near, far].map(name => rig.standing(name)),
      ['up', 'joining']
    )
    t.match(rig.remove('h1', dead), /is completing its join with/)
    for (const [writer, reader] of [['h1', 'h2'] as const, ['h2', 'h1'] as const]) {
      const fresh = keys.map((_, index) => keyOfText('b', `${writer}-${index}`))
      const written = fresh.filter(key => rig.client.put(writer, key, 'new', undefined, strict)?.kind === 'written')
      t.ok(written.length > 0, `${writer} still writes some keys`)
      t.same(
        written.filter(key => rig.client.values(reader, key, strict)?.length === 0),
        []
      )
    }
    rig.cluster.kill(leader, true)
    rig.cluster.network.heal()
    rig.expectUp(t, [far])
    rig.cluster.start(dead)
    rig.expectUp(t, [dead])
    t.same([...rig.sizes], [3, 7])
  }
)

for (const fate of ['is to be removed', 'returns without its disk'])
  t.test(`joint join: the leader has told only companions that are cut off, and ${fate} → no key has two values`, async t => {
    const rig = new JoinsRig(8)
    rig.client.setBucket('votes', { type: 'consistent' })
    const bystander = rig.newcomer()
    const stranger = rig.newcomer()
    const names = Array.from({ length: 4 }, () => rig.newcomer())
    for (const host of names) rig.stage('h1', { kind: 'join', host })
    rig.order('h1', { what: 'commit' })
    const [leader, ...companions] = rig.gathered(names)
    rig.cluster.network.partition([[stranger], [...founders, bystander, ...names]])
    rig.splitAtEnd(leader, [...founders, bystander], names)
    rig.run(3_000)
    rig.cluster.kill(leader, true)
    rig.run(25_000)
    if (fate === 'is to be removed') {
      for (const host of ['h1', bystander]) {
        t.match(rig.remove(host, companions[0]!), /is completing its join with/)
        t.match(rig.remove(host, leader), /may have completed its join.* --accept-loss$/)
      }
      rig.cluster.network.heal()
      rig.cluster.network.partition([founders, [bystander, stranger], companions])
      rig.run(25_000)
      t.match(rig.remove(stranger, leader), /cannot reach any owner.* --accept-loss$/)
      rig.cluster.network.heal()
      rig.cluster.network.partition([[...founders, bystander, stranger], companions])
    } else {
      rig.cluster.network.heal()
      rig.cluster.network.partition([[...founders, bystander, stranger, leader], companions])
      rig.cluster.wipe(leader)
      rig.cluster.start(leader)
    }
    rig.run(10_000)
    const votes = keys.slice(0, 20).map((_, index) => keyOfText('votes', `k${index}`))
    const [far, near] = [companions[0]!, 'h1'].map(host =>
      votes.filter(key => rig.client.put(host, key, host)?.kind === 'written')
    )
    t.ok(far!.length > 0)
    t.same(
      far!.filter(key => near!.includes(key)),
      []
    )
    rig.cluster.network.heal()
    if (fate === 'is to be removed') rig.cluster.start(leader)
    rig.run(10_000)
    t.ok(rig.until(() => rig.standing(leader) === 'up' && rig.isAgreed))
    t.same(
      far!.filter(key => rig.client.values('h1', key)?.join() !== companions[0]),
      []
    )
  })

for (const isWiped of [false, true])
  t.test(`joint join: the leader has told no host, and is ${isWiped ? 'wiped' : 'removed'} → the others join`, async t => {
    const rig = new JoinsRig(9)
    const [leader, ...companions] = rig.group(3)
    rig.splitAtEnd(leader, [...founders, ...companions], [leader])
    rig.cluster.kill(leader, true)
    rig.run(20_000)
    rig.cluster.network.heal()
    t.equal(rig.standing(companions[0]!), 'up', 'a companion has ended the join')
    if (isWiped) {
      rig.cluster.wipe(leader)
      rig.cluster.start(leader)
    } else t.equal(rig.remove('h1', leader), '')
    rig.expectUp(t, isWiped ? [leader, ...companions] : companions)
  })

t.test('joint join: a host goes back to a release that drops the lists from rows → gossip comes to rest', async t => {
  const rig = new JoinsRig(10)
  const names = rig.group(2)
  rig.expectUp(t, names)
  let exchanges = 0
  rig.watchers.push(({ to, message, isArrival }) => {
    if (!isArrival || message.kind !== 'gossip-rows') return
    exchanges++
    const { gist, members } = message as Gossip<'gossip-rows'>
    if (gist.from === 'h3' || to.address.startsWith('h3.'))
      Object.assign(message, { members: members.map(row => without(row, 'joinsWith')) })
  })
  rig.cluster.stop('h3')
  const machine = rig.cluster.machine('h3')
  machine.version = versionWithRange('0', { least: 1, most: wireOfJointJoinsAndHealing - 1 })
  machine.saved = { ...machine.saved!, members: machine.saved!.members.map(row => without(row, 'joinsWith')) }
  rig.cluster.start('h3')
  const incarnations = () => names.map(name => rig.row(name)!.incarnation)
  const before = incarnations()
  rig.run(10_000)
  exchanges = 0
  rig.run(10_000)
  t.same(incarnations(), before)
  t.equal(exchanges, 0)
})
