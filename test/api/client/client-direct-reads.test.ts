import t from 'tap'
import type { PeekRequest, StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { Peeked } from '../../../actors/vnode/peek-protocol.ts'
import type { Message } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { recordOf } from '../../actors/records.ts'
import { fits } from '../../patterns.ts'
import { Coordinators, got, ringOf } from './client-coordinators.ts'

const key = keyOfText('b', 'k')
const hosts = ['h1', 'h2', 'h3']
const nothing = new Uint8Array(0)

/** The answer of an owner that holds this record. */
function peekedOf({ slot, isDigest }: PeekRequest, siblings: Uint8Array, needed = 2): Peeked {
  const digest = isDigest && siblings.length > 0 ? digestOf(siblings) : 0
  return { kind: 'peeked', slot, needed, strength: 'strong', digest, siblings: isDigest ? nothing : siblings }
}

type AnyRequest = Message & { readonly kind: string }

function rigFor(
  peekAt: (peek: PeekRequest, host: string) => Message | undefined,
  coordinated: StoreReply = got({ siblings: recordOf(7, 9) })
) {
  const rig = new Coordinators(hosts, (request, at) => {
    const message = request as AnyRequest
    return message.kind === 'peek' ? peekAt(message as unknown as PeekRequest, at.split('.')[0]!) : coordinated
  })
  const core = rig.core({ view: ringOf(hosts), asksOwners: true })
  const kinds = (): string[] => rig.requests.map(({ request }) => (request as AnyRequest).kind)
  return { rig, core, kinds }
}

t.test(
  'direct read: R=2, two owners agree, one sends the record and one its digest → answered without a coordinator',
  async t => {
    const { rig, core, kinds } = rigFor(peek => peekedOf(peek, recordOf(7, 3)))
    t.same(await rig.settle(core.get(key, {}, 2_000)), got({ siblings: Buffer.from(recordOf(7, 3)) }))
    t.same(kinds(), ['peek', 'peek'])
    t.not(rig.requests[0]!.at, rig.requests[1]!.at)
    t.same(rig.requests.map(({ request }) => (request as unknown as PeekRequest).isDigest).sort(), [false, true])
    fits(t, core.figures(), { direct: 1, hedges: 0, waiting: 0 })
  }
)

t.test('direct read: the owners do not have the key → no value', async t => {
  const { rig, core } = rigFor(peek => peekedOf(peek, nothing))
  t.equal((await rig.settle(core.get(key, {}, 2_000))).siblings.length, 0)
  fits(t, core.figures(), { direct: 1 })
})

t.test('direct read: owners differ → a coordinator is asked, which merges and repairs', async t => {
  const { rig, core, kinds } = rigFor((peek, host) => peekedOf(peek, host === 'h2' ? recordOf(7, 2) : recordOf(7, 3)))
  for (let round = 0; round < 6; round++) await rig.settle(core.get(key, {}, 2_000))
  const requests = rig.requests.map(({ at, request }) => ({ at, kind: (request as AnyRequest).kind }))
  const coordinated = kinds().filter(kind => kind === 'get').length
  t.ok(coordinated > 0)
  t.equal(
    coordinated,
    requests.filter(({ at, kind }) => at === 'h2' && kind === 'peek').length,
    'a coordinator was asked whenever the stale owner was'
  )
  t.same(
    await rig.settle(core.get(key, { receipt: true }, 2_000)),
    got({ siblings: Buffer.from(recordOf(7, 9)) }),
    'receipts come from a coordinator'
  )
})

t.test('direct read: the bucket has r=3 → a coordinator is asked once, and from then on three owners', async t => {
  const { rig, core, kinds } = rigFor(peek => peekedOf(peek, recordOf(7, 3), 3))
  await rig.settle(core.get(key, {}, 2_000))
  t.same(kinds(), ['peek', 'peek', 'get'])
  const { answered } = await rig.settle(core.get(key, {}, 2_000))
  t.equal(answered, 3)
  t.same(kinds().slice(3), ['peek', 'peek', 'peek'])
})

t.test('direct read: an owner refuses, since its ring has changed → a coordinator is asked', async t => {
  const why = fault('unavailable', 'the ring has changed', { outcome: 'refused' })
  const { rig, core, kinds } = rigFor((peek, host) =>
    host === 'h2' ? { kind: 'refused', fault: why, epoch: '00000002' } : peekedOf(peek, recordOf(7, 3))
  )
  for (let round = 0; round < 3; round++) t.equal((await rig.settle(core.get(key, {}, 2_000))).kind, 'got')
  t.ok(kinds().includes('get'))
  fits(t, core.figures(), { waiting: 0 })
})

t.test('direct read: an owner is overloaded → a coordinator is asked after the pause that it requested', async t => {
  const why = fault('overloaded', 'too much', { outcome: 'refused', retryAfterMs: 50 })
  const { rig, core } = rigFor(() => ({ kind: 'refused', fault: why, epoch: '00000001' }))
  const startedMs = rig.clock.now()
  t.equal((await rig.settle(core.get(key, {}, 2_000))).kind, 'got')
  t.ok(rig.clock.now() - startedMs >= 50)
  fits(t, core.figures(), { waiting: 0 })
})

t.test('direct read: an owner is silent → the third one is asked, without a coordinator', async t => {
  const { rig, core, kinds } = rigFor((peek, host) => (host === 'h2' ? undefined : peekedOf(peek, recordOf(7, 3))))
  for (let round = 0; round < 3; round++) t.equal((await rig.settle(core.get(key, {}, 2_000))).answered, 2)
  t.notOk(kinds().includes('get'))
  fits(t, core.figures(), { direct: 3, waiting: 0 })
  t.ok(core.figures().hedges >= 1)
})

t.test('direct read: all owners are silent → a coordinator is asked within half the timeout', async t => {
  const { rig, core } = rigFor(() => undefined)
  const startedMs = rig.clock.now()
  t.equal((await rig.settle(core.get(key, {}, 2_000))).kind, 'got')
  t.ok(rig.clock.now() - startedMs <= 1_000)
})

t.test('direct read: an owner’s host is dead → a coordinator is asked at once', async t => {
  const { rig, core } = rigFor(peek => peekedOf(peek, recordOf(7, 3)))
  rig.kill('h2')
  for (let round = 0; round < 4; round++) t.equal((await rig.settle(core.get(key, {}, 2_000))).kind, 'got')
  fits(t, core.figures(), { waiting: 0, timeouts: 0 })
})

t.test('direct read: an answer arrives three times, and again after the end → it counts once', async t => {
  const { rig, core } = rigFor(() => undefined)
  const first = core.get(key, { replicas: 2 }, 2_000)
  let settled = false
  first.then(() => (settled = true)).catch(() => {})
  while (rig.requests.length < 2) {
    await new Promise(resolve => setImmediate(resolve))
    rig.clock.step(rig.clock.now() + 100)
  }
  const { at, request } = rig.requests[0]!
  const peek = request as unknown as PeekRequest
  for (let times = 0; times < 3; times++) rig.reply(at, peek.replyTo, peekedOf(peek, recordOf(7, 3)))
  rig.flush()
  rig.clock.run(rig.clock.now() + 5)
  await new Promise(resolve => setImmediate(resolve))
  t.notOk(settled, 'one owner is not enough')
  t.equal((await rig.settle(first)).siblings.length, recordOf(7, 9).length, 'the coordinator answers instead')
  rig.reply(at, peek.replyTo, peekedOf(peek, recordOf(7, 3)))
  rig.flush()
  rig.clock.run(rig.clock.now() + 5)
  fits(t, core.figures(), { waiting: 0, direct: 0 })
})
