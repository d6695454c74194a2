import t from 'tap'
import { MemoryHosts } from '../memory-hosts.ts'

t.test('admin: the ring is asked for again → it travels only after a change, which the next answer shows', async t => {
  const hosts = new MemoryHosts()
  t.teardown(() => hosts.close())
  const replies: string[] = []
  hosts.onSend = (_, { message }) => {
    if (message.kind.startsWith('cluster')) replies.push(message.kind)
    return message
  }
  const owners = async (): Promise<number> => (await hosts.admin.place('b', Buffer.from('k'))).owners.length
  t.same([await owners(), await owners(), replies], [3, 3, ['cluster', 'cluster-unchanged']])
  await hosts.setBucket('b', { n: 2 })
  t.equal(await owners(), 2)
})
