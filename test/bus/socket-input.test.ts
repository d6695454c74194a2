import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { takeInput } from '../../bus/links/socket-input.ts'

async function socketPair(t: Test): Promise<{ writer: Socket; reader: Socket }> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const writer = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [reader] = (await once(server, 'connection')) as [Socket]
  t.teardown(() => {
    for (const socket of [writer, reader]) socket.destroy()
    server.close()
  })
  return { writer, reader }
}

t.test('socket input: megabytes, and then the end → all arrives in order without the stream, which still ends', async t => {
  const { writer, reader } = await socketPair(t)
  const sent = Buffer.from(Uint32Array.from({ length: 2 ** 20 }, (_, at) => at).buffer)
  const chunks: Buffer[] = []
  let events = 0
  takeInput(reader, chunk => chunks.push(chunk))
  reader.on('data', () => events++)
  writer.end(sent)
  await once(reader, 'end')
  t.ok(Buffer.concat(chunks).equals(sent))
  t.equal(events, 0)
})

t.test('socket input: the stream holds input already → that comes first', async t => {
  const { writer, reader } = await socketPair(t)
  writer.write('first ')
  await until('the stream holds input', () => reader.readableLength > 0)
  let text = ''
  takeInput(reader, chunk => (text += chunk.toString()))
  reader.push(Buffer.from('second '))
  writer.end('third')
  await once(reader, 'end')
  t.equal(text, 'first second third')
})
