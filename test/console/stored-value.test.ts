import t from 'tap'
import { multipartOf } from '../../api/http/raw-routes.ts'
import { packJson, spreadJson } from '../../console/model/json-layout.ts'
import { encodedKey, keyText, shownKey } from '../../console/model/key-name.ts'
import { hexText, partsOf, type StoredValue, textOf, valueFrom } from '../../console/model/stored-value.ts'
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
  t.throws(() => partsOf(new Uint8Array(body).slice(0, 130), 0), /cut off/)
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
