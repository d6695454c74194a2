import t from 'tap'
import { anyValue } from '../../api/client/values/value-codec.ts'
import { guessedType } from '../../cli/text/pair-text.ts'
import { valueMembers } from '../../api/json-value.ts'

const type = 'application/json'
const text = '{"straße":[1,null]}'
const littleEndian = Buffer.from(`\ufeff${text}`, 'utf16le')

t.test('stored JSON with a byte-order mark → read as JSON at every door, and its bytes stay the same', async t => {
  for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`), littleEndian, Buffer.from(littleEndian).swap16()]) {
    const before = Buffer.from(bytes)
    t.equal(guessedType(bytes), type)
    t.equal(valueMembers(bytes, type), `"value":${text}`)
    t.strictSame(anyValue.decode(bytes, type), { straße: [1, null] })
    t.ok(bytes.equals(before))
  }
})

t.test('bytes that begin like a byte-order mark, but are not text → returned as bytes', async t => {
  for (const bytes of [Buffer.from([0xff, 0xfe, 0x31]), Buffer.from([0xff, 0xfe]), Buffer.from([0xfe, 0xff, 0xd8, 0x00])]) {
    t.equal(guessedType(bytes), 'application/octet-stream')
    t.match(valueMembers(bytes, type), /"encoding":"base64"/)
    t.strictSame(anyValue.decode(bytes, type), new Uint8Array(bytes))
  }
})
