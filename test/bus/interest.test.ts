import { connect } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { Interest } from '../../bus/nats/interest.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { natsServerFor, ownPorts } from './nats-fixture.ts'

function interestAt(t: Test, { leaf }: NatsServer): Interest {
  if (leaf === undefined) throw new Error('the server reported no port for leaf nodes')
  const interest = new Interest(leaf, 'a-data-0', 'carillon.event')
  t.teardown(() => interest.close())
  return interest
}

t.test('interest: a client subscribes at this server or another → known at once; it unsubscribes → forgotten', async t => {
  const serverA = await natsServerFor(t)
  const serverB = await natsServerFor(t, { name: 'b', routes: [`127.0.0.1:${serverA.ports.route}`] })
  const interest = interestAt(t, serverA)
  t.ok(interest.any && interest.has('carillon.event.b.k'), 'every subject counts as subscribed until the server reports')
  await until('the server reports no subscriptions', () => !interest.any)
  for (const server of [serverA, serverB]) {
    const client = await connect({ servers: server.url })
    t.teardown(() => client.close())
    client.subscribe('carillon.ring')
    client.subscribe('_INBOX.client')
    for (const [pattern, matching, other] of [
      ['carillon.event.>', 'carillon.event.b', 'carillon.ring'],
      ['carillon.event.b', 'carillon.event.b', 'carillon.event.b.k'],
      ['carillon.event.b.>', 'carillon.event.b.k.l', 'carillon.event.b'],
      ['carillon.event.*.k', 'carillon.event.c.k', 'carillon.event.c.k.l']
    ] as const) {
      const subscription = client.subscribe(pattern)
      const group = client.subscribe(pattern, { queue: 'group' })
      await until(pattern, () => interest.has(matching))
      t.notOk(interest.has(other), `${pattern}, not ${other}`)
      t.equal(interest.isNamed(matching), pattern === matching)
      subscription.unsubscribe()
      await client.flush()
      t.ok(interest.has(matching), 'the queue group is still subscribed')
      group.unsubscribe()
      await until('no subscription is left', () => !interest.any)
    }
  }
})

t.test(
  'interest: the server stops → every subject counts as subscribed; it restarts → subscriptions are known again',
  async t => {
    const server = await natsServerFor(t, { ports: await ownPorts() })
    const interest = interestAt(t, server)
    await until('the server reports no subscriptions', () => !interest.any)
    await server.stop()
    await until('the connection is lost', () => interest.has('carillon.event.b'))
    await server.restart()
    await until('the server reports no subscriptions again', () => !interest.any)
  }
)
