import { deepStrictEqual } from 'node:assert/strict'
import type { Socket } from 'node:net'
import { headers, MsgHdrsImpl } from 'nats'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { connectToNats } from '../../bus/nats/nats-connect.ts'
import { WireMessage } from '../../bus/nats/nats-wire.ts'
import { reconnectPauseMs } from '../../bus/nats/reconnect-pause.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { natsServerFor, ownPorts } from './nats-fixture.ts'
import { type Treatment, unsteadyFront } from './unsteady-front.ts'

/** Longer than a test may take, so that waiting for it fails. */
const timeout = 600_000
const noAsyncTraces = true

const endsAtOnce: Treatment = client => client.destroy()
const endsAfterGreeting: Treatment = (client, forward) => forward().once('data', () => setImmediate(() => client.destroy()))
/** The credentials have arrived, but are not answered. */
const endsAfterLogin: Treatment = client => {
  client.write('INFO {"server_id":"a","version":"2.9.10","proto":1,"headers":true,"max_payload":1048576}\r\n')
  client.once('data', () => client.end())
}
const endings = { endsAtOnce, endsAfterGreeting, endsAfterLogin }

t.test('connect: a server ends three connections that have just begun → the fourth attempt succeeds', async t => {
  const server = await natsServerFor(t)
  const { user, password: pass } = server.internal
  const connects = async (name: string, ending: Treatment, reconnect: boolean): Promise<void> => {
    const servers = await unsteadyFront(t, server.ports.client, [ending, ending, ending])
    const connection = await connectToNats({ servers, user, pass, timeout, reconnect, noAsyncTraces })
    t.teardown(() => connection.close())
    await connection.flush()
    t.equal(connection.info?.server_name, 'a', `${name}, reconnect: ${reconnect}`)
  }
  const all = Object.entries(endings).flatMap(([name, ending]) => [true, false].map(each => connects(name, ending, each)))
  await Promise.all(all)
})

t.test('connect: the server always ends the connection → an error', async t => {
  const ending = Array.from({ length: 100 }, () => endsAfterLogin)
  const servers = await unsteadyFront(t, 1, ending)
  await t.rejects(connectToNats({ servers, timeout, noAsyncTraces }))
})

t.test('connect: the first of several servers always ends the connection → it reaches the next', async t => {
  const server = await natsServerFor(t)
  const { user, password: pass } = server.internal
  const ending = Array.from({ length: 100 }, () => endsAfterLogin)
  const servers = [await unsteadyFront(t, 1, ending), `127.0.0.1:${server.ports.client}`]
  const connection = await connectToNats({ servers, noRandomize: true, user, pass, timeout, noAsyncTraces })
  t.teardown(() => connection.close())
  t.equal(connection.getServer(), servers[1])
})

t.test('connect: that waits for a server → it goes on, however often connections end', async t => {
  const server = await natsServerFor(t)
  const { user, password: pass } = server.internal
  const ending = Array.from({ length: 6 }, () => endsAfterLogin)
  const servers = await unsteadyFront(t, server.ports.client, ending)
  const connection = await connectToNats({ servers, user, pass, timeout, waitOnFirstConnect: true, noAsyncTraces })
  t.teardown(() => connection.close())
  await connection.flush()
  await t.rejects(connectToNats({ servers, port: 1, waitOnFirstConnect: true }), /mutually exclusive/, 'waiting would not help')
})

t.test('connect: the connection is lost later → it reconnects only if that is wanted', async t => {
  const server = await natsServerFor(t)
  const { user, password: pass } = server.internal
  for (const reconnect of [true, false]) {
    let lose = (): void => {}
    const servers = await unsteadyFront(t, server.ports.client, [
      (client, forward) => {
        forward()
        lose = () => client.destroy()
      }
    ])
    const connection = await connectToNats({ servers, user, pass, timeout, reconnect, reconnectTimeWait: 10, noAsyncTraces })
    t.teardown(() => connection.close())
    const first = connection.info?.client_id
    lose()
    if (reconnect) await until('another connection', () => (connection.info?.client_id ?? first) !== first)
    else await connection.closed()
    t.equal(connection.isClosed(), !reconnect)
  }
})

t.test('connect: the first of two servers is down, and later the only one → it reconnects there', async t => {
  const [first, second] = [
    await natsServerFor(t, { ports: await ownPorts() }),
    await natsServerFor(t, { name: 'b', ports: await ownPorts() })
  ]
  await first.stop()
  const again = { maxReconnectAttempts: -1, reconnectTimeWait: 10 }
  const connection = await connectToNats({ servers: [first.url, second.url], noRandomize: true, ...again, noAsyncTraces })
  t.teardown(() => connection.close())
  t.equal(connection.info?.server_name, 'b')
  await first.restart()
  await second.stop()
  await until('a connection to the first', () => connection.info?.server_name === 'a')
})

t.test('connect: closed while a reconnect waits for its greeting → that socket is closed too', async t => {
  const server = await natsServerFor(t)
  let waiting: Socket | undefined
  const servers = await unsteadyFront(t, server.ports.client, [
    (_, forward) => void forward(),
    client => void (waiting = client.resume())
  ])
  const connection = await connectToNats({ servers, timeout, reconnectTimeWait: 10, noAsyncTraces })
  await connection.reconnect()
  await until('the next attempt', () => waiting !== undefined)
  await connection.close()
  await until('its end', () => waiting!.destroyed)
})

t.test('reconnect pauses: a minute without a server → quick at first, then few, and different for each client', async t => {
  const attempts = (): number[] => {
    const times = []
    for (let ms = 0; ms < 60_000; ms += reconnectPauseMs(ms)) times.push(ms)
    return times
  }
  t.ok(attempts().filter(ms => ms < 500).length >= 5)
  const late = attempts().filter(ms => ms >= 30_000).length
  t.ok(late >= 15 && late <= 30, `${late} in the last 30 s`)
  t.notSame(attempts(), attempts())
})

t.test('wire: messages keep arriving, but no pong → the connection stays until they stop', async t => {
  let pings = 0
  const servers = await unsteadyFront(t, 1, [
    client => {
      client.setNoDelay().write('INFO {"server_id":"a","version":"2.9.10","proto":1,"headers":true,"max_payload":1048576}\r\n')
      client.once('data', () => {
        client.write('PONG\r\n')
        client.on('data', () => void (++pings <= 40 && client.write('MSG a 1 0\r\n\r\n')))
      })
    }
  ])
  const connection = await connectToNats({ servers, reconnect: false, pingInterval: 5, maxPingOut: 20, timeout, noAsyncTraces })
  await connection.closed()
  t.ok(pings > 40, `${pings} pings`)
})

t.test('wire: messages of any size, before and after a reconnect → read as bytes, whole and in order', async t => {
  const server = await natsServerFor(t)
  const { user, password: pass } = server.internal
  const connection = await connectToNats({ servers: server.url, user, pass, reconnectTimeWait: 10, noAsyncTraces })
  t.teardown(() => connection.close())
  let heard: unknown[] = []
  connection.subscribe('carillon.echo.*', {
    callback(_, message) {
      heard.push([message instanceof WireMessage, message.subject, message.reply, message.headers?.get('Note'), message.string()])
    }
  })
  const head = headers()
  head.set('Note', 'größer')
  const texts = ['', 'ä\r\n', 'x'.repeat(300_000), 'last']
  for (const when of ['at first', 'after a reconnect']) {
    await connection.flush()
    await new Promise(resolve => setImmediate(resolve))
    heard = []
    for (const text of texts) {
      connection.publish('carillon.echo.ö', text)
      connection.publish('carillon.echo.b', text, { reply: 'back', headers: head })
    }
    await connection.flush()
    const sent = texts.flatMap(text => [
      [true, 'carillon.echo.ö', '', undefined, text],
      [true, 'carillon.echo.b', 'back', 'größer', text]
    ])
    t.same(heard, sent, when)
    const first = connection.info?.client_id
    await connection.reconnect()
    await until('another connection', () => (connection.info?.client_id ?? first) !== first)
  }
  const full = Buffer.alloc(connection.info!.max_payload)
  t.throws(() => connection.publish('carillon.echo.b', full, { headers: head }), /max_payload/)
})

t.test('wire: the login ends within a message, and nonsense follows → the message arrives, then the connection ends', async t => {
  let peer: Socket | undefined
  const servers = await unsteadyFront(t, 1, [
    client => {
      peer = client
      client.write('INFO {"server_id":"a","version":"2.9.10","proto":1,"headers":true,"max_payload":1048576}\r\n')
      client.once('data', () => client.write('PONG\r\nMSG a 1 5\r\nfi'))
    }
  ])
  const connection = await connectToNats({ servers, reconnect: false, noAsyncTraces })
  const heard: string[] = []
  connection.subscribe('a', { callback: (_, message) => void heard.push(message.string()) })
  await new Promise(resolve => setImmediate(resolve))
  peer!.write('rst\r\n')
  await until('the first message', () => heard.length > 0)
  await new Promise(resolve => setImmediate(resolve))
  peer!.write('MSG a 1 6\r\nsecond\r\nNONSENSE\r\nMSG a 1 5\r\nthird\r\n')
  fits(t, await connection.closed(), { message: 'Unknown Protocol Operation' })
  t.same(heard, ['first', 'second'])
})

t.test('wire: any block of headers → the same names, values or error as with the library', async t => {
  const name = fc.constantFrom('A', 'a', 'Carillon-R', 'Content-Type', '', 'b c')
  const value = fc.constantFrom('', '2', ' a: b ', '  x', '\tx', ' ö')
  const lines = fc.array(fc.tuple(name, value), { maxLength: 4 })
  const outcomeOf = (parse: () => unknown): unknown => {
    try {
      return parse()
    } catch (error) {
      return String(error)
    }
  }
  fc.assert(
    fc.property(fc.constantFrom('', '', ' 503'), lines, (status, pairs) => {
      const block = Buffer.from(`NATS/1.0${status}\r\n${pairs.map(pair => `${pair.join(':')}\r\n`).join('')}\r\n`)
      deepStrictEqual(
        outcomeOf(() => new WireMessage(1, 'a', '', block, block, { publish() {} }).headers),
        outcomeOf(() => MsgHdrsImpl.decode(block))
      )
    }),
    { numRuns: 1_000 }
  )
  t.pass()
})
