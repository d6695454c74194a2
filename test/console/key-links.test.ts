import t from 'tap'
import { encodedKey, keyParameters, linkedKeys, textForGrants } from '../../console/model/key-name.ts'
import fc from '../properties.ts'

const linkTo = (encoded: string): string => new URLSearchParams(keyParameters(encoded)).toString()
const keysOf = (link: string): readonly string[] => linkedKeys(new URLSearchParams(link))

t.test('a link to a key → its text, with the encoding only if the key is binary or looks like base64url', async t => {
  t.equal(linkTo(encodedKey('alice')), 'key=alice')
  t.equal(linkTo(encodedKey('cart')), 'key=cart&encoding=text')
  t.equal(linkTo('_wA'), 'key=_wA&encoding=base64url')
})

t.test('any key → its link means only that key, and the link of an earlier release still leads to it', async t => {
  const odd = fc.constantFrom(' ', 'a+b c', '%41', '🔔?&#=', '\0', '\r\n', '\ufeffa', '..', 'YQ', 'YQ==')
  const texts = fc.oneof(odd, fc.string({ minLength: 1 })).map(text => Buffer.from(text))
  const property = fc.property(fc.oneof(texts, fc.uint8Array({ minLength: 1 })), bytes => {
    const key = Buffer.from(bytes).toString('base64url')
    return keysOf(linkTo(key)).join() === key && keysOf(`key=${key}`)[0] === key
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: 1_000 }))
})

t.test('a typed link → text, and also base64url only if encoding a key gives exactly that', async t => {
  for (const key of ['alice', 'bob', 'user:1', 'a/bc', 'ca rt', 'é', '=']) t.same(keysOf(`key=${key}`), [encodedKey(key)], key)
  t.same(keysOf('key=cart'), ['cart', 'Y2FydA'])
  t.same(keysOf('key=&encoding=text'), [])
})

t.test('a binary key that begins with text → grants are compared with that beginning', async t => {
  t.equal(textForGrants(Buffer.from('eu-\xff', 'latin1').toString('base64url')), 'eu-\ufffd')
  t.equal(textForGrants('not base64!'), '')
})
