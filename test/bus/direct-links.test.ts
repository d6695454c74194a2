// test: gate
import { connect } from 'node:net'
import { connect as connectNats, type NatsConnection } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { addressOf, hostOf, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { DirectLinks, type LinkAddress } from '../../bus/links/direct-links.ts'
import { watchingAccount } from '../../bus/links/endpoint-account.ts'
import { Endpoint } from '../../bus/links/endpoint.ts'
import { NatsBus, type NatsBusOptions } from '../../bus/nats/nats-bus.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { limits } from '../../model/limits.ts'
import { clientThread, subjectScheme } from '../../bus/subjects/subject.ts'
import { contractCodec, envelopeTo, type Numbered, numberedMessage, Recorder } from '../contract/bus-harness.ts'
import { fits } from '../patterns.ts'
import { natsServerFor } from './nats-fixture.ts'
import { freezableProxyTo } from './proxies.ts'

const a = threadAddressOf('a', 'data-0')
const b = threadAddressOf('b', 'data-0')
const secret = { user: 'host', password: 'between hosts' }
const turnMs = 20
const direct = { reach: (address: LinkAddress) => address }

interface End {
  readonly bus: NatsBus
  readonly got: Recorder
}

async function endAt(t: Test, server: NatsServer, thread: ThreadAddress, more: Partial<NatsBusOptions> = {}): Promise<End> {
  const isClient = hostOf(thread) === 'client'
  const scheme = more.scheme ?? subjectScheme('carillon', isClient ? 'c' : 'a')
  const credentials = isClient ? {} : scheme.door === 'a' ? server.internal : server.door
  const bus = await NatsBus.connect({ servers: server.url, ...credentials, scheme, thread, codec: contractCodec, ...more })
  t.teardown(() => bus.close())
  const got = new Recorder()
  bus.listen(got)
  await bus.ready()
  return { bus, got }
}

async function endpointFor(t: Test, port = 0): Promise<Endpoint> {
  const endpoint = await Endpoint.open({ name: 'b-data-0', bindHost: '127.0.0.1', port, onError: () => {} })
  t.teardown(() => endpoint.close())
  return endpoint
}

const urlOf = (endpoint: Endpoint): string => `nats://127.0.0.1:${endpoint.port}`

/** Sends a numbered message every 20 ms, each in a batch of its own, until the condition holds. */
async function sendUntil(what: string, from: NatsBus, to: ThreadAddress, condition: () => boolean): Promise<void> {
  let number = 0
  const timer = setInterval(() => {
    from.send(envelopeTo({ address: addressOf(to, 'x') }, numberedMessage(1, number++)))
    from.flush()
  }, turnMs)
  try {
    await until(what, condition)
  } finally {
    clearInterval(timer)
  }
}

t.test('direct links: one thread has an endpoint → one connection carries messages both ways, without the server', async t => {
  const server = await natsServerFor(t)
  const endpoint = await endpointFor(t)
  const { bus: busA, got: atA } = await endAt(t, server, a, { direct })
  const { bus: busB, got: atB } = await endAt(t, server, b, { direct })
  busB.receiveAt(endpoint, { url: urlOf(endpoint), ...secret }, secret)
  await sendUntil('a direct link', busA, b, () => busA.figures().directLinks === 1 && endpoint.connections === 1)
  const before = atB.messages.length
  await sendUntil('messages over the link', busA, b, () => atB.messages.length > before + 5)
  const beforeReplies = atA.messages.length
  await sendUntil('messages back', busB, a, () => atA.messages.length > beforeReplies + 20)
  t.equal(busB.figures().directLinks, 0, 'b needs no connection of its own')
  fits(t, [busA.connections(), busB.connections()], [[{ peer: 'b', isOpen: true }], []])
  t.same(atA.unreachableThreads, [])
})

t.test(
  'direct links: nine hosts of eight threads → a link to each once descriptors are free, and no batch passes the server',
  async t => {
    const server = await natsServerFor(t)
    const peers: End[] = []
    for (let index = 0; index < 72; index++) {
      const peer = await endAt(t, server, threadAddressOf(`host-${index >> 3}`, `data-${index % 8}`))
      const endpoint = await endpointFor(t)
      peer.bus.receiveAt(endpoint, { url: urlOf(endpoint), ...secret }, secret)
      peers.push(peer)
    }
    let [isFull, attempts, rounds] = [true, 0, 0]
    const { bus } = await endAt(t, server, a, { direct: { ...direct, isFull: () => (attempts++, isFull) } })
    /** Sends a batch to each peer. @returns how many of them went through the server */
    const sendToAll = (): number => {
      const before = bus.figures().batchesViaServer
      for (const peer of peers) bus.send(envelopeTo({ address: addressOf(peer.bus.thread, 'x') }, numberedMessage(1, rounds)))
      bus.flush()
      rounds++
      return bus.figures().batchesViaServer - before
    }
    await until('two attempts for each thread', () => (sendToAll(), attempts >= 2 * peers.length))
    t.strictSame([sendToAll(), bus.connections()], [peers.length, []], 'a lack of descriptors does not look like a blocked port')
    isFull = false
    await until('no batch passes the server', () => sendToAll() === 0)
    t.equal(bus.figures().directLinks, peers.length)
    await until('all messages', () => peers.every(({ got }) => got.messages.length === rounds))
  }
)

t.test('direct links: the endpoint closes under load → messages go over the servers, and none is lost', async t => {
  const server = await natsServerFor(t)
  const { bus: busA } = await endAt(t, server, a, { direct })
  const { bus: busB, got: atB } = await endAt(t, server, b)
  const first = await endpointFor(t)
  busB.receiveAt(first, { url: urlOf(first), ...secret }, secret)
  await sendUntil('the direct link', busA, b, () => first.connections === 1)
  const before = atB.messages.length
  await sendUntil('messages over the link', busA, b, () => atB.messages.length > before + 10)
  const counted = (): number => atB.messages.filter(message => (message as Numbered).from === 2).length
  let sent = 0
  const timer = setInterval(() => {
    busA.send(envelopeTo({ address: addressOf(b, 'x') }, numberedMessage(2, sent++)))
    busA.flush()
  }, 2)
  t.equal(first.inboxes, 1)
  await first.announceEnd()
  t.equal(busA.figures().directLinks, 0, 'the link is no longer used')
  await until('100 messages sent', () => sent > 100)
  clearInterval(timer)
  await until('the endpoint drops the inbox', () => first.inboxes === 0)
  await first.close()
  await until('every message arrives', () => counted() === sent)
})

t.test(
  'direct links: the thread closes its bus, its endpoint stays → a sender learns over the link that nothing listens',
  async t => {
    const server = await natsServerFor(t)
    const endpoint = await endpointFor(t)
    const { bus: busA, got: atA } = await endAt(t, server, a, { direct })
    const { bus: busB, got: atB } = await endAt(t, server, b)
    busB.receiveAt(endpoint, { url: urlOf(endpoint), ...secret }, secret)
    await sendUntil('the direct link', busA, b, () => endpoint.connections === 1)
    const before = atB.messages.length
    await sendUntil('messages over the link', busA, b, () => atB.messages.length > before + 10)
    await busB.close()
    t.equal(busA.figures().directLinks, 1)
    await sendUntil('the thread is reported unreachable', busA, b, () => atA.unreachableThreads.length > 0)
    t.equal(atA.unreachableThreads[0], b)
  }
)

t.test(
  'direct links: the other end reads but no longer answers → messages go over the servers before pings time out',
  async t => {
    const server = await natsServerFor(t)
    const endpoint = await endpointFor(t)
    const proxy = await freezableProxyTo(t, endpoint.port)
    const { bus: busA } = await endAt(t, server, a, { direct })
    const { bus: busB, got: atB } = await endAt(t, server, b)
    busB.receiveAt(endpoint, { url: `nats://127.0.0.1:${proxy.port}`, ...secret }, secret)
    await sendUntil('the direct link', busA, b, () => busA.figures().directLinks === 1)
    proxy.freeze()
    const before = atB.messages.length
    const frozenMs = performance.now()
    await sendUntil('messages over the server', busA, b, () => atB.messages.length > before + 20)
    const tookMs = performance.now() - frozenMs
    t.ok(tookMs < 5_000, `${Math.round(tookMs)} ms`)
  }
)

t.test(
  'direct links: wrong credentials, nothing at the address, or no address → messages go over the server, none is refused',
  async t => {
    const server = await natsServerFor(t)
    const endpoint = await endpointFor(t)
    const { bus: busB, got: atB } = await endAt(t, server, b)
    busB.receiveAt(endpoint, { url: urlOf(endpoint), ...secret }, secret)
    for (const reach of [
      (address: LinkAddress) => ({ ...address, password: 'wrong' }),
      () => ({ url: 'nats://127.0.0.1:1' }),
      () => undefined
    ]) {
      let attempts = 0
      const counted = { reach: (address: LinkAddress) => (attempts++, reach(address)) }
      const { bus } = await endAt(t, server, a, { direct: counted })
      const before = atB.messages.length
      await sendUntil(
        'two attempts to connect, and messages over the server',
        bus,
        b,
        () => attempts > 1 && atB.messages.length > before + 2
      )
      t.equal(bus.figures().refused, 0)
      if (reach({ url: '' }) === undefined) t.same(bus.connections(), [], 'a thread without an address is no failure')
      else {
        await sendUntil('the failure is reported', bus, b, () => bus.connections().length === 1)
        fits(t, bus.connections(), [{ peer: 'b', isOpen: false }])
      }
      await bus.close()
    }
  }
)

t.test(
  'direct links: a thread is away, and returns behind a closed port → only the attempts since then are reported',
  async t => {
    const endpoint = await endpointFor(t)
    const closed = { url: urlOf(endpoint) }
    await endpoint.close()
    for (const whileAway of [undefined, { ...closed, isServer: true }]) {
      let address: LinkAddress | undefined
      const links = new DirectLinks({ name: 'a', locate: async () => address, opened() {}, endsSoon() {} })
      t.teardown(() => links.close(0))
      const slot = links.slotOf(b)
      const reports: unknown[] = []
      for (let nowMs = 0; nowMs <= 50_000; nowMs += 10_000) {
        address = nowMs < 30_000 ? whileAway : closed
        for (let batch = 0; batch < 20; batch++) links.linkFor(slot, nowMs)
        await until('the end of the attempt', () => !slot.isOpening)
        reports.push(...links.connections(nowMs))
      }
      t.strictSame(reports, [{ peer: 'b', isOpen: false, forMs: 20_000 }])
    }
  }
)

t.test('direct links: a thread refuses the credentials three times → no attempt for ten minutes', async t => {
  const endpoint = await endpointFor(t)
  const locate = async () => ({ url: urlOf(endpoint), ...secret })
  const links = new DirectLinks({ name: 'a', locate, opened() {}, endsSoon() {} })
  t.teardown(() => links.close(0))
  const slot = links.slotOf(b)
  const triesAt = async (seconds: number): Promise<boolean> => {
    for (let batch = 0; batch < 20; batch++) links.linkFor(slot, seconds * 1_000)
    const { isOpening } = slot
    await until('the end of the attempt', () => !slot.isOpening)
    return isOpening
  }
  const tried: boolean[] = []
  for (const seconds of [0, 10, 20, 30, 619, 620]) tried.push(await triesAt(seconds))
  t.strictSame(tried, [true, true, true, false, false, true])
})

t.test(
  'direct links: a client sends a request to a thread → replies reach it over the link, and from other hosts over the servers',
  async t => {
    const server = await natsServerFor(t)
    const endpoint = await endpointFor(t)
    const self = clientThread('0123456789abcdef0123456789abcdef')
    const scheme = subjectScheme('carillon', 'c')
    const { bus: client, got } = await endAt(t, server, self, { direct })
    const { bus: host, got: atHost } = await endAt(t, server, b, { scheme })
    const { bus: other } = await endAt(t, server, a, { scheme })
    host.receiveAt(endpoint, { url: urlOf(endpoint) }, undefined)
    const replyTo = { address: addressOf(self, 'store'), correlation: 7, incarnation: 3 }
    const timer = setInterval(() => {
      client.send(envelopeTo({ address: addressOf(b, 'coordinator') }, { kind: 'request', replyTo }))
      client.flush()
    }, turnMs)
    await until('a direct link', () => client.figures().directLinks === 1 && endpoint.connections === 1)
    const before = atHost.messages.length
    await until('requests over the link', () => atHost.messages.length > before + 2)
    clearInterval(timer)
    const to = atHost.messages.at(-1)?.replyTo
    t.same(to, replyTo)
    for (const from of [host, other]) {
      from.send(envelopeTo(to!, { kind: 'reply' }))
      from.flush()
    }
    await until('both replies', () => got.messages.length === 2)
    t.same(
      got.envelopes.map(each => each.to),
      [replyTo, replyTo]
    )
  }
)

t.test(
  'endpoint: an operator subscribes to a thread’s subjects → sees all messages on its links, whichever end opened them',
  async t => {
    const server = await natsServerFor(t)
    const [atA, atB] = [await endpointFor(t), await endpointFor(t)]
    const { bus: busA } = await endAt(t, server, a, { direct })
    const { bus: busB } = await endAt(t, server, b, { direct })
    busA.receiveAt(atA, { url: urlOf(atA), ...secret }, secret)
    busB.receiveAt(atB, { url: urlOf(atB), ...secret }, secret)
    const operator = { user: 'operator', password: 'may watch' }
    const watch = async (endpoint: Endpoint, subject: string): Promise<() => number> => {
      endpoint.admit(watchingAccount(operator))
      const client: NatsConnection = await connectNats({ servers: urlOf(endpoint), user: operator.user, pass: operator.password })
      t.teardown(() => client.close())
      let seen = 0
      client.subscribe(subject, { callback: error => void (error === null && seen++) })
      await client.flush()
      return () => seen
    }
    const toB = [await watch(atA, 'carillon.a.b.data-0.>'), await watch(atB, 'carillon.a.b.data-0.>')] as const
    const other = await watch(atB, 'carillon.a.c.>')
    await sendUntil('messages to b at both endpoints', busA, b, () => toB.every(seen => seen() > 5))
    const toA = [await watch(atA, 'carillon.a.a.*.~'), await watch(atB, 'carillon.a.a.*.~')] as const
    await sendUntil('messages to a at both endpoints', busB, a, () => toA.every(seen => seen() > 5))
    t.equal(other(), 0)
  }
)

t.test('endpoint: an operator reads too slowly → disconnected, and the thread continues', async t => {
  const endpoint = await endpointFor(t)
  endpoint.admit(watchingAccount(secret))
  const socket = connect(endpoint.port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  socket.on('error', () => {}).write(`CONNECT {"user":"${secret.user}","pass":"${secret.password}"}\r\nSUB > 1\r\n`)
  await until('the operator watches', () => endpoint.watch.isOpen)
  const payload = Buffer.alloc(limits.linkPayloadBytesMax / 2)
  let shown = 0
  while (endpoint.watch.isOpen) {
    endpoint.watch.show('carillon.a.b.data-0.~', payload)
    shown += payload.length
    await new Promise(resolve => setImmediate(resolve))
  }
  t.ok(shown >= limits.linkPendingBytesMax && shown < 4 * limits.linkPendingBytesMax, `${shown} bytes`)
})

t.test('endpoint: wrong credentials, commands or subjects → refused with the reason, and nothing reaches the thread', async t => {
  const server = await natsServerFor(t)
  const endpoint = await endpointFor(t)
  const { bus, got } = await endAt(t, server, b)
  bus.receiveAt(endpoint, { url: urlOf(endpoint), ...secret }, secret)
  const login = `CONNECT ${JSON.stringify({ user: secret.user, pass: secret.password, verbose: true })}\r\n`
  for (const [sent, reply] of [
    ['CONNECT {}\r\n', /-ERR 'Authorization Violation'/],
    ['CONNECT {"user":"host","pass":"guess"}\r\n', /-ERR 'Authorization Violation'/],
    ['PUB carillon.a.b.data-0.~ 2\r\nhi\r\n', /-ERR '2 is not a number from 0 to 0'/],
    ['GET / HTTP/1.1\r\n\r\n', /-ERR 'Unknown Protocol Operation'/],
    [
      `${login}PUB carillon.a.c.data-0.~ 2\r\nhi\r\n`,
      /\+OK\r\n-ERR 'Permissions Violation for Publish to "carillon.a.c.data-0.~"'/
    ],
    [`${login}SUB carillon.a.> 1\r\n`, /-ERR 'Permissions Violation for Subscription to "carillon.a.>"'/],
    [`${login}PING\r\n`, /\+OK\r\nPONG/]
  ] as const) {
    const socket = connect(endpoint.port, '127.0.0.1')
    t.teardown(() => socket.destroy())
    let received = ''
    socket.on('data', (chunk: Buffer) => (received += chunk.toString())).on('error', () => {})
    socket.write(sent)
    await until(`${reply} for ${sent}`, () => reply.test(received))
    t.match(received, /^INFO \{.*"max_payload":1048576/)
    socket.destroy()
  }
  t.same(got.messages, [])
})
