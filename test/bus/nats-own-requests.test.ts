import { connect, type NatsConnection } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { NatsGateway } from '../../bus/server/nats-gateway.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { ownRequests, passedOnRequests, requestKinds, requestWildcard } from '../../bus/subjects/subject.ts'
import { natsServerFor } from './nats-fixture.ts'

const requests = ['carillon.kv.get.users.alice', 'carillon.ring', 'carillon.admin.status'] as const

async function open(t: Test, server: NatsServer, as?: { user: string; password: string }): Promise<NatsConnection> {
  const connection = await connect({
    servers: server.url,
    reconnect: false,
    ...(as === undefined ? {} : { user: as.user, pass: as.password })
  })
  t.teardown(() => connection.close())
  return connection
}

function answer(connection: NatsConnection, name: string, text: string): void {
  for (const kind of requestKinds)
    connection.subscribe(requestWildcard(name, kind), { queue: 'group', callback: (_, message) => void message.respond(text) })
}

const gateway: NatsGateway = { dc: 'dc1', port: -1, remotes: new Map() }

for (const [setting, application, remoteGateway, prefix] of [
  ['without credentials', undefined, undefined, 'carillon'],
  ['with a token', { user: 'app', password: 'a-token' }, undefined, 'carillon'],
  ['with a gateway', undefined, gateway, 'carillon_dc1']
] as const) {
  t.test(
    `nats-server, ${setting}: a client’s requests reach only the threads of its own host, passed-on ones any host`,
    async t => {
      const options = { servesOwnClients: true, gateway: remoteGateway, ...(application === undefined ? {} : { application }) }
      const first = await natsServerFor(t, { ...options, name: 'a' })
      const second = await natsServerFor(t, { ...options, name: 'b', routes: [`127.0.0.1:${first.ports.route}`] })
      const [door1, door2] = [await open(t, first, first.door), await open(t, second, second.door)]
      const client = await open(t, first, application)
      const ask = async (from: NatsConnection, subject: string): Promise<string> =>
        (await from.request(subject, '', { timeout: 5_000 })).string()

      answer(door2, ownRequests(prefix, 'b'), 'own: b')
      answer(door2, prefix, 'any: b')
      await door2.flush()
      const passedOn = requests.map(subject => subject.replace('carillon', passedOnRequests(prefix)))
      await until('a route between the servers', async () => (await ask(door1, passedOn[0]!).catch(() => '')) === 'any: b')
      for (const subject of requests) await t.rejects(ask(client, subject), /no responders/, `${subject} does not reach b`)
      for (const subject of passedOn) t.equal(await ask(door1, subject), 'any: b', subject)

      answer(door1, ownRequests(prefix, 'a'), 'own: a')
      await door1.flush()
      for (const subject of requests) for (let turn = 0; turn < 20; turn++) t.equal(await ask(client, subject), 'own: a', subject)

      for (const subject of ['here.kv', 'x']
        .map(end => `${ownRequests(prefix, 'a')}.${end}`)
        .concat(`${ownRequests(prefix, 'b')}.ring`))
        await t.rejects(ask(client, subject), /permission/i, `an application may not publish to ${subject}`)
    }
  )
}
