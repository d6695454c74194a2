// test: slow
import t from 'tap'
import { sinceFirst } from '../../../actors/feed/feed-protocol.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { FollowedCluster, pull, shown, startPull } from './feed-rig.ts'

const all = ['h1', 'h2', 'h3']

/** A consumer gets one write at once, and keeps the position of that reply. Then all hosts stop, and these go back. */
function afterOneWrite(seed: number, putBack: readonly string[]): FollowedCluster {
  const rig = new FollowedCluster(seed, 3)
  const { cluster } = rig
  rig.set('old', '1')
  rig.follow()
  const copies = putBack.map(host => [host, cluster.backUp(host)] as const)
  const replies = startPull(cluster, 'h1', { since: rig.position, waitMs: 5_000 })
  rig.wait(100)
  rig.set('last', '1')
  rig.wait(1_000)
  const pulled = replies[0]!
  if (shown(pulled.changes).join() !== 'put last 1') throw new Error('the consumer lacks the write')
  rig.ledger.take(pulled, 1)
  rig.position = pulled.position
  for (const host of all) cluster.kill(host, false)
  for (const [host, copy] of copies) cluster.restore(host, copy)
  return rig
}

function gapsAndFaults(rig: FollowedCluster, started: readonly string[]): unknown {
  for (const host of started) rig.cluster.start(host)
  rig.serve()
  for (let round = 0; round < 3; round++) rig.follow()
  return [rig.ledger.gaps, rig.faultsOf(['old', 'last'])]
}

t.test('snapshots: all hosts lose the one write that a consumer has just got → a gap', async t => {
  t.same(gapsAndFaults(afterOneWrite(1, all), all), [1, []])
})

t.test('snapshots: the host that reported the lost write starts last, after further changes → a gap', async t => {
  // With this seed, h1 is the one that reports it.
  const rig = afterOneWrite(7, all)
  for (const host of ['h2', 'h3']) rig.cluster.start(host)
  rig.wait(20_000)
  for (let count = 0; count < 12; count++) rig.set(`later${count}`, '1')
  t.equal(rig.follow().length, 12)
  t.same(gapsAndFaults(rig, ['h1']), [1, []])
})

t.test('snapshots: only the host that reported the write loses it → no gap', async t => {
  t.same(gapsAndFaults(afterOneWrite(3, ['h1']), all), [0, []])
})

/** A consumer is far behind, and takes one change: that of `old`, which was changed again after these hosts' snapshots. */
function whileBehind(seed: number, putBack: readonly string[], op: 'put' | 'delete'): FollowedCluster {
  const rig = new FollowedCluster(seed, 3)
  const { cluster } = rig
  rig.crash()
  rig.set('old', '1')
  rig.wait(1_000)
  for (let count = 0; count < limits.feedReadsMax + 10; count++) rig.set(`between${count}`, '1')
  rig.wait(1_000)
  const copies = putBack.map(host => [host, cluster.backUp(host)] as const)
  if (op === 'put') rig.set('old', '2')
  else rig.delete('old')
  rig.wait(1_000)
  const pulled = pull(cluster, 'h1', rig.position)
  if (!shown(pulled.changes.slice(0, 1))[0]!.startsWith(`${op} old`)) throw new Error('the consumer lacks the write')
  rig.ledger.take(pulled, 1)
  rig.position = pulled.positionWithin
  for (const host of all) cluster.kill(host, false)
  for (const [host, copy] of copies) cluster.restore(host, copy)
  return rig
}

for (const op of ['put', 'delete'] as const)
  t.test(`snapshots: all hosts lose a ${op} that a consumer got ahead of its notes → a gap`, async t => {
    t.same(gapsAndFaults(whileBehind(4, all, op), all), [1, []])
  })

for (const seed of [9, 10, 12])
  t.test(`snapshots: a key is read with one note of its lost write, and older ones; seed ${seed} → a gap`, async t => {
    const rig = new FollowedCluster(seed, 3)
    const { cluster, client } = rig
    rig.crash()
    // The feed's limit of reads falls among the notes of the last write.
    for (let count = 0; count < limits.feedReadsMax - 1; count++) rig.set(`k${count}`, '1')
    rig.wait(1_000)
    const copies = all.map(host => [host, cluster.backUp(host)] as const)
    for (const [at, name] of ['k0', 'x', 'y'].entries()) client.startPut(all[at]!, keyOfText('b', name), '2')
    rig.wait(1_000)
    const pulled = pull(cluster, 'h1', rig.position)
    t.match(shown(pulled.changes.slice(0, 1))[0], /^put k0 .*2/)
    rig.ledger.take(pulled, 1)
    rig.position = pulled.positionWithin
    for (const host of all) cluster.kill(host, false)
    for (const [host, copy] of copies) cluster.restore(host, copy)
    t.same(gapsAndFaults(rig, all), [1, []])
  })

t.test('snapshots: one host loses a write that a consumer got ahead of its notes, later another goes back → no gap', async t => {
  const rig = whileBehind(5, ['h2'], 'put')
  t.same(gapsAndFaults(rig, all), [0, []])
  for (let round = 0; round < 10; round++) rig.follow()
  const copy = rig.cluster.backUp('h3')
  rig.set('last', '1')
  rig.follow()
  rig.restart('h3', () => rig.cluster.restore('h3', copy))
  t.same(gapsAndFaults(rig, []), [0, []])
})

t.test('snapshots: all hosts lose a write that a consumer got among the existing keys → a gap', async t => {
  const rig = new FollowedCluster(6, 3)
  const { cluster } = rig
  const names = Array.from({ length: 24 }, (_, at) => `k${at}`)
  for (const name of names) rig.set(name, '1')
  rig.position = sinceFirst
  while (rig.ledger.changes === 0) rig.follow(1)
  rig.crash()
  const copies = all.map(host => [host, cluster.backUp(host)] as const)
  for (const name of names) rig.set(name, '2')
  const pulled = pull(cluster, 'h1', rig.position)
  rig.ledger.take(pulled, 1)
  rig.position = pulled.positionWithin
  for (const host of all) cluster.kill(host, false)
  for (const [host, copy] of copies) cluster.restore(host, copy)
  t.same([gapsAndFaults(rig, all), rig.faultsOf(names)], [[1, []], []])
})
