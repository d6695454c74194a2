import t from 'tap'
import { threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry, Writer } from '../../bus/codec.ts'
import { magic, version } from '../../bus/encoding/frame.ts'
import { Inbox } from '../../bus/delivery/inbox.ts'

t.test('a frame of a million empty messages → the rest is dropped after a few, instead of an error for each', async t => {
  const errors: Error[] = []
  const inbox = new Inbox(threadAddressOf('b', 'data-0'), codecRegistry(), error => errors.push(error))
  const head = new Writer()
  for (const byte of [magic, version, 0]) head.u8(byte)
  head.token(threadAddressOf('a', 'data-0'), 0)
  inbox.open(Buffer.concat([head.view(), Buffer.alloc(1_000_000)]), () => t.fail('nothing is delivered'))
  t.equal(errors.length, 16)
  t.equal(inbox.malformed, 16)
})
