// test: slow, seconds 180
import { setTimeout as wait } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { ClusterConnection } from '../../../api/client/connection/cluster-connection.ts'
import type { WatchGap } from '../../../api/client/watches/watch.ts'
import type { NatsServer } from '../../../bus/server/nats-server.ts'
import { natsServerFor, ownPorts } from '../../bus/nats-fixture.ts'
import { fits } from '../../patterns.ts'
import { natsRig, type NatsRig } from '../nats/nats-rig.ts'

interface WatchRig {
  readonly rig: NatsRig
  /** The nats-server that the client is connected to. Events come from host `a` at another one. */
  readonly own: NatsServer
  readonly connection: ClusterConnection
  /** Keys of the events that the client has received. */
  readonly keys: string[]
  readonly gaps: WatchGap[]
  /** Writes `count` new keys. */
  write(count: number): Promise<string[]>
  /** Writes `count` new keys again and again. Counts pauses of 10 ms, because a stall of the machine gives the client no time. */
  writeOn(count: number, pauses: number): Promise<string[]>
  /** Writes until an event arrives. */
  untilEvents(): Promise<unknown>
}

async function watchRig(t: Test, others: 'all' | 'none' = 'all'): Promise<WatchRig> {
  const rig = await natsRig(t, { ports: await ownPorts() })
  const routes = [`127.0.0.1:${rig.server.ports.route}`]
  const own = await natsServerFor(t, { name: 'b', ports: await ownPorts(), routes })
  const connection = await ClusterConnection.connect({
    servers: [own.url],
    cluster: 'carillon',
    user: undefined,
    password: undefined,
    tls: undefined,
    others: () => (others === 'all' ? [rig.server.url] : [])
  })
  t.teardown(() => connection.close())
  const keys: string[] = []
  const gaps: WatchGap[] = []
  const ready = new Promise<void>(resolve => {
    const events = connection.watch('pens', 10_000, { onReady: resolve, onGap: gap => gaps.push(gap) })
    void (async () => {
      for await (const { key } of events) keys.push(String(key))
    })()
  })
  await ready
  let written = 0
  const write = async (count: number): Promise<string[]> => {
    const names = Array.from({ length: count }, () => `k${written++}`)
    for (const name of names) await rig.client.request(`carillon.kv.put.pens.${name}`, { payload: 'x' })
    return names
  }
  const writeOn = async (count: number, pauses: number): Promise<string[]> => {
    const names: string[] = []
    for (let turn = 0; turn <= pauses; turn++, await wait(10)) names.push(...(await write(count)))
    return names
  }
  // A host holds each event back for some milliseconds, so that of the newest key may never have arrived when it is looked for.
  const untilEvents = (): Promise<unknown> => {
    const fresh: string[] = []
    return until('events arrive', async () => {
      fresh.push(...(await write(1)))
      return fresh.some(key => keys.includes(key))
    })
  }
  await untilEvents()
  return { rig, own, connection, keys, gaps, write, writeOn, untilEvents }
}

/** Whether one of the gaps covers this time. */
function isCovered(gaps: readonly WatchGap[], fromMs: number, toMs: number): boolean {
  return gaps.some(({ from, to }) => from.getTime() <= fromMs && to.getTime() >= toMs)
}

t.test('watch: the only nats-server restarts → a gap that covers its absence, and events continue', async t => {
  const { own, gaps, write, untilEvents } = await watchRig(t, 'none')
  await own.stop()
  const endedMs = Date.now()
  await write(3)
  const backMs = Date.now()
  await own.restart()
  await until('a gap is reported', () => gaps.length > 0)
  fits(t, gaps, [{ bucket: 'pens', why: 'connection-lost', hosts: [] }])
  t.ok(isCovered(gaps, endedMs, backMs), JSON.stringify(gaps))
  await untilEvents()
  t.equal(gaps.length, 1)
})

t.test(
  'watch: the nats-server freezes, but the connection stays open → the client moves to another one, and reports a gap',
  async t => {
    const { own, gaps, write, untilEvents, connection } = await watchRig(t)
    const { pid } = own
    const stoppedMs = Date.now()
    process.kill(pid!, 'SIGSTOP')
    t.teardown(() => process.kill(pid!, 'SIGCONT'))
    await write(3)
    await until('a gap is reported', () => gaps.length > 0)
    fits(t, gaps, [{ bucket: 'pens', why: 'server-silent' }])
    t.ok(isCovered(gaps, stoppedMs, stoppedMs + 1), JSON.stringify(gaps))
    await untilEvents()
    fits(t, await connection.ring(5_000), { cluster: 'carillon' }, 'requests go to the new server, too')
  }
)

t.test(
  'watch: the nats-server announces its end during writes → the client moves in time: each event once, and no gap',
  async t => {
    const { own, gaps, keys, write, writeOn } = await watchRig(t)
    own.announceEnd()
    // This gives the client time to move.
    const before = [...(await write(50)), ...(await writeOn(5, 150))]
    await own.stop()
    const after = await write(50)
    await until('all events have arrived', () => after.every(key => keys.includes(key)))
    const received = new Set(keys)
    t.same(
      [...before, ...after].filter(key => !received.has(key)),
      []
    )
    t.equal(received.size, keys.length, 'no event arrives twice')
    t.same(gaps, [])
  }
)

t.test('watch: begun while the client changes its nats-server, or has none → it receives events', async t => {
  const { own, connection, write } = await watchRig(t)
  const watches: Set<string>[] = []
  const begin = (): void => {
    const keys = new Set<string>()
    watches.push(keys)
    const events = connection.watch('pens', 10_000, {})
    void (async () => {
      for await (const { key } of events) keys.add(String(key))
    })()
  }
  const beginWatches = async (): Promise<void> => {
    const sinceMs = Date.now()
    await until('the client had time to move', async () => {
      begin()
      await write(1)
      return Date.now() - sinceMs > 1_000
    })
  }
  own.announceEnd()
  await beginWatches()
  await own.stop()
  await beginWatches()
  const fresh: string[] = []
  await until('every watch has an event', async () => {
    fresh.push(...(await write(1)))
    return fresh.some(key => watches.every(keys => keys.has(key)))
  })
})

t.test('watch: another host’s nats-server restarts → a gap that names the host', async t => {
  const { rig, gaps, writeOn } = await watchRig(t)
  // This gives the client time to learn the host’s name.
  await writeOn(1, 150)
  await rig.server.restart()
  await until('a gap is reported', () => gaps.length > 0)
  fits(t, gaps, [{ bucket: 'pens', hosts: ['a'] }])
})

t.test('watch: another host stops answering → one gap that names it', async t => {
  const { rig, gaps, writeOn } = await watchRig(t)
  const { pid } = rig.server
  // This gives the client time to learn the host’s name.
  await writeOn(1, 150)
  process.kill(pid!, 'SIGSTOP')
  try {
    await until('a gap is reported', () => gaps.length > 0)
  } finally {
    process.kill(pid!, 'SIGCONT')
  }
  fits(t, gaps, [{ bucket: 'pens', why: 'host-silent', hosts: ['a'] }])
})

t.test('watch: a reader that lags too far behind → overloaded', async t => {
  const { connection, keys, write } = await watchRig(t)
  let ready = (): void => {}
  const received = new Promise<void>(resolve => {
    ready = resolve
  })
  const events = connection.watch('pens', 3, { onReady: ready })
  await received
  const [last = ''] = (await write(5)).slice(-1)
  await until('all events have arrived', () => keys.includes(last))
  t.equal(await endOf(events), 'overloaded')
})

/** How a watch ends: the code of its error, or `ended`. */
async function endOf(events: AsyncIterable<unknown>): Promise<string> {
  try {
    for await (const event of events) if (event === undefined) return 'never'
    return 'ended'
  } catch (error) {
    return (error as { code?: string }).code ?? String(error)
  }
}
