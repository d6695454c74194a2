import t from 'tap'
import { judgeHoles } from '../../../actors/feed/feed-holes.ts'
import { FeedSource } from '../../../actors/feed/feed-source.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { hostViewOf, ringViewOf } from '../host-views.ts'

const view = ringViewOf([hostViewOf('a', 1), hostViewOf('b', 2)], [[0, 1]])
const hole = { lack: { isAll: true, partitions: [], has: 0, upTo: 1 }, seenMs: 100 }

/** What a feed does whose two sources are like this. */
function verdictOn(changes: readonly Partial<FeedSource>[], ringMs = 0, nowMs = 200): string {
  const sources = view.hosts.map((host, at) => {
    const source = new FeedSource(threadAddressOf(host.name, 'data-0'), host, 0)
    return Object.assign(source, { silentMs: undefined, lastAskedMs: 90 }, changes[at])
  })
  const { isGap, filled } = judgeHoles(new Map(sources.map(each => [each.thread, each])), { view, ringMs, n: 2, nowMs })
  return isGap ? 'gap' : filled.length > 0 ? 'filled' : 'waits'
}

t.test('holes: one owner has one → it is filled once the other was read to its end after that', async t => {
  t.same([verdictOn([{ hole }, { clearedMs: 99 }]), verdictOn([{ hole }, { clearedMs: 100 }])], ['waits', 'filled'])
})

t.test('holes: all owners have one → a gap, unless they said so before they were owners', async t => {
  t.same([verdictOn([{ hole }, { hole }]), verdictOn([{ hole }, { hole }], 95)], ['gap', 'waits'])
})

t.test('holes: the other owner is silent → the feed waits for 30 s, and then reports a gap', async t => {
  t.same(
    [29_999, 30_000].map(nowMs => verdictOn([{ hole }, { silentMs: 0 }], 0, nowMs)),
    ['waits', 'gap']
  )
})
