import t from 'tap'
import { wireCodecs } from '../../../actors/wire.ts'
import type { Message } from '../../../bus/bus.ts'
import { codecRegistry, Reader, Writer } from '../../../bus/codec.ts'
import { fits } from '../../patterns.ts'

const codec = codecRegistry(wireCodecs)

function bytesOf(message: object): Buffer {
  const writer = new Writer()
  codec.write(message as Message, writer)
  return Buffer.from(writer.view())
}

const about = { key: 'b\0k', options: {}, hops: 1 }
const requests = [
  { ...about, kind: 'get' },
  { ...about, kind: 'put', value: Buffer.from('v'), contentType: 'text/plain', mode: 'put', ifMatch: '', ttlSeconds: 0 },
  { ...about, kind: 'delete', ifMatch: '', context: { vector: [7, 3], cloud: [] } }
]

t.test('requests with the time-out of their client → decoded with it; earlier releases do not send it', async t => {
  for (const request of requests) {
    const bytes = bytesOf({ ...request, timeoutMs: 2_000 })
    const earlier = bytesOf(request)
    fits(t, codec.read(new Reader().open(bytes)), { ...request, timeoutMs: 2_000 })
    fits(t, codec.read(new Reader().open(earlier)), { ...request, timeoutMs: undefined })
    t.same(bytes.subarray(0, earlier.length), earlier, 'the rest is as before')
  }
})

t.test('replies to writes with a digest → decoded with it; earlier releases do not send it', async t => {
  const reply = { strength: 'strong', epoch: 'e', context: { vector: [7, 3], cloud: [] } }
  const digest = Number.MAX_SAFE_INTEGER
  for (const earlier of [
    { ...reply, kind: 'written', answered: 2, value: undefined },
    { ...reply, kind: 'written', answered: 2, value: Buffer.from('7') }
  ]) {
    const bytes = bytesOf({ ...earlier, digest })
    fits(t, codec.read(new Reader().open(bytes)), { ...earlier, digest })
    fits(t, codec.read(new Reader().open(bytesOf(earlier))), { ...earlier, digest: undefined })
    t.same(bytes.subarray(0, bytesOf(earlier).length), bytesOf(earlier), 'the rest is as before')
  }
})

t.test('the reply to a count → decoded with its expiry, also if that is never', async t => {
  for (const expiresMs of [0, 1_800_000_000_250]) {
    const counted = { kind: 'written', value: Buffer.from('7'), digest: 9, expiresMs } as const
    const message = {
      ...counted,
      context: { vector: [7, 3], cloud: [] },
      strength: 'strong',
      answered: 2,
      epoch: 'e',
      receipt: undefined
    }
    fits(t, codec.read(new Reader().open(bytesOf(message))), counted)
  }
})
