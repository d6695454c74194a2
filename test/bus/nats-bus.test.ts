// test: own process
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect, type NatsConnection } from 'nats'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { addressOf, type Bus, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { NatsBus, type NatsBusStatus } from '../../bus/nats/nats-bus.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { greetingOf } from '../../bus/nats/server-search.ts'
import { clientThread, inboxSubject, subjectScheme } from '../../bus/subjects/subject.ts'
import { limits } from '../../model/limits.ts'
import { busContract } from '../contract/bus-contract.ts'
import {
  bodyOf,
  type BusHarness,
  contractCodec,
  envelopeTo,
  frameOf,
  numberedMessage,
  Recorder
} from '../contract/bus-harness.ts'
import { fits, rejectsWith } from '../patterns.ts'
import { natsServerFor, ownPorts } from './nats-fixture.ts'

const server = await natsServerFor(t)
let clusters = 0

async function connectBus(
  to: NatsServer,
  thread: ThreadAddress,
  more: Partial<Parameters<typeof NatsBus.connect>[0]> = {}
): Promise<NatsBus> {
  return NatsBus.connect({
    servers: to.url,
    ...to.internal,
    scheme: subjectScheme('carillon'),
    thread,
    codec: contractCodec,
    ...more
  })
}

async function natsHarness(): Promise<BusHarness> {
  const prefix = `k${clusters++}-`
  const buses: NatsBus[] = []
  const raw: NatsConnection = await connect({ servers: server.url, user: server.internal.user, pass: server.internal.password })
  return {
    async connect(thread, cluster = 'carillon'): Promise<Bus> {
      const bus = await connectBus(server, thread, { scheme: subjectScheme(prefix + cluster) })
      buses.push(bus)
      return bus
    },
    async settle() {
      for (const bus of buses) await bus.ready()
    },
    async inject(thread, frame) {
      raw.publish(inboxSubject(subjectScheme(`${prefix}carillon`), thread), frame)
      await raw.flush()
    },
    async close() {
      for (const bus of buses) await bus.close()
      await raw.close()
    }
  }
}

busContract(t, 'nats bus', natsHarness)

const a = threadAddressOf('a', 'data-0')
const b = threadAddressOf('b', 'data-0')

t.test(
  'nats bus: the server is killed and restarted → sends are refused meanwhile, then the bus reconnects by itself',
  async t => {
    const ownServer = await natsServerFor(t, { ports: await ownPorts() })
    const statuses: NatsBusStatus['type'][] = []
    const busA = await connectBus(ownServer, a, { onStatus: status => statuses.push(status.type) })
    const busB = await connectBus(ownServer, b)
    t.teardown(() => Promise.all([busA.close(), busB.close()]))
    const atB = new Recorder()
    busA.listen(new Recorder())
    busB.listen(atB)
    await busB.ready()
    const send = (number: number): boolean => {
      const accepted = busA.send(envelopeTo({ address: addressOf(b, 'x') }, numberedMessage(0, number)))
      busA.flush()
      return accepted
    }
    t.ok(send(1))
    await until('the first message', () => atB.envelopes.length === 1)
    busA.send(envelopeTo({ address: addressOf(b, 'x') }, numberedMessage(0, 2)))
    process.kill(ownServer.pid ?? 0, 'SIGKILL')
    await until('both notice the loss', () => !busA.connected && !busB.connected && ownServer.pid === undefined)
    t.equal(busA.figures().refused, 1, 'the queued message counts as refused')
    t.notOk(send(3))
    await ownServer.restart()
    await until('both reconnect', () => busA.connected && busB.connected)
    await busB.ready()
    t.ok(send(4))
    await until('the next message', () => atB.envelopes.length === 2)
    t.strictSame(
      atB.messages.map(message => (message as unknown as { number: number }).number),
      [1, 4]
    )
    t.equal(statuses.includes('disconnected') && statuses.includes('reconnected'), true)
    t.equal(busA.figures().reconnects, 1)
  }
)

t.test('nats bus: the server is killed before it has answered → ready once it is back; closed instead → an error', async t => {
  const ownServer = await natsServerFor(t, { ports: await ownPorts() })
  const [lasting, closed] = [await connectBus(ownServer, a), await connectBus(ownServer, b)]
  t.teardown(() => lasting.close())
  const { pid } = ownServer
  process.kill(pid!, 'SIGSTOP')
  while (await greetingOf(ownServer.url, AbortSignal.timeout(100)).catch(() => false)) await nextTurn()
  const ready = lasting.ready()
  const ended = rejectsWith(t, closed.ready(), { message: 'the connection was closed' })
  process.kill(pid!, 'SIGKILL')
  await until('the loss is noticed', () => !lasting.connected && ownServer.pid === undefined)
  await closed.close()
  await ended
  await ownServer.restart()
  await ready
  t.equal(lasting.connected, true)
})

t.test(
  'nats bus: the server freezes → sends are refused above the limit of pending bytes, and accepted again when it resumes',
  async t => {
    const frozen = await natsServerFor(t)
    const busA = await connectBus(frozen, a)
    const busB = await connectBus(frozen, b)
    t.teardown(() => Promise.all([busA.close(), busB.close()]))
    const atB = new Recorder()
    busA.listen(new Recorder())
    busB.listen(atB)
    await busB.ready()
    process.kill(frozen.pid ?? 0, 'SIGSTOP')
    t.teardown(() => frozen.pid !== undefined && process.kill(frozen.pid, 'SIGCONT'))
    let accepted = 0
    const large = numberedMessage(0, 1, 900_000)
    while (busA.send(envelopeTo({ address: addressOf(b, 'x') }, large))) {
      accepted++
      if (accepted % 8 === 0) await new Promise(resolve => setImmediate(resolve))
    }
    t.ok(Math.abs(accepted * 900_000 - limits.busPendingBytesMax) < 2_000_000, `${accepted} messages of 0.9 MB accepted`)
    process.kill(frozen.pid ?? 0, 'SIGCONT')
    await until('the server reads what was pending', () => busA.figures().pendingBytes < 4_000_000)
    t.ok(busA.send(envelopeTo({ address: addressOf(b, 'x') }, large)))
  }
)

t.test(
  'nats bus: a host and an application client → messages pass both ways, and each learns when the other is gone',
  async t => {
    const door = subjectScheme('carillon', 'c')
    const clientAddress = clientThread('k3VxYq8ZbN0aTn5sWc7LdE')
    const host = await connectBus(server, a, { ...server.door, scheme: door })
    const client = await NatsBus.connect({ servers: server.url, scheme: door, thread: clientAddress, codec: contractCodec })
    t.teardown(() => Promise.all([host.close(), client.close()]))
    const [atHost, atClient] = [new Recorder(), new Recorder()]
    host.listen(atHost)
    client.listen(atClient)
    await Promise.all([host.ready(), client.ready()])
    client.send(
      envelopeTo(
        { address: addressOf(a, 'coordinator') },
        { ...numberedMessage(0, 1), replyTo: { address: addressOf(clientAddress, 'requests'), correlation: 9, incarnation: 0 } }
      )
    )
    client.flush()
    await until('the request', () => atHost.envelopes.length === 1)
    const replyTo = atHost.envelopes[0]?.message.replyTo
    t.strictSame(replyTo, { address: `${clientAddress}.requests`, correlation: 9, incarnation: 0 })
    if (replyTo !== undefined) host.send(envelopeTo(replyTo, numberedMessage(0, 2)))
    host.flush()
    await until('the reply', () => atClient.envelopes.length === 1)
    fits(t, atClient.envelopes[0]?.to, { address: `${clientAddress}.requests`, correlation: 9 })

    client.send(envelopeTo({ address: addressOf(b, 'coordinator') }, numberedMessage(0, 3)))
    client.flush()
    await until('a notice to the client that b is unreachable', () => atClient.unreachableThreads.length === 1)
    t.strictSame(atClient.unreachableThreads, [b])
    await client.close()
    await until('a notice to the host that the client is unreachable', () => {
      host.send(envelopeTo({ address: addressOf(clientAddress, 'requests') }, numberedMessage(0, 4)))
      host.flush()
      return atHost.unreachableThreads.length > 0
    })
    t.equal(atHost.unreachableThreads[0], clientAddress)
  }
)

t.test('nats bus: a thread closes its bus while another sends → each message is answered or reported undelivered', async t => {
  const requester = await connectBus(server, a)
  const responder = await connectBus(server, b)
  t.teardown(() => Promise.all([requester.close(), responder.close()]))
  const atRequester = new Recorder()
  requester.listen(atRequester)
  let received = 0
  responder.listen({
    deliver({ message }) {
      received++
      // Without a flush: the bus sends this by itself.
      responder.send(envelopeTo({ address: addressOf(a, 'x') }, message))
    },
    delivered: () => {},
    unreachable: () => {}
  })
  await Promise.all([requester.ready(), responder.ready()])
  let sent = 0
  const sendRequest = (): void => {
    requester.send(envelopeTo({ address: addressOf(b, 'x') }, numberedMessage(0, ++sent)))
    requester.flush(sent)
  }
  sendRequest()
  await until('the first request', () => received === 1)
  const closed = responder.close()
  for (let turn = 0; turn < 200; turn++) {
    sendRequest()
    await nextTurn()
  }
  await closed
  const settled = (): Set<unknown> =>
    new Set([...atRequester.messages.map(message => Reflect.get(message, 'number')), ...atRequester.lostFlushes])
  await until('a reply or a notice for each request', () => settled().size === sent)
  t.ok(atRequester.envelopes.length > 0)
})

t.test('nats bus: an application sends a frame as a host, or wants the reply sent to another thread → dropped', async t => {
  const door = subjectScheme('carillon', 'c')
  const host = await connectBus(server, a, { ...server.door, scheme: door })
  const raw = await connect({ servers: server.url })
  t.teardown(() => Promise.all([host.close(), raw.close()]))
  const atHost = new Recorder()
  host.listen(atHost)
  await host.ready()
  const good = bodyOf('x', 7, Buffer.from([1, 2, 0]))
  const redirected = Buffer.from([32 | 64, 1, 0x78, 1, 0x79, 8, ...Buffer.from('b.data-0'), 5, 7, 1, 2, 0])
  raw.publish(inboxSubject(door, a), frameOf('b.data-0', [good]))
  raw.publish(inboxSubject(door, a), frameOf('client.abc', [redirected, good]))
  await until('the valid message', () => atHost.envelopes.length === 1)
  t.equal(host.figures().malformed, 2)
})

t.test('nats bus: no server, or wrong credentials → connect fails with the reason', async t => {
  await t.rejects(connectBus(server, a, { servers: 'nats://127.0.0.1:1' }), /refused/)
  await t.rejects(connectBus(server, a, { password: 'wrong' }), /Authorization/i)
})
