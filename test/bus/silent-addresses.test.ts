import type { Socket } from 'node:net'
import { errors } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { connectToNats, isRefusal } from '../../bus/nats/nats-connect.ts'
import { firstToSucceed } from '../../bus/nats/server-search.ts'
import { wrongPorts } from '../../bus/nats/wrong-port.ts'
import { natsServerFor, ownPorts } from './nats-fixture.ts'
import { unsteadyFront } from './unsteady-front.ts'

/** Longer than a test may take, so that waiting for it fails. */
const timeout = 600_000

/** An address that accepts connections, and then does only this. */
async function addressThat(t: Test, treat: (socket: Socket) => void = () => {}) {
  const sockets: Socket[] = []
  const treatment = (socket: Socket): void => {
    sockets.push(socket.resume())
    treat(socket)
  }
  return { sockets, url: await unsteadyFront(t, 1, Array(100).fill(treatment)) }
}

t.test('connect: silent, closed and wrong ports come first → it reaches the server, and leaves no socket open', async t => {
  const server = await natsServerFor(t)
  const others = [
    await addressThat(t),
    await addressThat(t),
    await addressThat(t, socket => socket.write('INFO {"server_id":"a-data-0","server_name":"a-data-0"}\r\n'))
  ]
  const closed = `127.0.0.1:${(await ownPorts()).client}`
  const servers = [...others.map(({ url }) => url), closed, `127.0.0.1:${server.ports.route}`, server.url]
  const connection = await connectToNats({ servers, noRandomize: true, timeout })
  t.teardown(() => connection.close())
  t.equal(connection.getServer(), `127.0.0.1:${server.ports.client}`)
  await until('the end of the other attempts', () => others.every(({ sockets }) => sockets.length === 1 && sockets[0]!.destroyed))
})

t.test('connect: one server is silent, and the other refuses the login → the refusal is reported', async t => {
  const server = await natsServerFor(t)
  const servers = [(await addressThat(t)).url, server.url]
  const { user } = server.internal
  t.equal(await connectToNats({ servers, user, pass: 'wrong', timeout }).catch(isRefusal), true)
})

t.test('connect: no server greets → a timeout if one is silent, and otherwise the refused connection', async t => {
  const closed = [`127.0.0.1:${(await ownPorts()).client}`, `127.0.0.1:${(await ownPorts()).client}`]
  await t.rejects(connectToNats({ servers: [(await addressThat(t)).url, ...closed], timeout: 300 }), errors.TimeoutError)
  await t.rejects(connectToNats({ servers: closed, timeout }), /connection refused/)
})

t.test('search: an address answers or refuses at once → no timer is left that keeps the program alive', async t => {
  const timers = (): number => process.getActiveResourcesInfo().filter(kind => kind === 'Timeout').length
  const closed = `127.0.0.1:${(await ownPorts()).client}`
  const before = timers()
  t.equal(await firstToSucceed(['near', 'far'], 10_000, async address => address), 'near')
  t.same(await wrongPorts([closed], ['client'], undefined), [])
  t.ok(timers() <= before)
})
