// test: slow
import t, { type Test } from 'tap'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { barredOf } from '../../../model/moves/lost-hosts.ts'
import { ringOf } from '../../../model/ring/ring.ts'
import { versionWithRange, wireOfRecovery } from '../../../model/wire-version.ts'
import { fits } from '../../patterns.ts'
import { downMs, keys, LostHostsRig, partitions } from './lost-hosts-rig.ts'

const three = ['h1', 'h2', 'h3']

t.test('two of three hosts are gone, and replaced by one plan → all data is served again', async t => {
  const rig = new LostHostsRig(1, 3)
  rig.lose('h1', 'h3')
  rig.commit('h2', ...['h3', 'h1'].map(replaced => ({ kind: 'replace' as const, host: rig.newcomer(), replaced })))
  rig.expectService(t, ['h2', 'h4', 'h5'])
})

t.test('a successor dies and is removed, and the old host returns → no later epoch bars that host', async t => {
  const rig = new LostHostsRig(4, 3)
  rig.lose('h3')
  rig.commit('h1', { kind: 'replace', host: rig.newcomer(), replaced: 'h3' })
  rig.run(700)
  rig.lose('h4')
  const barredAt = (name: string) => barredOf(rig.cluster.machine(name).saved!.members, 'a later epoch')
  t.same(barredAt('h1'), ['h3'])
  rig.plan('h1', { what: 'abort' })
  rig.cluster.start('h3')
  rig.run(8_000)
  rig.removeAsTold('h1', 'h4')
  rig.expectService(t, three)
  t.same(three.map(barredAt), [['h4'], ['h4'], ['h4']])
})

t.test(
  'a bucket has n = 1, and one of four hosts is gone → its removal warns that keys are lost; with n = 2 it does not',
  async t => {
    for (const n of [1, 2]) {
      const rig = new LostHostsRig(2, 4)
      rig.client.setBucket('few', { n })
      rig.run(20_000)
      rig.lose('h4')
      t.strictSame(rig.told('h1')?.replicaCounts, [3, n])
      const reply = rig.remove('h1', 'h4')
      t.match(reply, /^removing/)
      t.equal(/in buckets with n = 1, 2 of 8 partitions are stored only on h4: the keys .* are lost/.test(reply), n === 1, reply)
    }
  }
)

t.test('two of three hosts are gone → their removal needs a confirmation; the last host serves, and others can join', async t => {
  const rig = new LostHostsRig(2, 3)
  rig.lose('h2', 'h3')
  fits(t, rig.client.get('h1', keys[0]!), { fault: { detail: /If h[23] is gone for good, run carillon doctor/ } })
  t.match(rig.remove('h1', 'h2'), /8 of 8 partitions have most of their replicas on h2, h3.*carillon remove h2 --accept-loss$/)
  t.equal(rig.remove('h1', 'h2', false, 'tell'), 'up')
  t.match(rig.remove('h1', 'h2', true), /^removing.*carillon remove h3 --accept-loss/)
  rig.remove('h1', 'h3', true)
  rig.cluster.kill('h1', true)
  rig.cluster.start('h1')
  rig.expectService(t, ['h1'])
  rig.commit('h1', { kind: 'join', host: rig.newcomer() }, { kind: 'join', host: rig.newcomer() })
  t.ok(rig.settles())
  rig.lose('h1')
  t.same(rig.missing('h4'), [])
})

t.test('of two hosts that were declared dead, one returns and one is taken back → both stay', async t => {
  const rig = new LostHostsRig(3, 4)
  rig.lose('h2', 'h3', 'h4')
  for (const name of ['h2', 'h3']) t.match(rig.remove('h1', name, true), /^removing/)
  t.equal(rig.remove('h1', 'h3', false, 'give-up'), 'up')
  for (const name of ['h2', 'h4', 'h3']) {
    rig.cluster.start(name)
    rig.run(8_000)
  }
  rig.expectService(t, [...three, 'h4'])
})

t.test('all owners of a partition are gone → the refusal counts such partitions, and only their keys are lost', async t => {
  const rig = new LostHostsRig(4, 6)
  const { owners } = ringOf(rig.members('h1'), { partitions, replicas: 3, placement: 'teams' })
  const gone = owners[0]!
  const isLost = (names: readonly string[]): boolean => names.every(name => gone.includes(name))
  rig.lose(...gone)
  const host = rig.running[0]!
  t.match(rig.remove(host, gone[0]!), /^removing.*writes that reached no other host are lost/)
  t.match(rig.remove(host, gone[1]!), `${owners.filter(isLost).length} of them have no other replica`)
  for (const name of gone) rig.removeAsTold(host, name)
  rig.expectService(
    t,
    rig.running,
    keys.filter(key => isLost(owners[partitionOf(positionOf(key), partitions)]!))
  )
})

for (const kind of ['join', 'replace'] as const) {
  t.test(`a lone host's newcomer dies in its ${kind} → writes and votes go on, and it gets them when it is back`, async t => {
    const rig = new LostHostsRig(5, 1)
    rig.commit('h1', { kind, host: rig.newcomer(), replaced: 'h1' })
    rig.lose('h2')
    t.same(rig.unwritable('h1', 'meanwhile'), [])
    t.match(rig.plan('h1', { what: 'tell' }), 'run carillon remove h2)')
    rig.cluster.start('h2')
    rig.expectService(t, kind === 'join' ? ['h1', 'h2'] : ['h2'])
    const { disk } = rig.cluster.machine('h2')
    const written = keys.map(key => `${key}-meanwhile` as Key)
    t.ok(written.every(key => disk.pairs(partitionOf(positionOf(key), partitions))?.has(key)))
  })
}

t.test('a source of a join is dead → the plan names its removal, and then goes on', async t => {
  const rig = new LostHostsRig(6, 3)
  rig.lose('h2')
  rig.commit('h1', { kind: 'join', host: rig.newcomer() })
  rig.run(1_000)
  t.match(rig.plan('h1', { what: 'tell' }), 'carillon remove h2 --accept-loss')
  rig.remove('h4', 'h2', true)
  rig.expectService(t, ['h1', 'h3', 'h4'])
})

t.test('a host leaves while another is dead → it hands nothing to the dead one, even with n=1', async t => {
  const rig = new LostHostsRig(7, 5, { isRepairing: true })
  rig.client.setBucket('single', { n: 1 }, 10_000)
  const singles = Array.from({ length: 40 }, (_, index) => keyOfText('single', `k${index}`))
  for (const key of singles) rig.client.put('h1', key, 'v')
  const firstOwners = (without: string) =>
    ringOf(
      rig.members('h1').filter(({ name }) => name !== without),
      { partitions, replicas: 3, placement: 'teams' }
    ).owners.map(([first]) => first!)
  const leaver = firstOwners('')[0]!
  const heir = firstOwners(leaver)[0]!
  const kept = singles.filter(key => firstOwners('')[partitionOf(positionOf(key), partitions)] === leaver)
  rig.lose(heir)
  const staying = rig.running.filter(name => name !== leaver)
  rig.commit(staying[0]!, { kind: 'leave', host: leaver })
  t.match(rig.remove(staying[0]!, heir), /^removing/)
  rig.expectService(t, staying)
  t.same([...new Set(kept.map(key => rig.client.values(staying[0]!, key)?.join()))], ['v'])
})

t.test('a leaver dies, and then the host that removes it → a third host removes both', async t => {
  const rig = new LostHostsRig(8, 5)
  rig.lose('h3')
  rig.commit('h1', { kind: 'leave', host: 'h5' })
  rig.lose('h5')
  t.match(rig.remove('h1', 'h5'), /^removing/)
  rig.run(1_000)
  rig.lose('h1')
  rig.cluster.start('h3')
  for (const name of ['h1', 'h5']) rig.removeAsTold('h2', name)
  rig.expectService(t, ['h2', 'h3', 'h4'])
})

t.test('a disk is lost while another host is gone, and n is changing → one removal ends both waits', async t => {
  const rig = new LostHostsRig(9, 3, { isRepairing: true })
  rig.lose('h3')
  rig.client.setBucket('plain', { n: 2 })
  rig.putBack('h2')
  rig.run(downMs)
  rig.removeAsTold('h2', 'h3')
  rig.expectService(t, ['h1', 'h2'])
  t.ok(rig.cluster.simulation.runUntil(() => rig.cluster.machine('h1').saved?.table['plain']?.resize === undefined, 60_000, 500))
})

t.test('two disks are lost, and an old copy of the third is all that is left → each host gets its records', async t => {
  const rig = new LostHostsRig(10, 3)
  const copy = rig.cluster.backUp('h3')
  rig.run(11_000)
  rig.lose('h1', 'h3')
  rig.putBack('h1')
  rig.run(5_000)
  rig.putBack('h3', copy)
  const { uid } = rig.cluster.machine('h3')
  t.ok(rig.cluster.simulation.runUntil(() => rig.cluster.machine('h3').uid !== uid, 10_000, 1))
  rig.putBack('h2')
  rig.expectService(t, three)
})

t.test('a host learns that it is an old copy, and then all others are gone → it is let in by itself, and serves', async t => {
  const rig = new LostHostsRig(11, 3)
  const copy = rig.cluster.backUp('h2')
  rig.run(11_000)
  rig.putBack('h2', copy)
  t.ok(rig.cluster.simulation.runUntil(() => rig.cluster.machine('h2').uid !== copy.uid, 10_000, 0.05))
  rig.lose('h1', 'h3')
  rig.run(2 * downMs)
  for (const name of ['h1', 'h3']) t.match(rig.removeAsTold('h2', name), /^removing/)
  rig.expectService(t, ['h2'])
})

t.test('the copy of a running host is put back after its witness has restarted twice → no vote is forgotten', async t => {
  const rig = new LostHostsRig(12, 3)
  const { cluster, client } = rig
  const claim = (host: string) => client.put(host, keyOfText('voted', 'name'), host, undefined, {}, { mode: 'create' })?.kind
  rig.lose('h1')
  const copy = cluster.backUp('h3')
  t.equal(claim('h2'), 'written')
  rig.run(30_000)
  cluster.kill('h3', true)
  for (let restarts = 0; restarts < 2; restarts++) {
    cluster.kill('h2', true)
    cluster.start('h2')
    rig.run(1_000)
  }
  rig.putBack('h3', copy)
  cluster.start('h1')
  rig.expectService(t, three)
  t.not(cluster.machine('h3').uid, copy.uid)
  rig.lose('h2')
  t.not(claim('h1'), 'written')
})

t.test('a host of an earlier release runs → a confirmed removal waits for its upgrade, but not for that of the dead', async t => {
  const rig = new LostHostsRig(13, 3)
  const restart = (host: string, most: number): void => {
    rig.cluster.stop(host)
    rig.cluster.machine(host).version = versionWithRange('0', { least: 1, most })
    rig.cluster.start(host)
    rig.run(5_000)
  }
  for (const host of ['h2', 'h3']) restart(host, wireOfRecovery - 1)
  rig.lose('h3')
  t.match(rig.remove('h1', 'h3', true), 'upgrade all running hosts')
  restart('h2', wireOfRecovery)
  rig.remove('h1', 'h3', true)
  rig.expectService(t, ['h1', 'h2'])
})

t.test('n=5, and two of five hosts are removed → the smaller quorum sees a write that only one of the rest had', async t => {
  const rig = new LostHostsRig(14, 5, { hasVotes: false })
  const key = keyOfText('wide', 'k')
  rig.client.setBucket('wide', { n: 5 })
  rig.lose('h1', 'h2')
  t.equal(rig.client.put('h3', key, 'v')?.kind, 'written')
  rig.lose('h4', 'h5')
  for (const host of ['h1', 'h2']) rig.cluster.start(host)
  rig.run(downMs)
  for (const name of ['h4', 'h5']) rig.removeAsTold('h3', name)
  t.ok(rig.settles())
  rig.lose('h3')
  t.same(rig.client.values('h1', key), ['v'])
})

t.test('all hosts of a datacenter are put back, and then the other one is gone → its removal lets them serve', async t => {
  const rig = new LostHostsRig(15, 3, { hasVotes: false, datacenters: 2 })
  const copies = three.map(host => rig.cluster.backUp(host))
  rig.run(30_000)
  rig.lose(...three)
  for (const [index, host] of three.entries()) rig.putBack(host, copies[index])
  const areRenewed = () => three.every((host, index) => rig.cluster.machine(host).uid !== copies[index]!.uid)
  t.ok(rig.cluster.simulation.runUntil(areRenewed, 10_000, 1))
  rig.lose('h4', 'h5', 'h6')
  rig.run(2 * downMs)
  t.match(rig.remove('h2', 'h4'), 'carillon remove --datacenter dc2')
  t.equal(rig.removeDatacenter('h2', 'dc2'), '')
  rig.expectService(t, three)
})

/** Among five hosts, this gives h4 further partitions, and one first place. */
const lighterH2 = { kind: 'weight', host: 'h2', weight: 0.25 } as const
const isH2Lighter = (rig: LostHostsRig): boolean => rig.members('h2').some(({ name, weight }) => name === 'h2' && weight < 1)

for (const remover of ['h1', 'h2'])
  t.test(`I46: a weight would give keys with n = 1 to a host that ${remover} removes → it ends after the removal`, async t => {
    const rig = new LostHostsRig(3, 5)
    rig.client.setBucket('single', { n: 1 })
    rig.run(20_000)
    rig.cluster.kill('h4', true)
    rig.commit('h1', lighterH2)
    rig.run(downMs)
    t.match(rig.remove(remover, 'h4'), /^removing/)
    t.ok(rig.cluster.simulation.runUntil(() => isH2Lighter(rig), 90_000, 5))
    t.notOk(rig.members('h2').some(({ name }) => name === 'h4'))
    rig.expectService(t, rig.running)
  })

t.test('I46: a weight gives a key to a dead host, which returns before its removal → every quorum has the value', async t => {
  const rig = new LostHostsRig(3, 5)
  const ownersAt = (weight: number, key: Key) =>
    ringOf(
      rig.members('h1').map(row => (row.name === 'h2' ? { ...row, weight } : row)),
      { partitions, replicas: 3, placement: 'teams' }
    ).owners[partitionOf(positionOf(key), partitions)]!
  const candidates = Array.from({ length: 40 }, (_, index) => keyOfText('voted', `late${index}`))
  const key = candidates.find(each => ownersAt(lighterH2.weight, each).includes('h4') && !ownersAt(1, each).includes('h4'))!
  const [holder, behind] = ownersAt(1, key).filter(name => name !== 'h2') as [string, string]
  rig.lose(behind)
  t.equal(rig.client.put('h2', key, 'v', undefined, { sloppy: false })?.kind, 'written')
  rig.lose('h4')
  rig.cluster.start(behind)
  rig.run(downMs)
  rig.commit('h1', lighterH2)
  rig.run(2_000)
  t.match(rig.remove('h1', 'h4'), /^removing/)
  t.ok(rig.cluster.simulation.runUntil(() => isH2Lighter(rig), 90_000, 1))
  rig.cluster.start('h4')
  t.ok(rig.settles())
  t.ok(rig.running.includes('h4'))
  rig.lose(holder)
  t.same(rig.client.values(behind, key, { sloppy: false }), ['v'])
})

t.test(
  'I46: a dead newcomer holds up a removal → a join that would give the dead owner a quorum waits, and says why',
  async t => {
    const rig = new LostHostsRig(3, 3)
    rig.client.setBucket('single', { n: 1 })
    rig.run(20_000)
    const [live, silent] = [rig.newcomer(), rig.newcomer()]
    rig.commit('h2', { kind: 'join', host: silent }, { kind: 'join', host: live })
    rig.run(700)
    rig.plan('h2', { what: 'pause' })
    rig.lose(silent, 'h1')
    t.match(rig.removeAsTold('h2', 'h1'), /^removing/)
    rig.plan('h2', { what: 'resume' })
    rig.run(60_000)
    t.equal(rig.members(live).find(({ name }) => name === live)?.standing, 'joining')
    t.match(rig.plan('h2', { what: 'tell' }), `${silent} is down`)
    rig.removeAsTold('h2', silent)
    rig.expectService(t, ['h2', 'h3', live])
  }
)

t.test('I46: a removal gives a key to a second dead host, which returns → every quorum has the value', async t => {
  const rig = new LostHostsRig(3, 5)
  const key = keyOfText('voted', 'late')
  const ownersWithout = (gone: string) =>
    ringOf(
      rig.members('h1').filter(({ name }) => name !== gone),
      { partitions, replicas: 3, placement: 'teams' }
    ).owners[partitionOf(positionOf(key), partitions)]!
  const [removed, holder, behind] = ownersWithout('') as [string, string, string]
  const heir = ownersWithout(removed).find(name => name !== holder && name !== behind)!
  rig.lose(behind)
  t.equal(rig.client.put(removed, key, 'v', undefined, { sloppy: false })?.kind, 'written')
  rig.lose(removed, heir)
  rig.cluster.start(behind)
  rig.run(downMs)
  for (const name of [removed, heir]) t.match(rig.removeAsTold(holder, name), /^removing/)
  t.ok(rig.cluster.simulation.runUntil(() => rig.members(holder).every(({ name }) => name !== removed), 60_000, 1))
  rig.cluster.start(heir)
  t.ok(rig.settles())
  t.ok(rig.running.includes(heir))
  rig.lose(holder)
  t.same(rig.client.values(behind, key, { sloppy: false }), ['v'])
})

/**
 * Writes keys with n = 1, and removes two dead hosts.
 * @param path the owner of the returned keys at first, after the first removal, and after both
 */
function removeTwo(t: Test, rig: LostHostsRig, dead: readonly [string, string], path: readonly string[]): Key[] {
  rig.client.setBucket('single', { n: 1 }, 10_000)
  const singles = Array.from({ length: 40 }, (_, index) => keyOfText('single', `k${index}`))
  for (const key of singles) rig.client.put('h1', key, 'v')
  const ownerWithout = (key: Key, gone: readonly string[]) =>
    ringOf(
      rig.members('h1').filter(({ name }) => !gone.includes(name)),
      { partitions, replicas: 3, placement: 'teams' }
    ).owners[partitionOf(positionOf(key), partitions)]![0]
  const moved = singles.filter(key => [[], [dead[0]], dead].every((gone, step) => ownerWithout(key, gone) === path[step]))
  t.not(moved.length, 0)
  rig.lose(...dead)
  for (const name of dead) t.match(rig.removeAsTold('h2', name), /^removing/)
  const areGone = () => rig.running.every(host => rig.members(host).every(({ name }) => !dead.includes(name)))
  t.ok(rig.cluster.simulation.runUntil(areGone, 60_000, 5))
  return moved
}

t.test('n = 1, and two removals move a key of a running host by way of a dead one → it is readable at once', async t => {
  const rig = new LostHostsRig(1, 5)
  const moved = removeTwo(t, rig, ['h1', 'h4'], ['h5', 'h4', 'h3'])
  t.same([...new Set(moved.map(key => rig.client.values('h3', key, { sloppy: false })?.join()))], ['v'])
})

t.test('n = 1, and all hosts are asked for the keys of a dead owner → one that never owns them receives none', async t => {
  const rig = new LostHostsRig(1, 6)
  const moved = removeTwo(t, rig, ['h1', 'h3'], ['h4', 'h3', 'h6'])
  const storedAt = (host: string) =>
    moved.filter(key =>
      rig.cluster
        .machine(host)
        .disk.pairs(partitionOf(positionOf(key), partitions))
        ?.has(key)
    )
  t.same([storedAt('h6'), storedAt('h5')], [moved, []])
})
