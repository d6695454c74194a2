import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import {
  refTo,
  addressOf,
  type Envelope,
  type Message,
  type Receiver,
  type ThreadAddress,
  threadAddressOf
} from '../../bus/bus.ts'
import { PortBus as ExportedBus } from '../../runtime/index.ts'
import { PortBus, PortExchange, portUnconfirmedMax } from '../../runtime/threads/port-bus.ts'
import { fits } from '../patterns.ts'

const a = threadAddressOf('h', 'a')
const b = threadAddressOf('h', 'b')

class Recorder implements Receiver {
  readonly envelopes: Envelope[] = []
  readonly gone: ThreadAddress[] = []
  batches = 0
  deliver(envelope: Envelope): void {
    this.envelopes.push(envelope)
  }
  delivered(): void {
    this.batches += 1
  }
  unreachable(thread: ThreadAddress): void {
    this.gone.push(thread)
  }
}

function envelope(to: ThreadAddress, message: Message, rest: Partial<Envelope> = {}): Envelope {
  const ref = refTo(addressOf(to, 'x'))
  return { to: ref, lane: 'data', budgetMs: 0, traceparent: undefined, message, ...rest }
}

/** Both ends are in one thread, which makes no difference to ports. */
function pair(t: Test, Sender = PortBus): { exchange: PortExchange; busA: PortBus; busB: PortBus; atA: Recorder; atB: Recorder } {
  const exchange = new PortExchange()
  const [busA, busB] = [new Sender(a, exchange.attach(a)), new PortBus(b, exchange.attach(b))]
  const [atA, atB] = [new Recorder(), new Recorder()]
  busA.listen(atA)
  busB.listen(atB)
  t.teardown(async () => {
    await Promise.all([busA.close(), busB.close()])
    exchange.close()
  })
  return { exchange, busA, busB, atA, atB }
}

t.test('port bus: several messages in one turn → they arrive as one batch, unchanged and in order', async t => {
  const { busA, atB } = pair(t)
  const to = { address: addressOf(b, 'y'), correlation: 7, incarnation: 3 }
  const replyTo = { address: addressOf(a, 'z'), correlation: 9, incarnation: 2 }
  const message = { kind: 'put', replyTo, bytes: new Uint8Array([1, 2, 3]), map: new Map([['k', 1]]) } as Message
  const sent: Envelope[] = [
    { to, lane: 'control', budgetMs: 250, traceparent: '00-x', message },
    envelope(b, { kind: 'second' }),
    envelope(b, { kind: 'third' })
  ]
  for (const one of sent) t.ok(busA.send(one))
  busA.flush()
  await until('the batch', () => atB.batches > 0)
  t.same(atB.envelopes, sent)
  t.equal(atB.batches, 1)
  fits(t, busA.figures(), { messagesOut: 3, batchesOut: 1, refused: 0 })
})

t.test('port bus: both ends start to send at once → each receives everything, in order', async t => {
  const { busA, busB, atA, atB } = pair(t)
  for (let i = 0; i < 300; i += 1) {
    busA.send(envelope(b, { kind: `${i}` }))
    busB.send(envelope(a, { kind: `${i}` }))
    if (i % 7 === 0) {
      busA.flush()
      busB.flush()
    }
    if (i % 50 === 0) await new Promise(resolve => setImmediate(resolve))
  }
  busA.flush()
  busB.flush()
  await until('all messages arrived', () => atA.envelopes.length === 300 && atB.envelopes.length === 300)
  for (const at of [atA, atB]) t.ok(at.envelopes.every((one, i) => one.message.kind === `${i}`))
})

t.test('port bus: no thread of that name, or a closed one → the sender gets a hint; its successor is reached again', async t => {
  const { exchange, busA, busB, atA, atB } = pair(t)
  busA.send(envelope(threadAddressOf('h', 'nobody'), { kind: 'lost' }))
  busA.flush()
  await until('the hint', () => atA.gone.length === 1)
  busA.send(envelope(b, { kind: 'first' }))
  busA.flush()
  await until('the first', () => atB.envelopes.length === 1)
  await busB.close()
  await until('the hint', () => atA.gone.includes(b))
  const restarted = new PortBus(b, exchange.attach(b))
  const atRestarted = new Recorder()
  restarted.listen(atRestarted)
  t.teardown(() => restarted.close())
  busA.send(envelope(b, { kind: 'second' }))
  busA.flush()
  await until('the second', () => atRestarted.envelopes.length === 1)
  t.equal(atRestarted.envelopes[0]?.message.kind, 'second')
})

t.test('port bus: a message that cannot be cloned → dropped and counted; the rest of its batch arrives', async t => {
  const { busA, busB, atB } = pair(t)
  busA.send(envelope(b, { kind: 'hello' }))
  busA.flush()
  await until('the introduction', () => atB.envelopes.length === 1)
  busA.send(envelope(b, { kind: 'good' }))
  busA.send(envelope(b, { kind: 'bad', work: () => undefined } as Message))
  busA.send(envelope(b, { kind: 'good too' }))
  busA.flush()
  await until('the others', () => atB.envelopes.length === 3)
  t.same(
    atB.envelopes.map(one => one.message.kind),
    ['hello', 'good', 'good too']
  )
  t.equal(busA.figures().malformed, 1)
  t.ok(busB.connected)
})

/** What arrives of a value, if `change` runs between its send and the flush. */
async function arrived<T>(t: Test, value: T, change: (value: T) => unknown): Promise<T> {
  const { busA, atB } = pair(t, ExportedBus)
  const message = { kind: 'value', value }
  busA.send(envelope(b, message))
  change(value)
  busA.flush()
  await until('the message', () => atB.envelopes.length > 0)
  return (atB.envelopes[0]!.message as typeof message).value
}

t.test('port bus of applications: a value changes after its send → it arrives as it was', async t => {
  const check = async <T>(value: T, change: (value: T) => unknown) => {
    const before = structuredClone(value)
    t.strictSame(await arrived(t, value, change), before)
  }
  class Basket {
    items = [1]
  }
  await check({ lists: [[1]] }, ({ lists }) => lists[0]!.pop())
  await check(new Map([['a', [1]]]), map => map.get('a')!.pop())
  await check(new Set([[1]]), set => [...set][0]!.pop())
  await check(new Date(0), date => date.setTime(1))
  await check(Buffer.from('abc'), bytes => bytes.fill(0))
  await check(new Float64Array([1.5]), numbers => numbers.fill(0))
  await check(new Basket(), ({ items }) => items.pop())
  t.equal((await arrived(t, /b/.exec('ab')!, match => match.index++)).index, 1)
})

t.test('port bus of applications: a cycle and shared memory → kept; a view → only its own bytes are sent', async t => {
  const cycle: unknown[] = []
  cycle.push(cycle)
  const sent = { cycle, shared: new Int32Array(new SharedArrayBuffer(4)), chunk: Buffer.alloc(100_000).subarray(10, 20) }
  const copy = await arrived(t, sent, () => {})
  sent.shared[0] = 7
  t.strictSame([copy.cycle[0] === copy.cycle, copy.shared[0], copy.chunk.buffer.byteLength], [true, 7, 10])
})

t.test('port bus of applications: a value that cannot be copied → counted, and send does not throw', async t => {
  const { busA } = pair(t, ExportedBus)
  busA.send(envelope(b, { kind: 'bad', value: new WeakMap() } as Message))
  fits(t, busA.figures(), { malformed: 1, messagesOut: 0 })
})

t.test('I24: port bus: a receiver confirms nothing → sends over the limit are refused until it does', async t => {
  const { busA, atB } = pair(t)
  let taken = 0
  for (let i = 0; i < portUnconfirmedMax + 10; i += 1) {
    if (busA.send(envelope(b, { kind: 'x' }))) taken += 1
    if (i % 1_000 === 0) busA.flush()
  }
  busA.flush()
  t.equal(taken, portUnconfirmedMax)
  t.equal(busA.figures().refused, 10)
  t.ok(busA.send(envelope(b, { kind: 'c' }, { lane: 'control' })), 'control messages are still accepted')
  busA.flush()
  await until('all messages arrived', () => atB.envelopes.length === portUnconfirmedMax + 1)
  await until('new sends are accepted', () => busA.send(envelope(b, { kind: 'x' })))
})

t.test('port bus: a second receiver, or a send after close() → refused', async t => {
  const { busA } = pair(t)
  t.throws(() => busA.listen(new Recorder()), /already has a receiver/)
  await busA.close()
  t.notOk(busA.send(envelope(b, { kind: 'x' })))
  t.notOk(busA.connected)
})
