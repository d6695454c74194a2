import t from 'tap'
import type { ListNotes } from '../../../actors/feed/list-protocol.ts'
import { versionWithRange, wireOfOwnMarks } from '../../../model/wire-version.ts'
import { FeedSource } from '../../../actors/feed/feed-source.ts'
import { gossipAgentOf } from '../../../actors/membership/gossip-protocol.ts'
import { type Message, threadAddressOf } from '../../../bus/bus.ts'
import { leadIdOf, marksOf } from '../../../model/feed-marks.ts'
import type { Key } from '../../../model/key.ts'
import { hostViewOf } from '../../actors/host-views.ts'
import { FollowedCluster, startAsking } from './feed-rig.ts'

t.test(
  'marks: a host leaves beside a running feed → one mark a request, except for moved notes, and no change repeats',
  async t => {
    const rig = new FollowedCluster(1, 4)
    const counts = new Set<number>()
    let refusals = 0
    rig.cluster.simulation.watch(({ message }) => {
      if (message.kind === 'list-notes') counts.add((message as ListNotes).marks!.length / 3)
      else if (message.kind === 'marks-needed') refusals++
    })
    const deliver = (value: string): unknown => {
      counts.clear()
      for (let at = 0; at < 20; at++) rig.set(`k${at}`, value)
      return [rig.follow().length, [...counts]]
    }
    t.same([deliver('1'), refusals], [[20, [1]], 0])
    startAsking(rig.cluster, gossipAgentOf('h4'), { kind: 'leave', order: 'begin' } as Message)
    t.same(Array.from({ length: 16 }, () => rig.follow()).flat(), [])
    t.ok(refusals > 0)
    t.same([deliver('2'), rig.ledger.gaps], [[20, [1]], 0])
  }
)

t.test('marks: the list is on a host of 0.4.0 → it gets all of them', async t => {
  const asking = { prefix: 'b\0' as Key, marks: marksOf([5, 9, 9, 6, 0, 0]), nowMs: 0, sinceMs: 0, waitMs: 0 }
  const marksFor = (most: number): unknown => {
    const host = { ...hostViewOf('a', 1), version: versionWithRange('0', { least: 3, most }) }
    const source = Object.assign(new FeedSource(threadAddressOf('a', 'data-0'), host, 0), { list: 6, silentMs: undefined })
    return (source.request(asking) as ListNotes).marks
  }
  t.same(
    [marksFor(17), marksFor(wireOfOwnMarks)],
    [
      [5, 9, 9, 6, 0, 0],
      [6, 0, 0]
    ]
  )
})

t.test('marks: the consumer has leads → a list also gets its own, so that a running feed learns of its loss', async t => {
  const marks = marksOf([leadIdOf(5), 0, 9, leadIdOf(6), 0, 8])
  const host = hostViewOf('a', 1, { version: versionWithRange('0') })
  const source = Object.assign(new FeedSource(threadAddressOf('a', 'data-0'), host, 0), { list: 6, silentMs: undefined })
  const request = source.request({ prefix: 'b\0' as Key, marks, nowMs: 0, sinceMs: 0, waitMs: 0 }) as ListNotes
  t.strictSame(request.marks, [6, 0, 0, leadIdOf(6), 0, 8])
})
