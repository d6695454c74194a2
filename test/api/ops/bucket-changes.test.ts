import t from 'tap'
import { MemoryHosts } from '../memory-hosts.ts'

t.test('bucket set: the data thread gets the new type late → the change waits for it', async t => {
  const hosts = new MemoryHosts({ hosts: ['a'] })
  t.teardown(() => hosts.close())
  const held: (() => void)[] = []
  let answers = 0
  hosts.onSend = (_, { to, message }) => {
    if (message.kind === 'bucket-described' && ++answers === 3) for (const send of held) send()
    if (message.kind !== 'ring' || answers >= 3) return message
    held.push(() => hosts.send(to, message))
    return undefined
  }
  await hosts.admin.buckets.set('visits', { type: 'counter' })
  t.equal(hosts.newsOf('a')!.table['visits']?.properties.type, 'counter')
})
