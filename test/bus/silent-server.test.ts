// test: gate
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { addressOf, threadAddressOf } from '../../bus/bus.ts'
import { NatsBus, type NatsBusOptions } from '../../bus/nats/nats-bus.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { clientThread, subjectScheme } from '../../bus/subjects/subject.ts'
import { contractCodec, envelopeTo, numberedMessage, numberOf, Recorder } from '../contract/bus-harness.ts'
import { natsServerFor } from './nats-fixture.ts'
import { slowRelayTo } from './proxies.ts'

const door = subjectScheme('carillon', 'c')
const self = clientThread('0123456789abcdef0123456789abcdef')
const thread = threadAddressOf('b', 'data-0')
const turnMs = 20
/** The switch takes 1.5 s on an idle machine. Waiting for pings to time out would take 15 s. */
const boundMs = 8_000

function freeze(t: Test, server: NatsServer): void {
  const pid = server.pid!
  process.kill(pid, 'SIGSTOP')
  t.teardown(() => process.kill(pid, 'SIGCONT'))
}

/** Starts two servers, a host at the second, and a client. */
async function startAll(t: Test, options: (first: NatsServer, second: NatsServer) => Partial<NatsBusOptions>) {
  const first = await natsServerFor(t)
  const second = await natsServerFor(t, { name: 'b', routes: [`127.0.0.1:${first.ports.route}`] })
  const common = { scheme: door, codec: contractCodec }
  const host = await NatsBus.connect({ ...common, ...second.door, servers: second.url, thread })
  t.teardown(() => host.close())
  const statuses: string[] = []
  const onStatus = ({ type }: { type: string }): void => void statuses.push(type)
  const client = await NatsBus.connect({ ...common, servers: first.url, thread: self, onStatus, ...options(first, second) })
  t.teardown(() => client.close())
  const [atClient, atHost] = [new Recorder(), new Recorder()]
  client.listen(atClient)
  host.listen(atHost)
  await Promise.all([client.ready(), host.ready()])
  let number = 0
  const sent = { refused: 0 }
  const send = (): void => {
    if (!client.send(envelopeTo({ address: addressOf(thread, 'x') }, numberedMessage(1, number++)))) sent.refused++
    client.flush()
  }
  return { first, second, client, host, atClient, atHost, statuses, sent, send }
}

for (const [what, given] of [
  [
    'knows both from the start',
    (first: NatsServer, second: NatsServer) => ({ servers: [first.url, second.url], others: () => [] })
  ],
  ['learned of the other later', (_: NatsServer, second: NatsServer) => ({ others: () => [second.url] })]
] as const) {
  t.test(
    `silent server: a client’s server freezes, the client ${what} → it continues at the other, without duplicates`,
    async t => {
      const { first, client, host, atClient, atHost, statuses, send } = await startAll(t, given)
      // The client may have chosen either server.
      await client.moveHome(server => server !== 'a')
      const timer = setInterval(send, turnMs)
      t.teardown(() => clearInterval(timer))
      await until('messages', () => atHost.messages.length > 5)
      freeze(t, first)
      const frozenMs = performance.now()
      const before = atHost.messages.length
      await until('messages over the other server', () => atHost.messages.length > before + 20)
      const tookMs = performance.now() - frozenMs
      t.ok(tookMs < boundMs, `${Math.round(tookMs)} ms`)
      clearInterval(timer)
      t.same(statuses, ['disconnected', 'reconnected'])
      t.equal(client.figures().reconnects, 1)
      host.send(envelopeTo({ address: addressOf(self, 'x') }, numberedMessage(2, 0)))
      host.flush()
      await until('a reply', () => atClient.messages.length > 0)
      process.kill(first.pid!, 'SIGCONT')
      // The server may deliver now what it received before it froze, but only once.
      send()
      await until('the last message', () => new Set(atHost.messages.map(numberOf)).size >= 20)
      const numbers = atHost.messages.map(numberOf)
      t.equal(new Set(numbers).size, numbers.length)
    }
  )
}

t.test(
  'silent server: a large message takes seconds on a slow connection and delays replies → the client keeps its server',
  async t => {
    const size = 900_000
    const bytesPerSecond = 300_000
    const first = await natsServerFor(t)
    const relayUrl = await slowRelayTo(t, first.ports.client, bytesPerSecond)
    const common = { scheme: door, codec: contractCodec }
    const host = await NatsBus.connect({ ...common, ...first.door, servers: first.url, thread })
    const client = await NatsBus.connect({ ...common, servers: relayUrl, thread: self, others: () => [first.url] })
    t.teardown(() => Promise.all([client.close(), host.close()]))
    const [atClient, atHost] = [new Recorder(), new Recorder()]
    client.listen(atClient)
    host.listen(atHost)
    await Promise.all([client.ready(), host.ready()])
    host.send(envelopeTo({ address: addressOf(self, 'x') }, numberedMessage(2, 0, size)))
    host.flush()
    const timer = setInterval(() => {
      client.send(envelopeTo({ address: addressOf(thread, 'x') }, numberedMessage(1, 0)))
      client.flush()
    }, turnMs)
    t.teardown(() => clearInterval(timer))
    await until('the large message', () => atClient.messages.length > 0)
    t.equal(client.figures().reconnects, 0)
  }
)
