import t from 'tap'
import { Outbox } from '../../bus/delivery/outbox.ts'
import { addressOf, type Bus, type Lane, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { creditMessageBytesMin } from '../../bus/delivery/credit.ts'
import { Inbox } from '../../bus/delivery/inbox.ts'
import { MemoryNetwork, type MemoryNetworkOptions } from '../../bus/memory/memory-bus.ts'
import { limits } from '../../model/limits.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { contractCodec, envelopeTo, type Numbered, numberedMessage, Recorder } from '../contract/bus-harness.ts'
import fc from '../properties.ts'

const a = threadAddressOf('a', 'data-0')
const b = threadAddressOf('b', 'data-0')
const window = 100_000
const held = 200_000
const size = 1_000
/** Approximate size of such a message in its frame, in bytes. */
const weight = 1_030

/** Number of the messages that `introduce` sends. */
const greeting = 4_000_000_000

/** Records the messages that a thread receives, and those of its own that were refused. */
class RefusalRecorder extends Recorder {
  readonly refusals: number[] = []
  refused(replyTo: Ref): void {
    this.refusals.push(replyTo.correlation)
  }
  get numbers(): number[] {
    return this.messages.map(message => (message as Numbered).number).filter(number => number !== greeting)
  }
}

class Pair {
  readonly clock = new VirtualClock()
  readonly network: MemoryNetwork
  readonly at = new Map<string, RefusalRecorder>()
  readonly bus = new Map<string, Bus>()

  constructor(options: Partial<MemoryNetworkOptions> = {}, seed = 1) {
    const random = new SeededRandom(seed)
    this.network = new MemoryNetwork({
      schedule: (delayMs, fn) => void this.clock.after(delayMs, fn),
      now: () => this.clock.now(),
      random: () => random.next(),
      codec: contractCodec,
      credit: { creditBytesMax: window, heldBytesMax: held },
      weather: { delayMinMs: 1, delayMaxMs: 1 },
      ...options
    })
    for (const thread of [a, b]) this.start(thread)
  }

  start(thread: typeof a): void {
    const end = this.network.bus(thread)
    const recorder = new RefusalRecorder()
    end.listen(recorder)
    this.bus.set(thread, end)
    this.at.set(thread, recorder)
  }

  /** Queues a message, which `flush` sends. */
  send(from: typeof a, to: typeof a, number: number, lane: Lane = 'data', budgetMs = 0, bytes = size): boolean {
    const replyTo = { address: addressOf(from, 'asker'), correlation: number, incarnation: 1 }
    const message = { ...numberedMessage(0, number, bytes), replyTo }
    return this.bus.get(from)!.send(envelopeTo({ address: addressOf(to, 'x') }, message, { lane, budgetMs }))
  }

  flush(thread: typeof a): void {
    this.bus.get(thread)!.flush()
  }

  /** Runs one turn of both threads each millisecond. */
  run(ms: number): void {
    for (let passed = 0; passed < ms; passed++) {
      this.clock.advance(1)
      for (const thread of [a, b]) this.flush(thread)
    }
  }

  /** Exchanges messages, so that each thread has an account for the other. */
  introduce(): void {
    this.send(a, b, greeting)
    this.send(b, a, greeting)
    this.run(3)
    this.send(a, b, greeting)
    this.run(3)
    for (const recorder of this.at.values()) recorder.envelopes.length = 0
  }
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index)

t.test(
  'credit: the receiver stalls → data is sent up to the credit, then held up to a limit, then refused; control passes',
  async t => {
    const pair = new Pair()
    pair.introduce()
    pair.network.pause('b')
    const bytesBefore = pair.bus.get(a)!.figures().bytesOut
    const accepted = range(0, 1_000).filter(number => {
      const isAccepted = pair.send(a, b, number)
      if (number % 10 === 0) pair.flush(a)
      return isAccepted
    })
    pair.flush(a)
    const sentBytes = pair.bus.get(a)!.figures().bytesOut - bytesBefore
    t.ok(sentBytes >= window - weight && sentBytes <= window + 12 * weight, `${sentBytes} bytes sent`)
    t.ok(accepted.length * weight >= window + held - weight && accepted.length * weight <= window + held + 12 * weight)
    t.same(accepted, range(0, accepted.length), 'accepted from the first on, without gaps')
    for (let number = 5_000; number < 5_050; number++) t.ok(pair.send(a, b, number, 'control'))
    pair.run(100)
    t.same(pair.at.get(a)!.refusals, [], 'held, not refused')
    pair.network.resume('b')
    pair.run(50)
    const numbers = pair.at.get(b)!.numbers
    t.same(
      numbers.filter(number => number < 5_000),
      accepted,
      'each accepted message arrives once, in order'
    )
    t.same(
      numbers.filter(number => number >= 5_000),
      range(5_000, 5_050)
    )
    t.ok(numbers.indexOf(5_000) < numbers.indexOf(accepted.at(-1)!), 'control overtakes held data')
  }
)

t.test('credit: the receiver stays stalled → held messages are refused, then new ones at once, until it resumes', async t => {
  const pair = new Pair()
  pair.introduce()
  pair.network.pause('b')
  const accepted = range(0, 200).filter(number => pair.send(a, b, number))
  t.equal(accepted.length, 200)
  pair.run(limits.creditAskMs * (limits.creditAsksMax + 1) + 20)
  const { refusals } = pair.at.get(a)!
  t.ok(refusals.length > 50 && refusals.length < 150)
  t.same(refusals, range(200 - refusals.length, 200), 'each held message once')
  t.notOk(pair.send(a, b, 201), 'refused at once')
  t.ok(pair.send(a, b, 202, 'control'))
  const bytesBefore = pair.bus.get(a)!.figures().bytesOut
  for (let number = 300; number < 1_300; number++) {
    pair.send(a, b, number)
    pair.run(1)
  }
  t.ok(pair.bus.get(a)!.figures().bytesOut - bytesBefore < 5_000, 'a second of refusals sends only credit requests')
  pair.network.resume('b')
  pair.run(limits.creditAskMs * 2)
  t.same(pair.at.get(b)!.numbers, [...range(0, 200 - refusals.length), 202])
  t.ok(pair.send(a, b, 203))
  pair.run(5)
  t.equal(pair.at.get(b)!.numbers.at(-1), 203)
})

t.test('credit: a slow receiver, held messages with 150 ms left → refused when they expire, not earlier', async t => {
  const pair = new Pair({ weather: { delayMinMs: 100, delayMaxMs: 100 } })
  pair.introduce()
  pair.run(500)
  pair.at.get(b)!.envelopes.length = 0
  // One window is sent every 200 ms, so three are sent within half a second.
  const accepted = range(0, 280).filter(number => pair.send(a, b, number, 'data', 150))
  pair.run(149)
  t.same(pair.at.get(a)!.refusals, [])
  pair.run(1_000)
  const { refusals } = pair.at.get(a)!
  t.ok(refusals.length > 150)
  t.same([...pair.at.get(b)!.numbers, ...refusals], accepted)
})

t.test('credit: requests and replies of equal size → no batches beyond these', async t => {
  const pair = new Pair()
  pair.introduce()
  const before = pair.bus.get(a)!.figures()
  for (let number = 0; number < 1_000; number++) {
    t.ok(pair.send(a, b, number))
    t.ok(pair.send(b, a, number))
    pair.run(3)
  }
  const after = pair.bus.get(a)!.figures()
  t.equal(after.batchesOut - before.batchesOut, 1_000)
  t.equal(after.batchesIn - before.batchesIn, 1_000)
})

t.test('credit: messages in one direction only → the receiver confirms each quarter of the window in a short frame', async t => {
  const pair = new Pair()
  const before = pair.bus.get(a)!.figures()
  for (let number = 0; number < 1_000; number++) {
    t.ok(pair.send(a, b, number))
    pair.run(3)
  }
  t.equal(pair.at.get(b)!.envelopes.length, 1_000)
  const notes = pair.bus.get(a)!.figures().batchesIn - before.batchesIn
  t.ok(notes >= 30 && notes <= Math.ceil((1_000 * weight) / (window / 4)), `${notes} notes`)
  t.same(pair.at.get(a)!.envelopes, [])
})

t.test('credit: messages without content → each counts as a minimum size, which limits how many are in flight', async t => {
  const pair = new Pair()
  pair.introduce()
  pair.network.pause('b')
  for (let number = 0; number < 5_000; number++) pair.send(a, b, number, 'data', 0, 0)
  pair.flush(a)
  pair.clock.advance(5)
  pair.network.resume('b')
  pair.clock.advance(0)
  const { length } = pair.at.get(b)!.envelopes
  const most = Math.ceil(window / creditMessageBytesMin)
  t.ok(length <= most && length >= most - 10, `${length} of ${most}`)
})

t.test('credit: the receiver restarts after all credit was used, then the sender restarts → messages pass again', async t => {
  const pair = new Pair()
  pair.introduce()
  pair.network.isolate('b')
  for (let number = 0; number < 150; number++) pair.send(a, b, number)
  pair.run(20)
  pair.start(b)
  pair.network.heal()
  pair.run(limits.creditAskMs * 2)
  t.ok(pair.at.get(b)!.envelopes.length > 40, 'held messages arrive')
  pair.start(a)
  for (let number = 1_000; number < 1_090; number++) t.ok(pair.send(a, b, number))
  pair.run(5)
  t.same(pair.at.get(b)!.numbers.slice(-90), range(1_000, 1_090))
})

t.test(
  'credit: random loss, duplicates, delays, reordering and restarts → once the network is healthy, all messages arrive',
  async () => {
    const event = fc.record({
      from: fc.constantFrom(a, b),
      what: fc.constantFrom('send', 'send', 'send', 'send', 'restart', 'cut', 'reconnect', 'pause', 'resume'),
      messages: fc.nat(150),
      ms: fc.nat(60)
    })
    await fc.assert(
      fc.asyncProperty(fc.array(event, { maxLength: 40 }), fc.nat(1_000), async (events, seed) => {
        const pair = new Pair({ weather: { delayMinMs: 1, delayMaxMs: 30, loss: 0.2, duplication: 0.2, reordering: 0.5 } }, seed)
        pair.introduce()
        let number = 0
        for (const { from, what, messages, ms } of events) {
          const to = from === a ? b : a
          const host = from === a ? 'a' : 'b'
          if (what === 'send') for (let i = 0; i < messages; i++) pair.send(from, to, number++)
          else if (what === 'restart') pair.start(from)
          else if (what === 'cut') pair.network.cut(host, host === 'a' ? 'b' : 'a')
          else if (what === 'reconnect') pair.network.mend(host, host === 'a' ? 'b' : 'a')
          else if (what === 'pause') pair.network.pause(host)
          else pair.network.resume(host)
          pair.run(ms)
        }
        for (const host of ['a', 'b']) pair.network.resume(host)
        pair.network.heal()
        pair.network.setWeather({ loss: 0, duplication: 0, reordering: 0 })
        // The first messages may still lack credit. They or a credit request restore it.
        for (const [from, to] of [[a, b] as const, [b, a] as const]) pair.send(from, to, number++)
        pair.run(limits.creditAskMs + 100)
        for (const [from, to] of [[a, b] as const, [b, a] as const]) {
          const first = number
          for (let i = 0; i < 90; i++) if (!pair.send(from, to, number++)) return false
          pair.run(100)
          const got = pair.at.get(to)!.numbers.filter(each => each >= first)
          if (got.length !== 90 || got.some((each, index) => each !== first + index)) return false
          if (pair.bus.get(from)!.isShort === true) return false
        }
        return true
      }),
      { numRuns: 60 }
    )
  }
)

t.test(
  'credit: a sender without a handler for late refusals → sends up to both limits together, and is refused at once beyond',
  async t => {
    const pair = new Pair()
    const bus = pair.network.bus(a)
    pair.bus.set(a, bus)
    const plain = new Recorder()
    bus.listen({ deliver: each => plain.deliver(each), delivered() {}, unreachable() {} })
    pair.introduce()
    pair.network.pause('b')
    const accepted = range(0, 1_000).filter(number => pair.send(a, b, number))
    pair.flush(a)
    t.ok(Math.abs(accepted.length * weight - window - held) < 12 * weight)
    pair.network.resume('b')
    pair.run(100)
    t.same(pair.at.get(b)!.numbers, accepted)
    t.ok(pair.send(a, b, 1_000))
  }
)

function framesOf(numbers: readonly number[]): Buffer[] {
  const frames: Buffer[] = []
  const outbox = new Outbox(a, contractCodec, (_, frame) => void frames.push(Buffer.from(frame.view())))
  for (const number of numbers) outbox.add(envelopeTo({ address: addressOf(b, 'x') }, numberedMessage(0, number)))
  outbox.flush()
  return frames
}

t.test('credit: a receiver of a release before 0.9.0 → finds the mark, the counts and the messages at their places', async t => {
  const [frame] = framesOf([1, 2])
  const noteAt = 4 + a.length
  t.equal(frame![noteAt], 0xaa)
  t.ok(frame!.readUInt32LE(noteAt + 33) >= 2 * creditMessageBytesMin, 'the total that was sent')
  const withoutNote = Buffer.concat([frame!.subarray(0, noteAt), frame!.subarray(noteAt + 45)]).fill(0, 2, 3)
  const recorder = new RefusalRecorder()
  new Inbox(b, contractCodec, error => t.fail(error.message)).open(withoutNote, each => recorder.deliver(each))
  t.strictSame(recorder.numbers, [1, 2])
})

t.test('credit: the other thread runs an earlier version, or is downgraded to it → no limit applies', async t => {
  const [withNote] = framesOf([1])
  const outbox = new Outbox(b, contractCodec, () => {}, { creditBytesMax: window, heldBytesMax: 0 })
  const inbox = new Inbox(b, contractCodec, error => t.fail(error.message), false, outbox.ledger)
  const sendOne = (): boolean => outbox.add(envelopeTo({ address: addressOf(a, 'x') }, numberedMessage(0, 1, size)))
  const old = Buffer.from([0xca, 1, 0, a.length, ...Buffer.from(a)])
  inbox.open(old, () => {})
  for (let i = 0; i < 1_000; i++) t.ok(sendOne())
  outbox.flush()
  inbox.open(withNote!, () => {})
  const accepted = range(0, 1_000).filter(sendOne).length
  t.ok(accepted > 90 && accepted < 110, `${accepted} of 1,000`)
  inbox.open(old, () => {})
  for (let i = 0; i < 1_000; i++) t.ok(sendOne())
})

t.test(
  'credit: notes that are cut short or have impossible numbers → nothing throws, and the account stays plausible',
  async () => {
    const [frame] = framesOf([1])
    fc.assert(
      fc.property(fc.uint8Array({ minLength: 16, maxLength: 16 }), fc.nat(80), (numbers, cut) => {
        const outbox = new Outbox(b, contractCodec, () => {}, { creditBytesMax: window })
        const inbox = new Inbox(b, contractCodec, () => {}, false, outbox.ledger)
        for (let i = 0; i < 200; i++) outbox.add(envelopeTo({ address: addressOf(a, 'x') }, numberedMessage(0, i, size)))
        outbox.flush()
        const bad = Buffer.from(frame!)
        bad.set(numbers, bad.indexOf('credit', bad.indexOf('credit') + 1) + 10)
        inbox.open(bad.subarray(0, bad.length - cut), () => {})
        outbox.settle()
        const account = outbox.ledger.open(a)
        return account.inFlight <= 200 * weight
      })
    )
  }
)
