import t from 'tap'
import { wireCodecs } from '../../../actors/wire.ts'
import type { Message } from '../../../bus/bus.ts'
import { codecRegistry, Reader, Writer } from '../../../bus/codec.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'

const hostCodec = codecRegistry(wireCodecs)
const number = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER })

function bytesOf(message: Message): Buffer {
  const writer = new Writer()
  hostCodec.write(message, writer)
  return Buffer.from(writer.view())
}

const decoded = (bytes: Uint8Array): Message => hostCodec.read(new Reader().open(bytes))

t.test('acknowledgements: any of them, encoded and decoded → unchanged', async () => {
  const message = fc.oneof(
    fc.record({ kind: fc.constant('host-check'), put: number }),
    fc.record(
      {
        kind: fc.constant('stored'),
        durability: fc.constantFrom('committed', 'flushed'),
        purged: fc.constant([7, 3]),
        newerMs: fc.double({ min: 0, max: 2 ** 50, noNaN: true })
      },
      { requiredKeys: ['kind', 'durability'] }
    )
  )
  fc.assert(
    fc.property(message, original => {
      const { replyTo: _, ...rest } = decoded(bytesOf(original)) as Message & Record<string, unknown>
      return JSON.stringify(rest) === JSON.stringify(original)
    })
  )
})

t.test('records sent by background work → keep their kind of work, as msgpack, which earlier releases read too', async t => {
  const record = { key: 'bucket\0\xff', siblings: Buffer.of(1, 2) }
  const terms = { resolver: 'siblings', durability: 'flushed' }
  const list = { kind: 'replicate-list', items: [{ place: 0, partition: 3, ...record }], ...terms }
  for (const plain of [{ kind: 'replicate', ...record, ...terms }, list]) {
    const message = { ...plain, work: 'handoff' }
    t.not(bytesOf(plain)[0], 0)
    t.equal(bytesOf(message)[0], 0)
    fits(t, decoded(bytesOf(message)), { kind: plain.kind, work: 'handoff' })
  }
})
