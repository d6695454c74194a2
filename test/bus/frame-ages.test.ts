import t from 'tap'
import { hostCodec } from '../../actors/wire.ts'
import { addressOf, type Envelope, refTo, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import type { Codec } from '../../bus/codec.ts'
import { Inbox } from '../../bus/delivery/inbox.ts'
import { Outbox } from '../../bus/delivery/outbox.ts'
import { flagsAt, hasTimes } from '../../bus/encoding/frame.ts'
import { limits } from '../../model/limits.ts'
import { contractCodec, type Numbered, numberedMessage } from '../contract/bus-harness.ts'
import fc from '../properties.ts'

const codec: Codec = { ...contractCodec, isPerishable: () => true }
const budgetMs = 2_000

/** A thread whose frames stay on their way until the test has the other one read them. */
class End {
  readonly thread: ThreadAddress
  readonly frames: Buffer[] = []
  readonly got: Envelope[] = []
  readonly outbox: Outbox
  readonly #inbox: Inbox
  nowMs: number
  hasStoodStill = false

  constructor(host: string, nowMs: number, life = 1) {
    this.thread = threadAddressOf(host, 'data-0')
    this.nowMs = nowMs
    const options = { life, now: () => this.nowMs }
    this.outbox = new Outbox(this.thread, codec, (_, frame) => void this.frames.push(Buffer.from(frame.view())), options)
    this.#inbox = new Inbox(this.thread, codec, undefined, false, this.outbox.ledger, () => this.hasStoodStill)
  }

  add(other: End, { atMs = this.nowMs, bytes = 1, number = 0, budget = budgetMs } = {}): void {
    const to = refTo(addressOf(other.thread, 'x'))
    this.outbox.add({
      to,
      lane: 'data',
      budgetMs: budget,
      traceparent: undefined,
      message: numberedMessage(0, number, bytes),
      atMs
    })
  }

  /** @returns the ages of what this has delivered, to the nearest 10 ms */
  read(other: End, caller?: string): number[] {
    const before = this.got.length
    other.outbox.flush()
    for (const frame of other.frames.splice(0)) this.#inbox.open(frame, each => this.got.push(each), false, caller)
    this.outbox.settle()
    return this.got.slice(before).map(({ ageMs }) => Math.round(ageMs! / 10) * 10)
  }
}

function strangers() {
  const [a, b] = [new End('a', 7_000_000), new End('b', 500)]
  const pass = (ms: number): void => [a, b].forEach(end => (end.nowMs += ms))
  return { a, b, pass }
}

/** What arrives at once, and what arrives after a round trip. */
function exchange(a: End, b: End): number[][] {
  const first = b.read(a)
  a.read(b)
  return [first, b.read(a)]
}

function acquainted() {
  const pair = strangers()
  pair.a.add(pair.b)
  exchange(pair.a, pair.b)
  return pair
}

t.test('ages: the first frames of a sender are held up → they arrive after a round trip, in order, with their ages', async t => {
  const { a, b, pass } = strangers()
  for (const ms of [4_000, 1_000]) {
    a.add(b)
    pass(ms)
  }
  t.strictSame(exchange(a, b), [[], [5_000, 1_000]])
})

for (const bytes of [1, 2 * limits.busMessageBytesMax])
  t.test(
    `ages: a known sender froze before it encoded ${bytes} bytes → that time counts, but not for its next message`,
    async t => {
      const { a, b, pass } = acquainted()
      const atMs = a.nowMs
      pass(3_000)
      a.add(b, { atMs, bytes })
      a.add(b)
      t.strictSame(exchange(a, b), [[], [3_000, 0]])
    }
  )

t.test("ages: an operator's order to an actor → perishable like a write; a copy of a record is not", async t => {
  const kinds = ['put', 'delete', 'set-bucket', 'change-user', 'replicate', 'vote', 'get']
  t.strictSame(
    kinds.filter(kind => hostCodec().isPerishable!({ kind })),
    kinds.slice(0, 4)
  )
})

t.test('ages: a message waits for credit → that time counts', async t => {
  const { a, b, pass } = acquainted()
  while (!a.outbox.isShort) a.add(b, { bytes: 500_000 })
  pass(1_500)
  t.strictSame(exchange(a, b)[1]!.at(-1), 1_500)
})

t.test('ages: a day without frames → the clocks are compared again, and the drift costs the message nothing', async t => {
  const { a, b, pass } = acquainted()
  pass(86_400_000)
  b.nowMs += 20_000
  a.add(b)
  t.strictSame(exchange(a, b), [[], [0]])
})

for (const gainMs of [3_000, -3_000])
  for (const heldMs of [0, 2_500, 6_000])
    t.test(
      `ages: the sender's clock gains ${gainMs} ms in an idle 40 s, and a write waits ${heldMs} ms → its true age`,
      async t => {
        const { a, b, pass } = acquainted()
        pass(40_000)
        a.nowMs += gainMs
        a.add(b)
        pass(heldMs)
        t.strictSame(exchange(a, b), [[], [heldMs]])
        a.add(b)
        t.strictSame(b.read(a), [0], 'the next one does not wait')
      }
    )

t.test("ages: the receiver stands still just as long as the sender's clock has gained → the write has its true age", async t => {
  const { a, b, pass } = acquainted()
  pass(40_000)
  a.nowMs += 3_000
  a.add(b, { budget: 0 })
  a.outbox.flush()
  a.add(b)
  pass(3_000)
  b.hasStoodStill = true
  b.read(a)
  b.hasStoodStill = false
  a.read(b)
  t.strictSame(b.read(a), [3_000])
})

t.test('ages: a sender with a fast clock keeps writing while its frames are held up → none seems younger than it is', async t => {
  const { a, b, pass } = acquainted()
  for (let count = 0; count < 30; count++) {
    a.add(b)
    a.outbox.flush()
    pass(1_200)
    a.nowMs += 100
  }
  t.strictSame(exchange(a, b), [[], Array.from({ length: 30 }, (_, at) => (30 - at) * 1_300)])
})

t.test('ages: a write is on time after an idle 40 s → it does not wait', async t => {
  const { a, b, pass } = acquainted()
  pass(40_000)
  a.add(b)
  t.strictSame(b.read(a), [20])
})

t.test('ages: a receiver has doubted the clocks, and the sender restarts → both ways, ages are still right', async t => {
  const { a, b, pass } = acquainted()
  pass(40_000)
  a.add(b)
  pass(1_000)
  exchange(a, b)
  b.add(a)
  pass(300)
  t.strictSame(exchange(b, a).flat(), [300])
  const next = new End('a', 0, 99)
  b.add(next, { budget: 0 })
  next.read(b)
  next.add(b)
  b.nowMs += 400
  next.nowMs += 400
  t.strictSame(exchange(next, b).flat(), [400])
  next.add(b)
  b.nowMs += 400
  t.strictSame(b.read(next), [400])
})

for (const nowMs of [0, 1e9])
  t.test(`ages: the receiver restarts with a clock at ${nowMs} → what was known of the old one is not used`, async t => {
    const { a, b, pass } = acquainted()
    a.add(b)
    pass(700)
    t.strictSame(exchange(a, new End('b', nowMs, 99)), [[], [700]])
  })

for (const awake of ['a', 'b'] as const)
  t.test(`ages: only the clock of ${awake} runs for a minute → they are right again after one reply`, async t => {
    const pair = acquainted()
    const { a, b, pass } = pair
    pair[awake].nowMs += 60_000
    a.add(b)
    b.read(a)
    b.add(a, { budget: 0 })
    a.read(b)
    a.add(b)
    pass(900)
    t.strictSame(exchange(a, b).flat().at(-1), 900)
  })

t.test('ages: a round trip of 400 ms → only the first message waits for one', async t => {
  const { a, b, pass } = strangers()
  const travel = (from: End, to: End): number[] => (pass(200), to.read(from))
  a.add(b)
  t.strictSame([travel(a, b), travel(b, a), travel(a, b)], [[], [], [800]])
  pass(6_000)
  a.add(b)
  t.strictSame(travel(a, b), [400])
})

t.test('ages: a sender has greeted, and dates a message only as it leaves → it arrives at once, as new', async t => {
  const { a, b, pass } = strangers()
  const hasAnswered = a.outbox.greet(b.thread)
  t.notOk(hasAnswered())
  exchange(a, b)
  t.ok(hasAnswered())
  const to = refTo(addressOf(b.thread, 'x'))
  a.outbox.add({ to, lane: 'data', budgetMs, traceparent: undefined, message: numberedMessage(0, 0, 1) })
  pass(3_000)
  t.strictSame(b.read(a), [0])
})

t.test('ages: a distant sender has greeted → its first message needs no second round trip', async t => {
  const { a, b, pass } = strangers()
  const travel = (from: End, to: End): number[] => (pass(150), to.read(from))
  a.outbox.greet(b.thread)
  t.strictSame([travel(a, b), travel(b, a), travel(a, b)], [[], [], []])
  t.strictSame(b.frames, [], 'the greeting has ended')
  a.add(b, { budget: 500 })
  t.strictSame(travel(a, b), [300])
})

t.test('ages: the receiver forgets its many senders while a message waits for its age → it still arrives', async t => {
  const { a, b } = strangers()
  a.add(b)
  b.read(a)
  b.outbox.ledger.clear()
  t.strictSame(exchange(a, b), [[], [0]])
})

t.test(
  "ages: another user answers under the sender's address → the message is not delivered with that user's rights",
  async t => {
    const { a, b } = strangers()
    a.add(b)
    b.read(a, 'reader')
    a.read(b)
    t.strictSame(b.read(a, 'admin'), [])
  }
)

t.test('ages: a sender never answers → beyond the limit its messages count as too old, and later the room is free', async t => {
  const { a, b, pass } = strangers()
  for (let count = 0; count <= limits.undatedMessagesMax; count++) a.add(b)
  t.strictSame(b.read(a), [budgetMs])
  pass(limits.requestTimeoutMsMax)
  b.frames.length = 0
  const other = new End('c', 0)
  other.add(b)
  t.strictSame(exchange(other, b), [[], [0]])
})

t.test('ages: a frame of a release before 0.9.0 → delivered at once, without an age', async t => {
  const { a, b } = strangers()
  a.add(b)
  a.outbox.flush()
  a.frames[0]![flagsAt]! &= ~hasTimes
  b.read(a)
  t.strictSame([b.got.map(({ ageMs }) => ageMs), b.frames], [[undefined], []])
})

t.test('ages: any delays and losses, and clocks that drift → no message seems younger than it is', async () => {
  const step = fc.tuple(fc.constantFrom('send', 'reply', 'forth', 'back', 'lose'), fc.constantFrom(0, 1, 90, 3_000))
  fc.assert(
    fc.property(fc.array(step, { minLength: 30, maxLength: 80 }), fc.constantFrom(0.9996, 1, 1.0004), (steps, rate) => {
      const { a, b } = strangers()
      const sentMs: number[] = []
      for (const [what, ms] of steps) {
        a.nowMs += ms * rate
        b.nowMs += ms
        if (what === 'send') a.add(b, { number: sentMs.push(b.nowMs) - 1 })
        else if (what === 'reply') b.add(a, { budget: 0 })
        else if (what === 'forth') b.read(a)
        else if (what === 'back') a.read(b)
        else b.frames.pop()
      }
      return b.got.every(({ message, ageMs, atMs }) => ageMs! + 1 >= (atMs! - sentMs[(message as Numbered).number]!) * 0.998)
    })
  )
})
