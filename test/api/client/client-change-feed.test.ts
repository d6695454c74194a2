import t from 'tap'
import type { ChangesPulled } from '../../../actors/feed/feed-protocol.ts'
import { ChangeFeed, type ChangesOptions } from '../../../api/client/feeds/change-feed.ts'
import { badRequest, errorOf } from '../../../api/requests/errors.ts'
import type { FeedCore } from '../../../api/client/feeds/feed-reader.ts'
import { anyValue } from '../../../api/client/values/value-codec.ts'
import { fault, type FaultCode } from '../../../model/fault.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import { rejectsWith } from '../../patterns.ts'
import { view } from './client-store-rig.ts'

const begun: ChangesPulled = {
  kind: 'changes-pulled',
  gap: undefined,
  changes: [],
  isCurrent: false,
  position: 'p1',
  positionWithin: 'p1'
}

/** A feed whose host gives these replies, and then none. */
function feedWith(replies: (() => Promise<ChangesPulled>)[] = [], options: ChangesOptions = {}): ChangeFeed<unknown> {
  const core = { view, clock: systemClock, isClosed: false, ask: () => replies.shift()?.() ?? new Promise(() => {}) }
  return new ChangeFeed(
    { feeds: core as unknown as FeedCore, groupMembers: new Set(), nowMs: systemClock.now, random: Math.random },
    'b',
    options,
    anyValue
  )
}

t.test('ready(): a loop already waits, and no change comes → resolves once the feed has begun', async t => {
  const feed = feedWith([async () => begun])
  const next = feed.next()
  await feed.ready()
  t.equal(feed.position, 'p1')
  await feed.return()
  t.same(await next, { value: undefined, done: true })
})

t.test('ready(): the feed is refused while a loop waits → both fail', async t => {
  const feed = feedWith([() => Promise.reject(badRequest('the position is not valid'))])
  await Promise.all([rejectsWith(t, feed.next(), { code: 'bad_request' }), rejectsWith(t, feed.ready(), { code: 'bad_request' })])
})

t.test('ready(): the feed is closed while its host is silent → resolves', async t => {
  const feed = feedWith()
  const ready = feed.ready()
  await feed.return()
  await t.resolves(ready)
})

t.test('ready(): groups are paused or hosts are down → it waits; a limit or a missing permission → it fails', async t => {
  const failing =
    (code: FaultCode, figures = {}) =>
    () =>
      Promise.reject(errorOf(fault(code, 'as scripted', figures)))
  const after = (failure: () => Promise<never>) => feedWith([...Array(5).fill(failure), async () => begun]).ready()
  await Promise.all([
    ...(['unavailable', 'quorum_unavailable', 'timeout', 'overloaded'] as const).map(code =>
      t.resolves(after(failing(code)), code)
    ),
    rejectsWith(t, after(failing('overloaded', { limit: 10 })), { code: 'overloaded' }),
    rejectsWith(t, after(failing('forbidden')), { code: 'forbidden' })
  ])
})

t.test('gaps: a feed has two → onGap gets both, and without it the process gets one warning', async t => {
  const warnings = t.capture(process, 'emitWarning')
  const follow = async (options: ChangesOptions): Promise<void> => {
    const replies = ['first', 'second'].map(gap => async () => ({ ...begun, gap }))
    await rejectsWith(t, feedWith([...replies, () => Promise.reject(badRequest('the end'))], options).next(), {
      code: 'bad_request'
    })
  }
  const gaps: string[] = []
  await follow({ onGap: ({ why }) => gaps.push(why) })
  t.same([gaps, warnings()], [['first', 'second'], []])
  await follow({})
  t.same(
    warnings().map(({ args }) => [args[0], (args[1] as { code: string }).code]),
    [['a feed of the bucket b has a gap, and may have missed deletes: first', 'CARILLON_FEED_GAP']]
  )
})
