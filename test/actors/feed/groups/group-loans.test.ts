import t from 'tap'
import { hostLeaseMs } from '../../../../actors/feed/groups/group-lease.ts'
import { GroupLoans, type GroupStart, unnamedMembers } from '../../../../actors/feed/groups/group-loans.ts'
import { type Change, type ChangesPulled, type FeedShare, leaseMs, noChanges } from '../../../../actors/feed/feed-protocol.ts'
import { type Key, keyOfText } from '../../../../model/key.ts'
import { decodeSiblings, encodeSiblings } from '../../../../model/versions/siblings-codec.ts'

/** `a2` is the second value of the key `a`. */
const keyOf = (text: string): Key => keyOfText('b', text.slice(0, -1))
function changeOf(text: string): Change {
  const counter = Number(text.at(-1))
  const version = { vnode: 5, counter, value: Buffer.from(text), contentType: '', modifiedMs: 1, expiresMs: 0, tombstone: false }
  const siblings = encodeSiblings({ context: { vector: [5, counter], cloud: [] }, versions: [version] })
  return { key: keyOf(text), op: 'put', siblings, isRepeated: false }
}
const valueOf = ({ siblings }: Change): string => Buffer.from(decodeSiblings(siblings).versions[0]!.value).toString()
const manyChanges = (count: number): string[] => Array.from({ length: count }, (_, at) => `k${at}-1`)

/** A change as its value, with its attempt if that is not the first. */
function shown({ gap, changes, isCurrent }: ChangesPulled): string[] {
  const texts = changes.map(change => `${valueOf(change)}${change.attempt === undefined ? '' : `#${change.attempt}`}`)
  return [...(gap === undefined ? [] : ['(gap)']), ...texts, ...(isCurrent ? ['(current)'] : [])]
}

/** A group on a clock that the test moves, whose feed has the positions p0, p1 and so on. */
function rig(start: Partial<GroupStart> = {}, keepsPending = true) {
  let nowMs = 0
  let parts = 0
  let firstNumber = 0
  const reads: Key[] = []
  const group = new GroupLoans(
    { bucket: 'b', since: 'p0', ...start },
    {
      now: () => nowMs,
      wallMs: () => nowMs,
      firstNumber: () => (firstNumber += 1_000_000),
      again: keys => reads.push(...keys),
      keepsPending: () => keepsPending,
      failed() {}
    }
  )
  group.readPending()
  const feed = (texts: readonly string[], more: Partial<ChangesPulled> = {}): void =>
    group.take({ ...noChanges(`p${++parts}`), changes: texts.map(changeOf), ...more })
  const pass = (ms: number): void => {
    nowMs += ms
    group.tick()
  }
  const member = (name: string, seen = 0) => {
    const share = (more: Partial<FeedShare> = {}): FeedShare => ({ group: 'g', member: name, seen, ...more })
    const ask = (more?: Partial<FeedShare>): string[] => {
      group.asks(share(more))
      const pulled = group.give(name, 1)
      seen = pulled.number!
      return shown(pulled)
    }
    return {
      ask,
      share,
      fail: (handled = 0) => ask({ report: { handled, hasFailed: true } }),
      renew: (handled: number, keeps: number, more: Partial<FeedShare> = {}) =>
        group.renews(share(more), { handled, keeps, hasFailed: false, ...more.report })
    }
  }
  const pending = (): string[] => (group.kept().pending ?? []).map(({ key }) => key)
  return { group, feed, pass, member, pending, takeReads: () => reads.splice(0).map(key => key.slice(2)) }
}

const keysReport = (handled: string[], begun: string[], isLate = false) => ({
  handled: handled.length,
  hasFailed: false,
  keys: { handled: handled.map(keyOf), begun: begun.map(keyOf), isLate }
})

t.test('feed group: a member joins during a backlog → it gets what is not lent, and the position waits for both', async t => {
  const { group, feed, member } = rig()
  const [one, other] = [member('one'), member('other')]
  one.ask()
  feed(['a1', 'b1', 'c1', 'd1', 'e1', 'f1'])
  t.same(
    [one.ask(), other.ask()],
    [
      ['a1', 'b1', 'c1', 'd1'],
      ['e1', 'f1']
    ]
  )
  t.same([other.ask(), group.position, one.ask(), group.position], [[], 'p0', [], 'p1'])
})

t.test('feed group: a key is lent → its later changes wait, and then go to whichever member asks', async t => {
  const { feed, member } = rig()
  const [one, other] = [member('one'), member('other')]
  feed(['a1'])
  one.ask()
  feed(['a2', 'b1', 'a3'])
  t.same([other.ask(), other.ask()], [['b1'], []])
  one.renew(1, 0)
  t.same(other.ask(), ['a2', 'a3'])
})

t.test('feed group: a lent key changes again before a backlog → it goes before that backlog, and the position moves', async t => {
  const { group, feed, member } = rig()
  const one = member('one')
  feed(['a1'])
  one.ask()
  feed(['b1', 'a2'])
  feed(manyChanges(2_000))
  t.same(one.ask().slice(0, 2), ['b1', 'a2'])
  one.ask()
  t.equal(group.position, 'p2')
})

t.test('feed group: a member renews → it keeps its change past a lease, and the rest goes to others at once', async t => {
  const { group, feed, member, pass } = rig()
  const [one, other] = [member('one'), member('other')]
  feed(['a1', 'b1', 'c1'])
  one.ask()
  t.same([one.renew(1, 1), other.ask()], [true, ['c1']])
  for (let count = 0; count < 10; count++) {
    pass(leaseMs - 1)
    t.same([one.renew(1, 1), other.ask()], [true, []])
  }
  t.same([one.ask(), group.position], [[], 'p1'])
})

t.test('feed group: a handler exceeds its time, and finishes after a newer value → that value is delivered again', async t => {
  const { group, feed, member, pass, pending, takeReads } = rig()
  const [slow, other] = [member('slow'), member('other')]
  feed(['a1'])
  slow.ask()
  pass(5_000)
  t.equal(slow.renew(0, 1, { handlerTimeoutMs: 5_000 }), false)
  feed(['a2'])
  t.same([other.ask(), other.ask(), group.position], [['a2'], [], 'p2'])
  t.same([slow.ask(), takeReads(), pending()], [[], ['a'], ['a']])
  feed(['a2'])
  t.same([other.ask(), other.ask(), pending()], [['a2'], [], []])
})

t.test('feed group: a late member finishes while another holds the key → the repetition waits for that one', async t => {
  const { feed, member, pass, takeReads } = rig()
  const [slow, other] = [member('slow'), member('other')]
  feed(['a1'])
  slow.ask()
  pass(leaseMs)
  feed(['a2'])
  t.same([other.ask(), slow.ask(), takeReads()], [['a2'], [], ['a']])
  feed(['a2'])
  t.same([slow.ask(), other.ask()], [[], ['a2']])
})

t.test(
  'feed group: members that cannot renew need longer than a lease for each change → all are confirmed in the end',
  async t => {
    for (const changesMs of [[15_000], [15_000, 17_000], [400, 400], [400, 0]]) {
      const { group, feed, member, pass, takeReads } = rig()
      const workers = changesMs.map((changeMs, at) => ({ changeMs, busyUntilMs: 0, ...member(`m${at}`) }))
      const handled: string[] = []
      feed(manyChanges(20))
      for (let nowMs = 0; nowMs < 3_600_000 && !(group.isConfirmed && group.kept().pending === undefined); nowMs += 100) {
        for (const worker of workers.filter(({ busyUntilMs }) => busyUntilMs <= nowMs)) {
          const given = worker.ask()
          handled.push(...given.map(text => text.split('#')[0]!))
          worker.busyUntilMs = nowMs + given.length * worker.changeMs
        }
        for (const key of takeReads()) feed([`${key}1`])
        pass(100)
      }
      t.same([group.isConfirmed, group.kept().pending, new Set(handled).size], [true, undefined, 20])
      if (changesMs[0]! < leaseMs) t.equal(handled.length, 20)
    }
  }
)

t.test(
  'feed group: a change keeps failing → pauses grow, other keys and the position go on, a new value is tried at once',
  async t => {
    const { group, feed, member, pass, pending } = rig()
    const one = member('one')
    feed(['a1', 'b1'])
    one.ask()
    t.same([one.fail(), one.fail(), one.ask()], [['a1#2', 'b1'], ['b1'], []])
    t.same([group.position, pending()], ['p1', ['a']])
    for (const [at, pauseMs] of [1_000, 2_000, 4_000].entries()) {
      pass(pauseMs - 1)
      t.same(one.ask(), [])
      pass(1)
      t.same([one.ask(), one.fail()], [[`a1#${at + 3}`], []])
    }
    feed(['a2'])
    t.same([one.ask(), one.ask(), pending(), group.kept().failingCount], [['a2'], [], [], undefined])
  }
)

t.test('feed group: a failing key is stored → the next host reads it, and goes on counting', async t => {
  const before = rig()
  const one = before.member('one')
  before.feed(['a1'])
  t.same([one.ask(), one.fail(), one.fail()], [['a1'], ['a1#2'], []])
  const { feed, member, pass, takeReads } = rig(JSON.parse(JSON.stringify(before.group.kept())))
  t.same(takeReads(), ['a'])
  feed(['a1'])
  pass(1_000)
  t.same(member('next').ask(), ['a1#3'])
})

t.test('feed group: a host of an earlier release, or no room in the record → the position waits for a failing key', async t => {
  for (const count of [1, 1_000]) {
    const { group, feed, member, pending } = rig({}, count > 1)
    const one = member('one')
    feed(manyChanges(count))
    for (let given = one.ask(); given.length > 0; ) given = one.fail()
    feed(['z1'])
    t.same([one.ask(), one.ask(), group.position, group.kept().failingCount], [['z1'], [], 'p0', count])
    t.equal(pending().length < count, count > 1)
  }
})

t.test(
  'feed group: a member dies with several changes → the newest of each key comes alone, and only the first counts an attempt',
  async t => {
    const { feed, member, pass } = rig()
    feed(['a1', 'b1', 'b2', 'c1'])
    member('dead').ask()
    pass(leaseMs)
    const next = member('next')
    t.same([next.ask(), next.ask(), next.ask()], [['a1#2'], ['b2'], ['c1']])
  }
)

t.test('feed group: a reply is lost → its changes come again first, without an attempt', async t => {
  const { group, feed, member } = rig()
  const one = member('one')
  const report = keysReport([], [])
  one.ask()
  feed(['a1'])
  group.asks(one.share({ report }))
  group.give('one', 1)
  feed(['b1'])
  t.same([one.ask({ report }), group.position, one.ask()], [['a1'], 'p0', ['b1']])
})

t.test('feed group: a key is skipped → only its failing change is dropped, even if the feed repeats it', async t => {
  const { group, feed, member, pass, pending } = rig()
  const one = member('one')
  feed(['a1', 'b1'])
  t.same([one.ask(), one.fail(1), one.fail()], [['a1', 'b1'], ['b1#2'], []])
  t.same([group.skip(keyOf('a1')), group.skip(keyOf('b1')), pending()], [false, true, []])
  feed(['b1'])
  pass(5_000)
  t.same([one.ask(), group.position], [[], 'p2'])
  feed(['b2'])
  t.same(one.ask(), ['b2'])
})

t.test('feed group: a key fails during a gap and a snapshot → both notices come, and the key is read again', async t => {
  const { feed, member, takeReads } = rig()
  const one = member('one')
  feed(['a1'])
  one.ask()
  feed(['b1'], { gap: 'why', isCurrent: true })
  t.same([one.fail(), one.fail(), takeReads()], [['a1#2'], ['(gap)'], ['a']])
  t.same([one.fail(), one.ask(), one.fail(), one.fail()], [['(gap)'], ['b1'], ['b1#2'], ['(current)']])
})

t.test(
  'feed group: a gap → no key is lent until all members that got it have handled it, and none gets it after that',
  async t => {
    const { feed, member } = rig()
    const [one, other, away] = [member('one'), member('other'), member('away')]
    for (const each of [one, other, away]) each.ask()
    feed(['a1'], { gap: 'why' })
    t.same([one.ask(), other.ask(), one.ask()], [['(gap)'], ['(gap)'], []])
    t.same([other.ask(), away.ask(), member('new').ask()], [['a1'], [], []])
  }
)

t.test('feed group: members of another host are awaited → the wait ends when each has reported or lapsed', async t => {
  const { group, feed, member, pass, takeReads } = rig({ awaited: ['busy', 'idle', 'dead'] })
  const [busy, idle] = [member('busy', 7), member('idle', 8)]
  group.limitWait(hostLeaseMs, leaseMs)
  t.same(idle.ask({ report: keysReport(['b1'], []) }), [])
  pass(leaseMs - 1)
  t.same([busy.renew(0, 1, { report: keysReport([], ['a1']) }), idle.ask(), group.isAwaiting], [true, [], true])
  pass(1)
  feed(['a2', 'b1'])
  t.same([idle.ask(), idle.ask(), busy.ask({ report: keysReport(['a1'], []) }), takeReads()], [['b1'], [], ['a2'], []])
})

t.test(
  'feed group: a member reports while its former host still has a lease → it stays awaited until it cannot return',
  async t => {
    for (const then of ['confirms a reply', 'renews later', 'leaves'] as const) {
      const { group, member, pass } = rig({ awaited: ['moved'] })
      const moved = member('moved', 7)
      const renew = (): boolean => moved.renew(0, 1, { report: keysReport([], ['a1']) })
      group.limitWait(hostLeaseMs, leaseMs)
      pass(hostLeaseMs - 1)
      t.same([renew(), group.isAwaiting], [true, true], then)
      if (then === 'confirms a reply') {
        moved.ask()
        t.ok(group.isAwaiting, 'the reply may be lost')
        moved.ask()
      }
      if (then === 'renews later') {
        pass(1)
        renew()
      }
      if (then === 'leaves') group.leaves(moved.share(), 1)
      t.notOk(group.isAwaiting, then)
    }
  }
)

t.test('feed group: a copy of a request arrives after its reply → the keys stay with the member, in the same reply', async t => {
  const { group, feed, member } = rig()
  const [busy, other] = [member('busy'), member('other')]
  const report = keysReport([], [])
  const joining = busy.share({ report })
  busy.ask({ report })
  const copy = busy.share({ report })
  feed(['a1'])
  t.same(busy.ask({ report }), ['a1'])
  t.same([group.isOutdated(joining), group.isOutdated(copy)], [true, false])
  group.asks(copy)
  t.same([other.ask(), group.hasNews('busy')], [[], true])
  const again = group.give('busy', 1)
  t.same([shown(again), again.changes[0]!.isRepeated, again.number], [['a1'], true, busy.share().seen])
  t.same([busy.ask({ report: keysReport(['a1'], []) }), group.position, group.isOutdated(copy)], [[], 'p1', true])
})

t.test('feed group: copies of a request without keys → they count as a failure only once the loan could have ended', async t => {
  const { group, feed, member, pass } = rig()
  const busy = member('busy')
  const joining = busy.share()
  busy.ask()
  const copy = busy.share()
  feed(['a1'])
  busy.ask()
  t.ok(group.isOutdated(joining))
  const replies = [0, leaseMs - 1, 1].map(ms => {
    pass(ms)
    group.asks(copy)
    return shown(group.give('busy', 1))
  })
  t.same(replies, [['a1'], ['a1'], ['a1#2']])
})

t.test('feed group: the record has no room for the name of a member → that member keeps its key, too', async t => {
  const { member } = rig({ awaited: [unnamedMembers] })
  t.ok(member('unnamed', 7).renew(0, 1, { report: keysReport([], ['a1']) }))
})

t.test('feed group: the claim is not stored yet → the wait for members has no end', async t => {
  const { group, pass } = rig({ awaited: ['dead'] })
  pass(10 * leaseMs)
  t.ok(group.isAwaiting)
})

t.test('feed group: an awaited member renews without its keys → all keys wait for it', async t => {
  const { group, member, pass } = rig({ awaited: ['busy'] })
  const busy = member('busy', 7)
  group.limitWait(hostLeaseMs, leaseMs)
  for (let count = 0; count < 3; count++) {
    pass(leaseMs - 1)
    t.same([busy.renew(0, 1), group.isAwaiting], [true, true])
  }
  busy.ask()
  t.notOk(group.isAwaiting)
})

t.test('feed group: a member reports keys that no host has kept for it → they are read again', async t => {
  const { feed, member, takeReads } = rig()
  feed(['b1'])
  member('other').ask()
  const late = member('late', 7)
  t.equal(late.renew(0, 1, { report: keysReport([], ['a1']) }), false)
  t.same([takeReads(), late.ask({ report: keysReport(['a1'], []) }), takeReads()], [[], [], ['a']])
})

t.test('feed group: a handler hangs on a key with many writes → the group goes on reading, and keeps the newest', async t => {
  const { group, feed, member } = rig()
  const [hanging, other] = [member('hanging'), member('other')]
  feed(['a1'])
  hanging.ask()
  for (let count = 0; count < 20_000; count++) feed(['a2'])
  feed(['a3', 'b1'])
  t.same([group.isFull, other.ask(), other.ask(), group.position], [false, ['b1'], [], 'p0'])
  t.same([hanging.fail(), hanging.ask(), group.position], [['a3'], [], 'p20002'])
})

t.test('feed group: a gap comes while a lent key is read again → the key does not hold the gap up', async t => {
  const { feed, member, takeReads } = rig()
  const one = member('one')
  feed(['a1'])
  one.ask()
  member('late', 7).ask({ report: keysReport(['a1'], []) })
  feed([], { gap: 'why' })
  t.same([one.fail(), one.ask(), takeReads()], [['a1#2'], ['(gap)'], ['a', 'a']])
})

t.test('feed group: a repair is lent, and a member that had the change before reports late → the repair stays', async t => {
  const { feed, pass, member } = rig()
  const [first, second] = [member('first'), member('second')]
  feed(['a1'])
  first.ask()
  feed(['a2'])
  pass(leaseMs)
  t.same(second.ask(), ['a2'])
  pass(leaseMs)
  pass(60_000)
  t.same(first.ask(), ['a2#2'], 'its late work may have undone that of the second')
  second.ask()
  t.same(first.fail(), ['a2#2'])
})

t.test('feed group: a skipped expiry is read again after its purge → it stays skipped', async t => {
  const { group, member } = rig()
  const one = member('one')
  group.take({ ...noChanges('p1'), changes: [{ ...changeOf('a1'), op: 'expire' }] })
  one.ask()
  one.fail()
  one.fail()
  t.ok(group.skip(keyOf('a1')))
  group.take({ ...noChanges('p2'), changes: [{ key: keyOf('a1'), op: 'delete', siblings: new Uint8Array(0), isRepeated: true }] })
  t.same([group.hasNews('one'), group.position], [false, 'p2'])
})

t.test('feed group: a member that has left, or a host of 0.9.0, reports late work → its key is read again', async t => {
  const { group, member, takeReads } = rig()
  group.leaves(member('ended', 7).share({ leavesAfter: 1, report: keysReport(['a1'], [], true) }), 1)
  t.same(takeReads(), ['a'])
})

t.test('feed group: large changes are not confirmed → the group stops reading at 16 MB', async t => {
  const { group } = rig()
  const siblings = Buffer.alloc(128 * 1024)
  let count = 0
  while (!group.isFull && count < 1_000)
    group.take({ ...noChanges(`p${++count}`), changes: [{ key: keyOf(`k${count}-1`), op: 'put', siblings, isRepeated: false }] })
  t.equal(count, 128)
})
