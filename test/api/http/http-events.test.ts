import t from 'tap'
import { get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { EventFeed, eventsKeptMax, idsBegin } from '../../../ops/cluster/events.ts'
import { ringOfHosts, withHostChanges } from '../../actors/host-views.ts'
import { fits } from '../../patterns.ts'
import { httpRig } from './http-rig.ts'

t.test('events: the ring changes → server-sent events; with Last-Event-ID → only later ones', async t => {
  const { app, feed } = await httpRig(t)
  await app.listen({ port: 0, host: '127.0.0.1' })
  const { port } = app.server.address() as AddressInfo
  feed.viewChanged(ringOfHosts(['a', 'b']))
  const first = await frames(port, 3, '0')
  fits(t, first, [
    { id: 1, event: 'host', data: { type: 'host', host: 'a', state: 'up', before: null } },
    { id: 2, event: 'host', data: { host: 'b' } },
    { id: 3, event: 'ring', data: { epoch: '0000abcd', hosts: 2 } }
  ])
  const later = frames(port, 1, '3')
  feed.viewChanged(withHostChanges(ringOfHosts(['a', 'b']), { b: { state: 'down' } }))
  fits(t, await later, [{ id: 4, event: 'host', data: { host: 'b', state: 'down', before: 'up' } }])
})

t.test('events: Last-Event-ID is unknown or too old → a gap, then all events that are kept', async t => {
  const begin = idsBegin(() => 0.5)
  const feed = new EventFeed(Date.now, begin)
  const { app } = await httpRig(t, {}, feed)
  await app.listen({ port: 0, host: '127.0.0.1' })
  const { port } = app.server.address() as AddressInfo
  feed.viewChanged(ringOfHosts(['a', 'b']))
  const all = [begin + 1, begin + 2, begin + 3]
  t.ok(Number.isSafeInteger(idsBegin(() => 1 - Number.EPSILON) + 1_000_000))
  for (const lastSeen of ['3', String(begin + 4), String(idsBegin(() => 0.6) + 1), 'x', '-1', '9'.repeat(30)]) {
    const [gap, ...events] = await frames(port, 4, lastSeen)
    fits(t, gap, { event: 'gap', data: { type: 'gap', from: null, to: /^20.*Z$/, why: 'unknown-id' } }, lastSeen)
    t.same(
      events.map(({ id }) => id),
      all
    )
  }
  for (const lastSeen of ['0', String(begin)])
    t.same(
      (await frames(port, 3, lastSeen)).map(({ id }) => id),
      all
    )
  const [view, later] = [ringOfHosts(['a', 'b']), ringOfHosts(['a', 'b', 'c'])]
  for (let turn = 0; turn <= eventsKeptMax; turn++) feed.viewChanged(turn % 2 === 0 ? later : view)
  const [gap, oldest] = await frames(port, 2, String(begin + 3))
  fits(t, gap, { event: 'gap', data: { why: 'too-old' } })
  fits(t, await frames(port, 1, String(oldest!.id - 1)), [{ id: oldest!.id }], 'no gap right before the oldest event')
})

t.test('events: the host’s process was stopped for a minute → an event named gap, with its start and end', async t => {
  let wallMs = Date.UTC(2026, 0, 1)
  const feed = new EventFeed(() => wallMs)
  feed.beat(1_000)
  feed.beat(2_100)
  t.same(feed.since(undefined).events, [])
  wallMs += 60_000
  feed.beat(62_100)
  const gap = { type: 'gap', from: '2026-01-01T00:00:00.000Z', to: '2026-01-01T00:01:00.000Z', why: 'host-stopped' }
  fits(t, feed.since(undefined).events, [{ id: 1, event: gap }])
})

interface Frame {
  readonly id: number
  readonly event: string
  readonly data: unknown
}

/** Reads the first frames of the stream. */
function frames(port: number, count: number, lastSeen: string): Promise<Frame[]> {
  return new Promise((resolve, reject) => {
    const request = get({ port, host: '127.0.0.1', path: '/api/v1/events', headers: { 'last-event-id': lastSeen } }, response => {
      let text = ''
      response.setEncoding('utf8')
      response.on('data', chunk => {
        text += chunk
        const found = [...text.matchAll(/(?:id: (\d+)\n)?event: (\S+)\ndata: (.*)\n\n/g)].map(
          ([, id, event = '', data = '']) => ({
            id: Number(id),
            event,
            data: JSON.parse(data)
          })
        )
        if (found.length < count) return
        request.destroy()
        resolve(found.slice(0, count))
      })
    })
    request.on('error', reject)
  })
}
