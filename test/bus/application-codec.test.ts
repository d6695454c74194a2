import { deepStrictEqual } from 'node:assert'
import { inspect, isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { applicationCodec } from '../../bus/application-codec.ts'
import { type Codec, codecRegistry, Reader, Writer } from '../../bus/codec.ts'
import { limits } from '../../model/limits.ts'
import { fits, throwsWith } from '../patterns.ts'
import fc from '../properties.ts'
import { builtInValues } from './built-in-values.ts'

const codec = applicationCodec()

function bytesOf(value: unknown, sender = codec): Buffer {
  const writer = new Writer()
  const message = { kind: 'note', value }
  sender.write(message, writer)
  return writer.view()
}

function valueIn(bytes: Buffer, receiver: Codec = codec): unknown {
  return Reflect.get(receiver.read(new Reader().open(bytes)), 'value')
}

t.test('application codec: built-in types, nested in any way → they arrive as sent', async t => {
  for (const value of [...builtInValues, Buffer.from('a')])
    t.ok(isDeepStrictEqual(valueIn(bytesOf(value)), value), inspect(value))
  const values = fc.anything({ withBigInt: true, withMap: true, withSet: true, withTypedArray: true, maxDepth: 4 })
  fc.assert(fc.property(values, value => deepStrictEqual(valueIn(bytesOf(value)), value)))
})

t.test('application codec, and that of release 0.5.0 → the same bytes for plain values, and it reads all others', async t => {
  const earlier = codecRegistry()
  const plain = { list: [1, 1.5, 'é🔔', null, undefined, true], bytes: Buffer.from('a') }
  t.strictSame(bytesOf(plain), bytesOf(plain, earlier))
  const others = [new Set([1]), 7n, new Uint8Array([1]), -0, /a/g]
  t.strictSame(valueIn(bytesOf(others), earlier), valueIn(bytesOf(others, earlier), earlier))
  t.doesNotThrow(() => valueIn(bytesOf(builtInValues), earlier))
})

t.test('application codec: a function, a URL and a promise → sent as release 0.5.0 does, with one warning each', async t => {
  const warnings: string[] = []
  const sender = applicationCodec(text => warnings.push(text))
  const values = [() => {}, new URL('file:///a'), Promise.resolve(), 1n]
  for (let round = 0; round < 2; round++) t.strictSame(valueIn(bytesOf(values, sender)), [undefined, 'file:///a', {}, 1n])
  fits(t, warnings, [/^the message 'note' .* function, which arrives as undefined/, /URL, .* toJSON/, /Promise, .* plain object/])
})

t.test('application codec: a symbol, a cycle, or more levels than a receiver reads → the sender gets an error', async t => {
  const nested = (levels: number): unknown => (levels === 0 ? 1 : [nested(levels - 1)])
  const deepest = nested(limits.decodeDepthMax - 1)
  t.strictSame(valueIn(bytesOf(deepest)), deepest)
  const cycle = new Set()
  for (const value of [Symbol('a'), cycle.add(cycle), [deepest]])
    throwsWith(t, () => bytesOf(value), { name: 'TypeError', message: /^message 'note' / })
})

t.test('application codec: maps nested as deep as objects may be → they arrive as sent', async t => {
  const nested = (levels: number): unknown => (levels === 0 ? 1 : new Map([['inner', nested(levels - 1)]]))
  const deepest = nested(limits.decodeDepthMax - 1)
  t.ok(isDeepStrictEqual(valueIn(bytesOf(deepest)), deepest))
})

t.test('application codec: counts of the words constructor and toJSON → they arrive as sent', async t => {
  const counts = { constructor: 2, toJSON: 1 }
  t.strictSame(Object.entries(valueIn(bytesOf(counts)) as object), Object.entries(counts))
})

// This file must not load msgpackr's native decoder, which would keep the mark anyway.
t.test('application codec: long text that begins with a byte order mark → it and all beside it arrive as sent', async t => {
  const marked = `\ufeff${'é'.repeat(100)}`
  const value = { [marked]: [marked, '', [], {}, -1.5, 2 ** 40, null, undefined, true, Buffer.from('a')], last: builtInValues }
  t.ok(isDeepStrictEqual(valueIn(bytesOf(value)), value))
})

t.test('application codec: a class has only the name of a built-in type → its members arrive', async t => {
  for (const name of ['Map', 'Date', 'Uint8Array']) {
    class Namesake {
      readonly size = 1
      readonly [Symbol.toStringTag] = name
    }
    t.strictSame(valueIn(bytesOf(new Namesake())), { size: 1 })
  }
})
