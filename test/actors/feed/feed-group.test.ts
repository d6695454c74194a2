import t from 'tap'
import { FeedGroup, lateMsMax, memberMsMax } from '../../../actors/feed/feed-group.ts'
import type { Change, ChangesPulled } from '../../../actors/feed/feed-protocol.ts'
import { keyOfText } from '../../../model/key.ts'

const change = (name: string): Change => ({
  key: keyOfText('b', name),
  op: 'put',
  siblings: new Uint8Array(1),
  isRepeated: false
})
const names = Array.from({ length: 4 }, (_, index) => `k${index}`)
const manyNames = Array.from({ length: 300 }, (_, index) => `k${index}`)
const page = (position: string, changes: readonly Change[]): ChangesPulled => ({
  kind: 'changes-pulled',
  gap: undefined,
  isCurrent: false,
  changes,
  position,
  positionWithin: position
})
const keysOf = ({ changes }: ChangesPulled) => changes.map(({ key }) => key)

t.test(
  'feed group: two members → each change goes to one of them, and the position moves on once both have confirmed',
  async t => {
    const group = new FeedGroup('p0')
    for (const member of ['a', 'b']) group.asks(member, 0, 0)
    group.take(page('p1', names.map(change)))
    const [a, b] = [group.give('a', 0), group.give('b', 0)]
    t.ok(a.changes.length > 0 && b.changes.length > 0)
    t.same([...keysOf(a), ...keysOf(b)].sort(), names.map(name => keyOfText('b', name)).sort())
    group.asks('a', 1, 1)
    t.equal(group.give('a', 0).position, 'p0', 'b may still fail')
    group.asks('b', 1, 2)
    t.equal(group.give('b', 0).position, 'p1')
  }
)

t.test('feed group: a member ends → the other one gets its changes, marked', async t => {
  const group = new FeedGroup('p0')
  for (const member of ['a', 'b']) group.asks(member, 0, 0)
  group.take(page('p1', names.map(change)))
  const [a, b] = [group.give('a', 0), group.give('b', 0)]
  for (const nowMs of [1, memberMsMax - 1]) group.asks('a', 1, nowMs)
  t.notOk(group.hasNews('a'))
  t.ok(group.expire(memberMsMax))
  const more = group.give('a', memberMsMax)
  t.same(keysOf(more).sort(), keysOf(b).sort())
  t.ok(more.changes.every(({ isRepeated }) => isRepeated))
  group.asks('a', 2, memberMsMax)
  t.equal(group.give('a', 0).position, 'p1')
  t.ok(a.changes.length > 0)
  t.notOk(group.expire(3 * memberMsMax), 'nobody is left')
})

t.test(
  'feed group: a member joins while another has changes of a key → later ones follow there, until it has confirmed',
  async t => {
    const group = new FeedGroup('p0')
    group.asks('a', 0, 0)
    group.take(page('p1', names.map(change)))
    group.give('a', 0)
    for (const member of ['b', 'c', 'd']) group.asks(member, 0, 0)
    group.take(page('p2', names.map(change)))
    for (const member of ['b', 'c', 'd']) t.same(group.give(member, 0).changes, [])
    group.asks('a', 1, 1)
    t.equal(group.give('a', 0).changes.length, names.length)
    group.asks('a', 2, 2)
    group.take(page('p3', manyNames.map(change)))
    const given = ['a', 'b', 'c', 'd'].map(member => group.give(member, 0).changes.length)
    t.ok(
      given.every(count => count > 0),
      given.join()
    )
  }
)

t.test('feed group: a reply is lost → the member gets its changes again, first and marked', async t => {
  const group = new FeedGroup('p0')
  group.asks('a', 0, 0)
  group.take(page('p1', [change('x')]))
  t.equal(group.give('a', 0).number, 1)
  group.take(page('p2', [change('y')]))
  group.asks('a', 0, 1)
  const again = group.give('a', 0)
  t.same(
    again.changes.map(({ key, isRepeated }) => [key.slice(2), isRepeated]),
    [
      ['x', true],
      ['y', false]
    ]
  )
  t.equal(again.position, 'p0')
})

/**
 * Runs consumers that each need a time for each change, on a clock with steps of 50 ms.
 * @returns the keys that they handled, once the group has confirmed all
 */
function consume(changesMs: readonly ((handled: number) => number)[], keys: readonly string[]): readonly string[] {
  const group = new FeedGroup('p0')
  const consumers = changesMs.map((changeMs, index) => ({ name: `m${index}`, changeMs, seen: 0, busyUntilMs: 0 }))
  for (const { name } of consumers) group.asks(name, 0, 0)
  group.take(page('p1', keys.map(change)))
  const handled: string[] = []
  for (let nowMs = 0; nowMs < 3_600_000 && group.expire(nowMs); nowMs += 50) {
    for (const consumer of consumers.filter(({ busyUntilMs }) => busyUntilMs <= nowMs)) {
      group.asks(consumer.name, consumer.seen, nowMs)
      const pulled = group.give(consumer.name, nowMs)
      if (pulled.position === 'p1') return handled
      consumer.seen = pulled.number!
      consumer.busyUntilMs = nowMs
      for (const { key } of pulled.changes) consumer.busyUntilMs += consumer.changeMs(handled.push(key.slice(2)))
    }
  }
  throw new Error(`the group has not confirmed its changes after ${handled.length} were handled`)
}

t.test('feed group: consumers that need 400 ms for each of 300 changes → each change is handled once', async t => {
  for (const changesMs of [[() => 400], [() => 400, () => 400], [() => 400, () => 0]])
    t.same(consume(changesMs, manyNames).toSorted(), manyNames.toSorted())
})

t.test('feed group: the only consumer slows down in a large reply → it keeps its changes', async t => {
  t.same(consume([handled => (handled < 100 ? 0 : 2_000)], manyNames), manyNames)
})

t.test('feed group: each change takes longer than a member may be silent → all are confirmed in the end', async t => {
  const keys = manyNames.slice(0, 20)
  t.same(new Set(consume([() => 1.5 * memberMsMax, () => 1.7 * memberMsMax], keys)).size, keys.length)
})

t.test('feed group: the only member never confirms its changes → the group is paused, and ends later', async t => {
  const group = new FeedGroup('p0')
  group.asks('a', 0, 0)
  group.take(page('p1', names.map(change)))
  group.give('a', 0)
  t.same([group.isPaused(memberMsMax), group.expire(lateMsMax - 1), group.expire(lateMsMax)], [true, true, false])
})
