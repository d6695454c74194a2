// test: gate, seconds 300
import { type AddressInfo, createServer } from 'node:net'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { addressOf, threadAddressOf } from '../../bus/bus.ts'
import { HostConnection } from '../../bus/nats/host-connection.ts'
import { NatsBus } from '../../bus/nats/nats-bus.ts'
import { subjectScheme } from '../../bus/subjects/subject.ts'
import { type CompanyServer, companyServers } from '../cluster/security/company-nats.ts'
import { contractCodec, envelopeTo, numberedMessage } from '../contract/bus-harness.ts'
import { folderFor } from './nats-fixture.ts'

const patienceMs = 60_000

async function connectionTo(t: Test, servers: readonly { readonly url: string }[]) {
  const options = { servers: servers.map(({ url }) => url), name: 'a door', waitForServer: true }
  const connection = await HostConnection.open({ ...options, owner: 'operator' })
  t.teardown(() => connection.close())
  const statuses: string[] = []
  void (async () => {
    for await (const { type } of connection.status()) statuses.push(type)
  })()
  return { connection, statuses }
}

/** A host that may use both of two servers, and a sender at the one that the host did not choose. */
async function hostAndSender(t: Test) {
  const servers = await companyServers(t, await folderFor(t), 2)
  const { connection, statuses } = await connectionTo(t, servers)
  const own = servers.find(({ url }) => url.endsWith(connection.getServer()))!
  const other = servers.find(each => each !== own)!
  const { connection: sender } = await connectionTo(t, [other])
  const heard = { alone: [] as number[], shared: [] as number[] }
  connection.subscribe('n', { callback: (_, message) => void heard.alone.push(Number(message.string())) })
  connection.subscribe('n', { queue: 'doors', callback: (_, message) => void heard.shared.push(Number(message.string())) })
  connection.subscribe('echo', { callback: (_, message) => void message.respond() })
  const untilAnswer = () => until('an answer', () => sender.request('echo').then(Boolean, () => false), patienceMs)
  await untilAnswer()
  let sent = 0
  const send = (count: number): void => {
    for (const end = sent + count; sent < end; sent++) sender.publish('n', String(sent))
  }
  const checkEachOnce = async (): Promise<void> => {
    await untilAnswer()
    for (const numbers of Object.values(heard)) t.same([numbers.length, new Set(numbers).size], [sent, sent])
  }
  return { own, other, connection, statuses, send, checkEachOnce }
}

t.test('host connection: lame duck mode under load → it moves, and each message arrives exactly once', async t => {
  const { own, statuses, send, checkEachOnce } = await hostAndSender(t)
  const timer = setInterval(send, 1, 5)
  t.teardown(() => clearInterval(timer))
  own.signal('SIGUSR2')
  await until('the host has left', async () => (await own.clients()) === 0, patienceMs)
  clearInterval(timer)
  await checkEachOnce()
  t.same(statuses, [])
})

t.test(
  'host connection: idle, and its server freezes → it moves, and the frozen server gets no share of its messages',
  async t => {
    const { own, other, connection, statuses } = await hostAndSender(t)
    let heard = 0
    connection.subscribe('own', { callback: () => void heard++ })
    const { connection: sender } = await connectionTo(t, [other])
    connection.subscribe('known', { callback: (_, message) => void message.respond() })
    await until('the other server knows', () => sender.request('known').then(Boolean, () => false), patienceMs)
    own.signal('SIGSTOP')
    await until('a reconnect', () => statuses.length === 2, patienceMs)
    for (let at = 0; at < 100; at++) connection.publish('own')
    await connection.flush()
    t.same({ heard, statuses }, { heard: 100, statuses: ['disconnect', 'reconnect'] })
  }
)

t.test('host connection: a server was down at the start, and later is the only one → it is used', async t => {
  const [first, second] = (await companyServers(t, await folderFor(t), 2)) as [CompanyServer, CompanyServer]
  await second.end('SIGKILL')
  // Each tries the servers in an order of its own.
  const hosts = await Promise.all(Array.from({ length: 8 }, () => connectionTo(t, [first, second])))
  await second.start()
  await first.end('SIGKILL')
  await until('all have moved', () => hosts.every(({ statuses }) => statuses.includes('reconnect')), patienceMs)
  t.ok(hosts.every(({ connection }) => second.url.endsWith(connection.getServer())))
})

t.test('host connection: its server answers no ping, but greets new connections → it stays', async t => {
  const seen = { connections: 0, logins: 0 }
  const busy = createServer(socket => {
    seen.connections++
    socket.on('error', () => {}).write('INFO {"server_id":"A","server_name":"a","version":"2.9.10","proto":1}\r\n')
    socket.once('data', () => {
      seen.logins++
      socket.write('PONG\r\n')
    })
  })
  await new Promise<void>(resolve => busy.listen(0, '127.0.0.1', resolve))
  t.teardown(() => void busy.close())
  const { statuses } = await connectionTo(t, [{ url: `127.0.0.1:${(busy.address() as AddressInfo).port}` }])
  await until('it has looked at the server several times', () => seen.connections - seen.logins > 3, patienceMs)
  t.same(statuses, [])
})

t.test('nats bus of a host, at an operator’s server: nothing listens → the sender is told', async t => {
  const servers = (await companyServers(t, await folderFor(t), 1)).map(({ url }) => url)
  const [thread, absent] = [threadAddressOf('a', 'data-0'), threadAddressOf('b', 'data-0')]
  const bus = await NatsBus.connect({
    servers,
    owner: 'operator',
    scheme: subjectScheme('carillon', 'a'),
    thread,
    codec: contractCodec
  })
  t.teardown(() => bus.close())
  const told: string[] = []
  bus.listen({ deliver() {}, delivered() {}, unreachable: to => void told.push(to) })
  bus.send(envelopeTo({ address: addressOf(absent, 'x') }, numberedMessage(1, 0)))
  bus.flush()
  await bus.ready()
  t.same(told, [absent])
})
