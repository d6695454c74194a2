import t from 'tap'
import { FeedLeads } from '../../../actors/feed/feed-leads.ts'
import { FeedSource, type OpenNote } from '../../../actors/feed/feed-source.ts'
import type { ListDescribed } from '../../../actors/feed/list-protocol.ts'
import { undonePlace } from '../../../actors/vnode/changes/list-head.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { marksOf, placeAt } from '../../../model/feed-marks.ts'
import { versionWithRange } from '../../../model/wire-version.ts'
import { ringOfHosts, withHostChanges } from '../host-views.ts'

const ring = ringOfHosts(['h1', 'h2', 'h3', 'h4'])

/** A feed whose marks are at 20. Host `hN` has the list N, and the first three own partition 0. */
function feedOn(view = ring) {
  const sources = view.hosts.map(host =>
    Object.assign(new FeedSource(threadAddressOf(host.name, 'data-0'), host, 0), { list: host.uid, silentMs: undefined })
  ) as FeedSource[]
  const marks = marksOf(sources.flatMap(({ list }) => [list, 20, 20]))
  const asked = new Map<number, (reply: ListDescribed | undefined) => void>()
  const clock = { ms: 5 }
  const ports = {
    now: () => clock.ms,
    view: () => view,
    replicaCountsOf: () => [3],
    ask: (to: string, _request: object, _ms: number, answered: () => void) =>
      asked.set(sources.find(({ thread }) => to.startsWith(thread))!.list, answered)
  }
  const byThread = new Map(sources.map(source => [source.thread, source]))
  const leads = new FeedLeads('b', ports as never, { sources: byThread, marks, mark: mark => marks.set(mark) })
  const now = (): number[] => sources.map(({ list }) => marks.leadIn(list)?.upTo ?? 0)
  const atDeliveries: number[][] = []
  /** The lists have not given out the numbers from 41 to 49. @param ends by list; undefined for no answer */
  const answer = (...ends: (number | undefined)[]): void => {
    const round = [...asked]
    asked.clear()
    for (const [id, answered] of round) {
      const [end, runs] = [ends[id - 1], [[10, 40] as const, [50, 90] as const]]
      answered(end === undefined ? undefined : { kind: 'list-described', head: { id, from: 10, runs }, end })
    }
  }
  const read = (): void => leads.cover(0, () => atDeliveries.push(now()))
  const done = (list: number, number: number): void => leads.done({ source: sources[list - 1], list, number } as OpenNote)
  const answerOnly = (id: number, end: number): void =>
    asked.get(id)!({ kind: 'list-described', head: { id, from: 10, runs: [[10, 90]] }, end })
  return { leads, clock, answerOnly, sources, now, atDeliveries, read, done, answer, asked: () => [...asked.keys()] }
}

t.test('leads: reads end during a round → they wait for the next, and each delivery follows its leads', async t => {
  const { read, answer, atDeliveries, asked } = feedOn()
  for (let count = 0; count < 3; count++) read()
  t.strictSame([asked(), atDeliveries], [[1, 2, 3], []])
  answer(30, 20, 25)
  answer(31, 21, 25)
  t.strictSame([asked(), atDeliveries.map(String)], [[], ['30,0,25,0', '31,21,25,0', '31,21,25,0']])
})

t.test('leads: an owner misses a round, or is late → rounds end with most owners, until it is prompt again', async t => {
  const { read, answer, answerOnly, atDeliveries, clock, now } = feedOn()
  const deliveriesAfter = (end: number, ...lists: number[]): number => {
    read()
    for (const list of lists) answerOnly(list, end)
    return atDeliveries.length
  }
  read()
  answer(30, undefined, 30)
  t.equal(deliveriesAfter(31, 1, 3), 2)
  clock.ms += 100
  answerOnly(2, 31)
  t.strictSame([now(), atDeliveries.length], [[31, 31, 31, 0], 2], 'the late answer raises the lead')
  t.equal(deliveriesAfter(32, 1, 3), 3)
  answerOnly(2, 32)
  t.equal(deliveriesAfter(33, 1, 3), 3)
})

t.test('leads: two of three owners are slow → a round waits for one of them', async t => {
  const { read, answer, answerOnly, atDeliveries } = feedOn()
  read()
  answer(30, undefined, undefined)
  read()
  answerOnly(1, 31)
  t.equal(atDeliveries.length, 1)
  answerOnly(3, 31)
  t.strictSame(atDeliveries.at(-1), [31, 0, 31, 0])
})

t.test('leads: the owners are silent, down or of 0.4.0 → the read is delivered at once', async t => {
  const version = versionWithRange('0.4.0', { least: 3, most: 17 })
  const { read, asked, sources, atDeliveries } = feedOn(withHostChanges(ring, { h2: { state: 'down' }, h3: { version } }))
  sources[0]!.silentMs = 0
  read()
  t.strictSame([asked(), atDeliveries.length], [[], 1])
})

t.test('leads: notes are done beyond the mark → the highest is the lead, until the mark reaches it', async t => {
  const { leads, done, now } = feedOn()
  done(1, 23)
  done(1, 22)
  done(2, 20)
  leads.moved(placeAt(1, 22))
  t.strictSame(now(), [23, 0, 0, 0])
  leads.moved(placeAt(1, 23))
  t.strictSame(now(), [0, 0, 0, 0])
})

t.test('leads: a list has lost the lead → neither its new end nor its new notes replace it', async t => {
  const { read, answer, done, now, sources } = feedOn()
  done(1, 45)
  read()
  answer(60, 60, 60)
  sources[0]!.hole = { lack: { isAll: true, partitions: [], has: undonePlace, upTo: 60 }, seenMs: 0, isNewList: false }
  done(1, 61)
  t.strictSame(now(), [45, 60, 60, 0])
})

t.test('leads: the feed ends during a round → no lead, and no delivery', async t => {
  const { leads, read, answer, now, atDeliveries } = feedOn()
  read()
  leads.end()
  answer(30, 30, 30)
  t.strictSame([now(), atDeliveries], [[0, 0, 0, 0], []])
})
