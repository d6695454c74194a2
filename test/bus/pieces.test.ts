// test: gate
import t from 'tap'
import { Outbox } from '../../bus/delivery/outbox.ts'
import { addressOf, type Envelope, threadAddressOf } from '../../bus/bus.ts'
import { flagsAt } from '../../bus/encoding/frame.ts'
import { Inbox } from '../../bus/delivery/inbox.ts'
import { limits } from '../../model/limits.ts'
import { contractCodec, envelopeTo, numberedMessage } from '../contract/bus-harness.ts'
import fc from '../properties.ts'

const here = threadAddressOf('a', 'data-0')
const there = threadAddressOf('b', 'data-0')
const { busMessageBytesMax, pieceBytes, piecedMessagesMax, wholeMessageBytesMax } = limits

function rig(): { outbox: Outbox; frames: Buffer[]; refused: number[] } {
  const frames: Buffer[] = []
  const refused: number[] = []
  const outbox = new Outbox(
    there,
    contractCodec,
    (_, writer) => {
      frames.push(Buffer.from(writer.view()))
      outbox.recycle(writer)
    },
    { creditBytesMax: 1e9, tooLarge: (_thread, bytes) => void refused.push(bytes) }
  )
  return { outbox, frames, refused }
}

function message(number: number, bytes: number): Envelope {
  return envelopeTo({ address: addressOf(here, 'x') }, numberedMessage(0, number, bytes))
}

function numbersIn(frames: readonly Buffer[], inbox = new Inbox(here, contractCodec)): unknown[] {
  const seen: unknown[] = []
  for (const frame of frames)
    inbox.open(frame, ({ message: received }) => void seen.push((received as { number?: unknown }).number))
  return seen
}

t.test('pieces: messages of any size among small ones → all arrive, in order, in frames of at most 1 MB', async t => {
  const size = fc.oneof(
    fc.nat(2_000),
    fc.integer({ min: busMessageBytesMax - 400, max: busMessageBytesMax + 100 }),
    fc.integer({ min: 4 * pieceBytes - 200, max: 4 * pieceBytes + 10 }),
    fc.constant(2 ** 21 + 5)
  )
  fc.assert(
    fc.property(fc.array(size, { minLength: 1, maxLength: 6 }), fc.boolean(), (sizes, flushesEach) => {
      const { outbox, frames } = rig()
      for (const [number, bytes] of sizes.entries()) {
        t.ok(outbox.add(message(number, bytes)))
        if (flushesEach) outbox.flush()
      }
      outbox.flush()
      t.ok(frames.every(frame => frame.length <= 1024 * 1024))
      t.same(numbersIn(frames), [...sizes.keys()])
    }),
    { numRuns: 25 }
  )
})

t.test('pieces: the first message of a batch is too large → refused, and the next one is sent by the next flush', async t => {
  const { outbox, frames, refused } = rig()
  for (const number of [1, 2]) {
    t.notOk(outbox.add(message(0, wholeMessageBytesMax)))
    outbox.flush()
    outbox.add(message(number, 10))
    outbox.flush()
    t.equal(frames.length, number)
  }
  t.equal(refused.length, 2)
  t.same(numbersIn(frames), [1, 2])
})

t.test('pieces: the first message of a batch cannot be encoded → the next one is sent by the next flush', async t => {
  const { outbox, frames } = rig()
  t.throws(() => outbox.add(message(-1, 10)))
  outbox.flush()
  outbox.add(message(1, 10))
  outbox.flush()
  t.same(numbersIn(frames), [1])
})

t.test('pieces: duplicated and in any order → the message is reassembled', async t => {
  const { outbox, frames } = rig()
  outbox.add(message(7, 5 * pieceBytes))
  fc.assert(
    fc.property(fc.shuffledSubarray([...frames, ...frames.slice(1)], { minLength: 2 * frames.length - 1 }), shuffled => {
      const numbers = numbersIn(shuffled)
      t.ok(numbers.length >= 1 && numbers.every(number => number === 7))
    }),
    { numRuns: 10 }
  )
})

t.test(
  'pieces: many messages that lack a piece → later ones arrive, and the memory for waiting pieces stays bounded',
  async t => {
    const inbox = new Inbox(here, contractCodec)
    const { outbox, frames } = rig()
    for (let number = 0; number < 2 * piecedMessagesMax; number++) {
      outbox.add(message(number, busMessageBytesMax))
      frames.pop()
      t.same(numbersIn(frames.splice(0), inbox), [])
    }
    t.ok(inbox.waitingBytes <= limits.piecesWaitingBytesMax)
    t.ok(inbox.waitingBytes > 0)
    outbox.add(message(9_999, busMessageBytesMax))
    t.same(numbersIn(frames, inbox), [9_999])
  }
)

t.test('pieces: a receiver of an earlier version, which ignores the flag → it reads messages to an unknown actor', async t => {
  const { outbox, frames } = rig()
  outbox.add(message(1, busMessageBytesMax))
  const inbox = new Inbox(here, contractCodec, error => t.fail(error.message))
  const names: string[] = []
  for (const frame of frames) {
    frame[flagsAt] = 1
    inbox.open(frame, ({ to }) => void names.push(to.address))
  }
  t.equal(names.length, frames.length)
  t.ok(names.every(name => name === addressOf(here, 'piece')))
})

t.test('pieces: damaged pieces, and pieces from applications → dropped as malformed, and nothing throws', async t => {
  const { outbox, frames } = rig()
  outbox.add(message(1, busMessageBytesMax))
  const piece = frames[0]!.subarray(0, 200)
  fc.assert(
    fc.property(fc.nat(199), fc.nat(255), fc.integer({ min: 4, max: 200 }), (at, value, length) => {
      const broken = Buffer.from(piece.subarray(0, length))
      broken[at % length] = value
      numbersIn([broken])
    }),
    { numRuns: 500 }
  )
  const door = new Inbox(here, contractCodec, undefined, true)
  numbersIn(frames, door)
  t.equal(door.malformed, frames.length)
  t.equal(door.waitingBytes, 0)
})
