import t from 'tap'
import { judgeHoles } from '../../../actors/feed/feed-holes.ts'
import { FeedSource } from '../../../actors/feed/feed-source.ts'
import { undonePlace } from '../../../actors/vnode/changes/list-head.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { hostViewOf, ringViewOf } from '../host-views.ts'

const hosts = [hostViewOf('a', 1), hostViewOf('b', 2), hostViewOf('c', 3)]
const hole = { lack: { isAll: true, partitions: [], has: 0, upTo: 1 }, seenMs: 100, isNewList: false }

/** What a feed does whose sources are like this. The first `n` are owners. */
function verdictOn(
  changes: readonly Partial<FeedSource>[],
  { ringMs = 0, nowMs = 200, comparedMs = Number.POSITIVE_INFINITY, n = changes.length, isLone = false } = {}
): string {
  const view = ringViewOf(hosts.slice(0, changes.length), [[...changes.keys()]])
  const terms = {
    view,
    ringMs,
    n,
    nowMs,
    lone: { has: (list: number) => isLone && list === 0 },
    comparisons: { comparedMs: () => comparedMs }
  }
  const sources = view.hosts.map((host, at) => {
    const source = new FeedSource(threadAddressOf(host.name, 'data-0'), host, 0)
    return Object.assign(source, { silentMs: undefined, lastAskedMs: 90 }, changes[at])
  })
  const { isGap, filled } = judgeHoles(new Map(sources.map(each => [each.thread, each])), terms)
  return isGap ? 'gap' : filled.length > 0 ? 'filled' : 'waits'
}

t.test('holes: one owner has one → it is filled once the other was read to its end after an exchange', async t => {
  const verdicts = [Number.POSITIVE_INFINITY, 151, 150].map(comparedMs =>
    verdictOn([{ hole }, { clearedMs: 150 }], { comparedMs })
  )
  t.same(verdicts, ['waits', 'waits', 'filled'])
})

t.test('holes: no exchange → only that of a new list is filled, and only by two owners that were not away', async t => {
  const [fresh, read] = [{ hole: { ...hole, isNewList: true } }, { clearedMs: 100 }]
  t.equal(verdictOn([fresh, read, read]), 'filled')
  const back = { ...read, host: { ...hosts[2]!, isBack: true } }
  for (const sources of [
    [{ hole }, read, read],
    [fresh, read],
    [fresh, fresh, read],
    [fresh, read, { clearedMs: 99 }],
    [fresh, read, back]
  ])
    t.equal(verdictOn(sources), 'waits')
})

t.test('holes: a host that is no owner has one → it needs no exchange, but waits for the holes of the owners', async t => {
  t.same(
    [{}, { hole }].map(owner => verdictOn([owner, { clearedMs: 100 }, { hole }], { n: 2 })),
    ['filled', 'waits']
  )
})

t.test('holes: all owners have one → a gap, unless they said so before they were owners', async t => {
  t.same([verdictOn([{ hole }, { hole }]), verdictOn([{ hole }, { hole }], { ringMs: 95 })], ['gap', 'waits'])
})

t.test('holes: the other owner is silent → the feed waits for 30 s, and then reports a gap', async t => {
  t.same(
    [29_999, 30_000].map(nowMs => verdictOn([{ hole }, { silentMs: 0 }], { nowMs })),
    ['waits', 'gap']
  )
})

t.test('holes: one of three owners has lost a lone change → a gap once the other lists have ended without it', async t => {
  const undone = { hole: { ...hole, lack: { ...hole.lack, has: undonePlace } } }
  const read = { clearedMs: 150, lastAskedMs: 150 }
  const terms = { isLone: true, comparedMs: 150 }
  t.equal(verdictOn([undone, read, read], terms), 'gap')
  t.equal(verdictOn([undone, read, { ...read, clearedMs: 99 }], terms), 'waits')
  t.equal(verdictOn([undone, read, read], { ...terms, isLone: false }), 'filled')
  t.equal(verdictOn([{ hole }, read, read], terms), 'filled')
})

t.test('holes: the list of a lone change was divided since → a gap only if that former list has lost its mark', async t => {
  const divided = (id: number) => ({ list: 7, hole: { ...hole, lack: { ...hole.lack, has: undonePlace, lostFormers: [id] } } })
  const read = { clearedMs: 150, lastAskedMs: 150 }
  t.same(
    [0, 1].map(id => verdictOn([divided(id), read, read], { isLone: true, comparedMs: 150 })),
    ['gap', 'filled']
  )
})
