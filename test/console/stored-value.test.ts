import t from 'tap'
import { multipartOf } from '../../api/http/raw-routes.ts'
import { changesOf } from '../../console/model/bucket-changes.ts'
import { packJson, spreadJson } from '../../console/model/json-layout.ts'
import { encodedKey, keyText, shownKey } from '../../console/model/key-name.ts'
import {
  differenceOf,
  hexText,
  partsOf,
  previewText,
  type StoredValue,
  textOf,
  typedJson,
  valueFrom
} from '../../console/model/stored-value.ts'
import { bucketDefaults } from '../../model/bucket-properties.ts'
import fc from '../properties.ts'

const valueOf = (text: string, contentType: string): StoredValue => ({ bytes: new TextEncoder().encode(text), contentType })

t.test('JSON → spread over lines and packed again, it is the same text', async t => {
  const text = '{"n":12345678901234567890.10,"b":[],"a":{},"b":[1,"x, {}\\\\\\" ]",null],"":-0}'
  t.equal(packJson(spreadJson(text)), text)
  t.equal(spreadJson('{"a":[1,{}]}'), '{\n  "a": [\n    1,\n    {}\n  ]\n}')
  t.equal(packJson(' { "a" :\n1 } '), '{"a":1}')
})

t.test('JSON, any value → spread and packed, it is the same text', async () => {
  fc.assert(fc.property(fc.json(), text => packJson(spreadJson(text)) === packJson(text)))
})

t.test('siblings, as a host sends them → the same bytes and types, and when they expire', async t => {
  const values = [valueOf('{"a":1}', 'application/json'), valueOf('\r\n\r\n--x\r\n', 'text/plain'), valueOf('', 'image/png')]
  const siblings = values.map(({ bytes, contentType }, at) => ({ value: bytes, contentType, expiresMs: at === 1 ? 9_500 : 0 }))
  const { body } = multipartOf(siblings as unknown as Parameters<typeof multipartOf>[0], 2_000)
  const read = partsOf(new Uint8Array(body), 100_000)
  t.strictSame(
    read.map(({ bytes, contentType }) => ({ bytes, contentType })),
    values
  )
  t.same(
    read.map(({ expiresMs }) => expiresMs),
    [0, 108_000, 0]
  )
  t.throws(() => partsOf(new Uint8Array(body).slice(0, 130), 0), /truncated/)
})

t.test('a value → text if a person can read it; an edited text → bytes of the same type', async t => {
  t.strictSame(textOf(valueOf('[1]', 'application/json')), { text: '[\n  1\n]', isJson: true })
  t.strictSame(textOf(valueOf('[1', 'application/json')), { text: '[1', isJson: false })
  t.strictSame(textOf(valueOf('é\0', 'text/plain')), { text: 'é\0', isJson: false })
  t.equal(textOf(valueOf('a\0', 'application/octet-stream')), undefined)
  t.equal(textOf({ bytes: new Uint8Array([0xff]), contentType: 'text/plain' }), undefined)
  t.strictSame(valueFrom('[1, 2]', valueOf('', 'application/json')), valueOf('[1,2]', 'application/json'))
  t.strictSame(valueFrom('[1, 2]', valueOf('', 'text/plain')), valueOf('[1, 2]', 'text/plain'))
  t.match(valueFrom('[1', valueOf('', 'application/json')), /not valid JSON/)
  t.equal(hexText(new TextEncoder().encode('Hello\n'), 4), `48 65 6c 6c${' '.repeat(37)}Hell`)
})

t.test('keys: any bytes → base64url and back; keys that are not text are shown in base64url', async t => {
  for (const key of ['a', 'users/é', '..', '\0', '🔔?&#']) t.equal(keyText(encodedKey(key)), key)
  t.equal(encodedKey('a/b?é'), Buffer.from('a/b?é').toString('base64url'))
  t.equal(keyText('_wA'), undefined)
  t.equal(shownKey('_wA'), '_wA (base64url)')
  t.equal(shownKey(encodedKey('a\nb')), 'a\\nb')
})

t.test('a preview → one line of text, also if the cut splits a character; other bytes have none', async t => {
  const preview = (bytes: Buffer, length: number, type: string) =>
    previewText({
      beginning_base64: bytes.toString('base64', 0, length),
      content_type: type,
      bytes: bytes.length,
      ttl: null,
      siblings: 1
    })
  t.equal(preview(Buffer.from('{ "a":\n 1 }'), 120, 'application/json'), '{"a":1}')
  t.equal(preview(Buffer.from('a\n b🔔'), 7, 'text/plain'), 'a b…')
  t.equal(preview(Buffer.from([0x89, 0x50, 0, 0, 0, 0]), 5, 'image/png'), undefined)
})

t.test('two siblings → the lines that only one has; without them, the rest is in the other, in order', async t => {
  t.same(differenceOf(spreadJson('[1,2,3,4]'), spreadJson('[0,1,3]')), { added: new Set([2, 4]), missing: 1 })
  const long = (line: string): string => `top\n${`${line}\n`.repeat(2_000)}end`
  t.equal(differenceOf(long('a'), long('b')).added.size, 2_000)
  const lines = fc.array(fc.constantFrom('a', 'b', 'c', ''), { minLength: 1 })
  fc.assert(
    fc.property(lines, lines, (own, others) => {
      const { added, missing } = differenceOf(own.join('\n'), others.join('\n'))
      const common = own.filter((_, at) => !added.has(at))
      const found = others.reduce((count, line) => count + Number(common[count] === line), 0)
      return found === common.length && missing === others.length - found
    })
  )
})

t.test('typed input → JSON as it is, with all its digits; anything else as a string', async t => {
  t.same(['12345678901234567890', '"7"', 'a "b"', '1,"set":2'].map(typedJson), [
    '12345678901234567890',
    '"7"',
    '"a \\"b\\""',
    '"1,\\"set\\":2"'
  ])
})

t.test('the form of properties → only what has changed; an emptied field resets; a preset replaces r and w', async t => {
  const listed = { bucket: 'b', properties: { ...bucketDefaults, ttl: 60, r: 1 }, own: ['ttl', 'r'] }
  t.strictSame(changesOf(listed, { ttl: '60', n: '', merge: '7', w: ' 2 ', r: '', rate: '1e3' }), {
    r: null,
    w: 2,
    rate: '1e3',
    merge: '7'
  })
  t.strictSame(changesOf(listed, { preset: 'balanced', w: '2' }), { preset: 'balanced' })
})
