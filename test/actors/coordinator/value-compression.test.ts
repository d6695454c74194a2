import t from 'tap'
import type { Compression } from '../../../model/versions/value-coding.ts'
import { plainVersion } from '../../../model/versions/value-coding.ts'
import type { VnodeMessage } from '../../../actors/vnode/vnode-protocol.ts'
import { emptyContext } from '../../../model/causal-context.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig } from './coordinator-rig.ts'

const json = Buffer.from(JSON.stringify(Array.from({ length: 40 }, (_, id) => ({ id, name: `name-${id}` }))))

function rigFor(compression: Compression): CoordinatorRig {
  const rig = new CoordinatorRig()
  rig.setBuckets({ b: { version: 1, writer: 'h1', properties: { compression } } })
  return rig
}

function siblingsIn(message: VnodeMessage) {
  if (message.kind !== 'replicate') throw new TypeError(`expected a replicate message, got ${message.kind}`)
  return decodeSiblings(message.siblings)
}

t.test('value compression: bucket with deflate, a put → all replicas get the same compressed bytes, marked as such', async t => {
  const rig = rigFor('deflate')
  rig.put({}, { value: json, contentType: 'application/json' })
  const [two, three] = [siblingsIn(rig.stores('h2')), siblingsIn(rig.stores('h3'))]
  t.same(encodeSiblings(two), encodeSiblings(three))
  const [stored] = two.versions
  t.equal(stored!.contentType, '\x01application/json')
  t.ok(stored!.value.length < json.length / 2)
  const plain = plainVersion(stored!)
  t.equal(plain.contentType, 'application/json')
  t.same(Buffer.from(plain.value), json)
  fits(t, rig.replies, [{ kind: 'written' }])
  t.same(rig.crashes, [])
})

t.test('value compression: bucket without it, or a value that does not shrink → stored as written', async t => {
  for (const [compression, value] of [
    ['none', json],
    ['deflate', Buffer.from('{"small":true}')],
    ['deflate', Buffer.from(Array.from({ length: 2_048 }, (_, at) => (at * 167 + (at >> 8) * 31) & 255))]
  ] as const) {
    const rig = rigFor(compression)
    rig.put({}, { value, contentType: 'application/json' })
    const [stored] = siblingsIn(rig.stores('h2')).versions
    t.equal(stored!.contentType, 'application/json')
    t.same(Buffer.from(stored!.value), value)
  }
})

t.test('value compression: bucket with deflate → conditional writes and reads work as without it', async t => {
  const rig = rigFor('deflate')
  const settle = (): void => {
    for (const host of ['h2', 'h3'])
      while (rig.vnodeRequests.some(request => request.host === host)) {
        const { kind } = rig.vnodeRequests.find(request => request.host === host)!.message
        rig.answer(host, kind === 'compare' ? { kind: 'same' } : { kind: 'stored', durability: 'flushed' })
      }
  }
  const reply = () => {
    settle()
    return rig.replies.splice(0)
  }
  rig.put({}, { value: json, contentType: 'application/json' })
  fits(t, reply(), [{ kind: 'written' }])
  rig.put({}, { value: json, mode: 'create' })
  fits(t, reply(), [{ kind: 'refused', fault: { code: 'key_exists' } }])
  rig.put({}, { value: json, ifMatch: 'abc', context: emptyContext })
  fits(t, reply(), [{ kind: 'refused', fault: { code: 'precondition_failed' } }])
  rig.put({}, { value: json, ifMatch: '*', ttlSeconds: 60 })
  fits(t, reply(), [{ kind: 'written' }])
  rig.get()
  const [got] = reply()
  if (got?.kind !== 'got') throw new TypeError('no answer')
  const { versions } = decodeSiblings(got.siblings)
  t.equal(versions.length, 1)
  t.ok(versions[0]!.expiresMs > 0)
  t.same(Buffer.from(plainVersion(versions[0]!).value), json)
})

t.test('value compression: a put whose content type begins with the internal mark → refused', async t => {
  const rig = rigFor('none')
  rig.put({}, { value: json, contentType: '\x01text/plain' })
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'bad_request' } }])
  t.same(rig.waiting, [])
})
