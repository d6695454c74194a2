import { connect, type NatsConnection } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { adminWildcard, kvWildcard, queueGroup, ringSubject } from '../../bus/subjects/subject.ts'
import { freeBasePort } from '../cluster/cluster-rig.ts'
import { natsServerFor } from './nats-fixture.ts'

async function open(t: Test, server: NatsServer, as: { user: string; password: string } | undefined): Promise<NatsConnection> {
  const login = as === undefined ? {} : { user: as.user, pass: as.password }
  const connection = await connect({ servers: server.url, reconnect: false, ...login })
  t.teardown(() => connection.close())
  return connection
}

/** Subscribes as the doors of a host do, and replies with the name of its datacenter. */
function answer(connection: NatsConnection, dc: string): void {
  const name = `carillon_${dc}`
  for (const [subject, group] of [
    [kvWildcard(name), 'kv'],
    [ringSubject(name), 'ring'],
    [adminWildcard(name), 'admin']
  ] as const)
    connection.subscribe(subject, {
      queue: queueGroup(name, group),
      callback: (_, message) => void message.respond(`${dc} ${message.subject}`)
    })
}

const requests = ['carillon.kv.get.users.alice', 'carillon.ring', 'carillon.admin.status'] as const

t.test('nats-server: two datacenters, no host in one → its clients get no replies from the other, only events', async t => {
  const port = (await freeBasePort()) + 1
  const first = await natsServerFor(t, { name: 'a', gateway: { dc: 'dc1', port, remotes: new Map() } })
  const remotes = new Map([['dc1', [`127.0.0.1:${port}`]]])
  const second = await natsServerFor(t, { name: 'b', gateway: { dc: 'dc2', port: -1, remotes } })
  const [door1, door2] = [await open(t, first, first.door), await open(t, second, second.door)]
  const [client1, client2] = [await open(t, first, undefined), await open(t, second, undefined)]
  answer(door1, 'dc1')
  await door1.flush()

  // The gateway is open once an event of the other datacenter arrives.
  let hasArrived = false
  client2.subscribe('carillon.event.>', { callback: () => void (hasArrived = true) })
  await client2.flush()
  const events = setInterval(() => door1.publish('carillon.event.users.alice', '{}'), 25)
  await until('an event of dc1 in dc2', () => hasArrived).finally(() => clearInterval(events))

  const textOf = async (client: NatsConnection, subject: string): Promise<string> =>
    (await client.request(subject, 'x', { timeout: 5_000 })).string()
  for (const subject of requests) {
    await t.rejects(textOf(client2, subject), /no responders/i, `${subject} in dc2`)
    t.equal(await textOf(client1, subject), `dc1 ${subject.replace('carillon', 'carillon_dc1')}`)
  }
  answer(door2, 'dc2')
  await door2.flush()
  for (const subject of requests) t.match(await textOf(client2, subject), /^dc2 carillon_dc2\./, `${subject} in dc2`)
})
