import t from 'tap'
import { Endpoint } from '../../bus/links/endpoint.ts'
import { RawNatsClient } from '../api/nats/raw-nats-client.ts'

t.test('endpoint: a user’s grants change → its connection stays, with the new rights; its token changes → closed', async t => {
  const endpoint = await Endpoint.open({ name: 'a', bindHost: '127.0.0.1', port: 0, onError: () => {} })
  t.teardown(() => endpoint.close())
  let user = { token: 'first', grant: 'orders' }
  const taken: string[] = []
  const frames = { credentials: undefined, subject: 'frames', isInbox: () => false, isOpen: () => true, take: () => {} }
  endpoint.admitUsers((name, token) => {
    const known = user
    if (token !== known.token) return undefined
    return {
      ...frames,
      name,
      isCurrent: () => known === user,
      requests: {
        mayPublish: subject => subject === known.grant,
        mayHear: () => true,
        take: ({ subject }) => taken.push(subject) > 0
      }
    }
  })
  const client = await RawNatsClient.connect(endpoint.port, { user: 'shop', pass: 'first' })

  user = { ...user, grant: 'prices' }
  endpoint.checkUsers()
  client.publish('prices')
  client.publish('orders')
  await client.ping()
  t.same([taken, client.errors.length, endpoint.inboxes], [['prices'], 1, 1])
  t.match(client.errors[0], /Permissions Violation for Publish to "orders"/)

  user = { ...user, token: 'second' }
  endpoint.checkUsers()
  await t.rejects(client.ping(), /User Authentication Revoked/)
})
