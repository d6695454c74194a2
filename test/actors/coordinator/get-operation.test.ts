import t from 'tap'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import { fault } from '../../../model/fault.ts'
import { live } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, recordBy, type RigOptions } from './coordinator-rig.ts'

const rigOf = (options: RigOptions = {}): CoordinatorRig => new CoordinatorRig({ ...options, hasNoLists: true })

const sameRecord: VnodeReply = { kind: 'same' }
const record = (siblings: Uint8Array): VnodeReply => ({ kind: 'record', siblings })
const noRecord = new Uint8Array(0)

/** The two other owners: first the one that a read with R=2 has asked, then the one that it has not. */
function otherOwners(rig: CoordinatorRig): readonly [string, string] {
  return rig.vnodeRequests[0]?.host === 'h2' ? ['h2', 'h3'] : ['h3', 'h2']
}

function values(reply: unknown): string[] {
  const { siblings } = reply as { siblings: Uint8Array }
  return siblings.length === 0 ? [] : live(decodeSiblings(siblings)).map(({ value }) => Buffer.from(value).toString())
}

t.test('get: N=3 R=2, all owners up → one other owner is asked to compare, and its answer completes the quorum', async t => {
  const rig = rigOf()
  rig.get()
  t.equal(rig.vnodeRequests.length, 1)
  const [first] = otherOwners(rig)
  fits(t, rig.answer(first, sameRecord), { kind: 'compare', digest: 0 })
  fits(t, rig.replies, [{ kind: 'got', strength: 'strong', answered: 2, differed: false }])
  t.same(values(rig.replies[0]), [])
  t.equal(rig.inFlight, 0)
  t.same(rig.crashes, [])
})

t.test('get: N=3 R=2, the other owner has a different record → they are merged, and this host’s replica is repaired', async t => {
  const rig = rigOf()
  rig.get()
  const [first] = otherOwners(rig)
  rig.answer(first, record(recordBy('h2', 1, 'theirs')))
  t.same(values(rig.replies[0]), ['theirs'])
  fits(t, rig.replies, [{ differed: true }], 'only one of the two may have the value')
  t.same(rig.waiting, [], 'the up-to-date replica is not repaired')
  t.ok(rig.disk.pairs(0)?.has(key), 'this host’s replica is repaired')
  t.equal(rig.inFlight, 0)
})

t.test('get: N=3 R=2, one owner down → the other two make a quorum, and no fallback is asked', async t => {
  const rig = rigOf({ states: { h3: 'down' } })
  rig.get()
  t.same(rig.waiting, ['h2 compare'])
  rig.answer('h2', sameRecord)
  fits(t, rig.replies, [{ kind: 'got', strength: 'strong', answered: 2 }])
})

t.test('get: N=3 R=2, two owners down → two fallbacks are asked at once, and the first answer gives a sloppy quorum', async t => {
  const rig = rigOf({ states: { h2: 'down', h3: 'down' } })
  rig.get()
  t.same(rig.waiting, ['h4 compare', 'h5 compare'])
  rig.answer('h5', record(recordBy('h2', 1, 'hinted')))
  fits(t, rig.replies, [
    { kind: 'got', strength: 'sloppy', answered: 2, receipt: { acks: [{ role: 'primary' }, { host: 'h5', role: 'fallback' }] } }
  ])
  t.same(values(rig.replies[0]), ['hinted'])
  rig.answer('h4', record(noRecord))
  t.same(rig.waiting, [], 'fallbacks are not repaired')
  t.equal(rig.inFlight, 0)
  t.same(rig.crashes, [])
})

t.test('get: N=3 R=2 strict, two owners down → refused at once with needed and answered', async t => {
  const rig = rigOf({ states: { h2: 'down', h3: 'down' } })
  rig.get({ sloppy: false })
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2, answered: 0 } }])
  t.same(rig.waiting, [])
  t.equal(rig.inFlight, 0)
})

t.test('get: N=3 pr=2 → answered with one owner down, refused with two, even if fallbacks are up', async t => {
  const one = rigOf({ states: { h3: 'down' } })
  one.get({ primaries: 2 })
  one.answer('h2', sameRecord)
  fits(t, one.replies, [{ kind: 'got', strength: 'strong' }])
  const two = rigOf({ states: { h2: 'down', h3: 'down' } })
  two.get({ primaries: 2 })
  fits(t, two.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2 } }])
  t.same(two.waiting, [])
})

t.test('get: N=3 R=3 pr=1, one owner down → a fallback replaces it, since another primary answers', async t => {
  const rig = rigOf({ states: { h3: 'down' } })
  rig.get({ replicas: 3, primaries: 1 })
  t.same(rig.waiting, ['h2 compare', 'h4 compare'])
  rig.answer('h2', sameRecord)
  rig.answer('h4', sameRecord)
  fits(t, rig.replies, [{ kind: 'got', strength: 'sloppy', answered: 3 }])
})

for (const [failure, fail] of [
  [
    'reports a failure',
    (rig: CoordinatorRig, host: string) => void rig.answer(host, { kind: 'failed', fault: fault('unavailable', 'x') })
  ],
  ['is overloaded', (rig: CoordinatorRig, host: string) => rig.undelivered(host, 'overloaded')],
  ['is unreachable', (rig: CoordinatorRig, host: string) => rig.unreachable(host)]
] as const) {
  t.test(
    `get: N=3 R=2, each host that is asked ${failure} → the third owner and both fallbacks are asked in turn, then it is unmet`,
    async t => {
      const rig = rigOf()
      rig.get()
      const [first, second] = otherOwners(rig)
      fail(rig, first)
      t.ok(rig.waiting.includes(`${second} compare`))
      fail(rig, second)
      t.ok(rig.waiting.includes('h4 compare'))
      fail(rig, 'h4')
      t.ok(rig.waiting.includes('h5 compare'))
      t.same(rig.replies, [])
      fail(rig, 'h5')
      fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2, answered: 1 } }])
      t.equal(rig.inFlight, 0)
      t.same(rig.crashes, [])
    }
  )
}

t.test(
  'get: N=3 R=2, the owner asked is slow → the third owner is asked after the hedge delay, and the late answer still repairs',
  async t => {
    const rig = rigOf({ hedgeMs: 40 })
    rig.get()
    const [first, second] = otherOwners(rig)
    rig.run(20)
    t.same(rig.waiting, [`${first} compare`])
    rig.run(40)
    t.same(rig.waiting.length, 2)
    rig.answer(second, sameRecord)
    fits(t, rig.replies, [{ kind: 'got', strength: 'strong' }])
    t.equal(rig.inFlight, 1, 'the slow owner may have a different record')
    rig.answer(first, record(recordBy('h2', 1, 'later')))
    t.same(rig.waiting, [`${second} replicate`], 'the third owner is repaired')
    t.equal(rig.inFlight, 0)
    t.equal(rig.replies.length, 1)
  }
)

t.test('get: 1,200 quick reads → the hedge delay falls below 25 ms', async t => {
  const rig = rigOf({ hedgeMs: 100 })
  for (let read = 0; read < 1_200; read++) {
    rig.get()
    rig.answer(otherOwners(rig)[0], sameRecord)
  }
  rig.get()
  rig.run(25)
  t.equal(rig.vnodeRequests.length, 2)
})

t.test('get: N=3 R=2, owners that count as up are silent → a fallback is asked after a quarter of the timeout', async t => {
  const rig = rigOf()
  rig.get()
  rig.run(400)
  t.same(rig.waiting, ['h2 compare', 'h3 compare'])
  rig.run(200)
  t.same(rig.waiting, ['h2 compare', 'h3 compare', 'h4 compare'])
  rig.answer('h4', sameRecord)
  fits(t, rig.replies, [{ kind: 'got', strength: 'sloppy' }])
  rig.run(2_000)
  t.equal(rig.inFlight, 0)
})

t.test('get: N=3 R=2 strict, owners are silent → no fallback is asked, and it times out with needed and answered', async t => {
  const rig = rigOf()
  rig.get({ sloppy: false })
  rig.run(1_000)
  t.same(rig.waiting, ['h2 compare', 'h3 compare'])
  rig.run(1_100)
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'timeout', needed: 2, answered: 1 } }])
  t.equal(rig.inFlight, 0)
})

t.test('get: all owners down, this host is a fallback → it merges its own hints with those of the next fallback', async t => {
  const rig = rigOf({ order: ['h2', 'h3', 'h4', 'h5', 'h1'], states: { h2: 'down', h3: 'down', h4: 'down' } })
  rig.put()
  rig.stores('h5')
  rig.get()
  t.same(rig.waiting, ['h5 compare'])
  const request: VnodeMessage = rig.answer('h5', record(recordBy('h5', 1, 'theirs')))
  fits(t, request, { digest: -1 })
  fits(t, rig.replies[1], { kind: 'got', strength: 'sloppy', answered: 2 })
  t.same(values(rig.replies[1]).sort(), ['new', 'theirs'])
  t.same(rig.waiting, [], 'there is no read repair: handoff brings the hints to the owners')
  t.equal(rig.inFlight, 0)
  t.same(rig.crashes, [])
})

t.test('get: this host is joining → its vnode refuses reads, even after a crash, until the host is up', async t => {
  const rig = rigOf({ states: { h1: 'joining' } })
  const readHere = (): unknown => {
    rig.replies.length = 0
    rig.sendToVnode(replyTo => ({ kind: 'read', key, replyTo }))
    rig.run()
    return rig.replies[0]
  }
  fits(t, readHere(), { kind: 'failed', fault: { code: 'unavailable' } })
  rig.crashVnode()
  t.equal(rig.crashes.length, 1)
  fits(t, readHere(), { kind: 'failed', fault: { code: 'unavailable' } })
  rig.setRing({})
  fits(t, readHere(), { kind: 'record' })
})

/** A record with a valid causal header and broken versions: decoding it throws. */
const undecodable = Buffer.concat([recordBy('h2', 1), Buffer.from([0])])

t.test('get: all owners agree → their record is returned byte for byte, without being decoded', async t => {
  t.throws(() => decodeSiblings(undecodable))
  // This host has no data yet, so the record comes from the other two.
  const rig = rigOf({ states: { h1: 'joining' } })
  rig.get()
  t.same(rig.waiting, ['h2 compare', 'h3 compare'])
  rig.answer('h2', record(undecodable))
  rig.answer('h3', record(undecodable))
  t.same((rig.replies[0] as { siblings: Uint8Array }).siblings, undecodable)
  t.same(rig.waiting, [])
  t.same(rig.crashes, [])

  const own = rigOf()
  own.sendToVnode(replyTo => ({
    kind: 'replicate',
    key,
    siblings: recordBy('h2', 1),
    resolver: 'siblings',
    durability: 'committed',
    replyTo
  }))
  own.run()
  own.get()
  own.answer(otherOwners(own)[0], sameRecord)
  t.same((own.replies[1] as { siblings: Uint8Array }).siblings, recordBy('h2', 1))
})

t.test(
  'get: this host is joining, the other two owners differ → the stale one is repaired, even if it answered last',
  async t => {
    const rig = rigOf({ states: { h1: 'joining' } })
    rig.get()
    rig.answer('h2', record(recordBy('h2', 1, 'old')))
    rig.answer('h3', record(noRecord))
    t.same(values(rig.replies[0]), ['old'])
    t.same(rig.waiting, ['h3 replicate'])
  }
)

t.test('get: one owner is frozen for 150 reads → hedged reads stay quick, and the hedge delay does not grow', async t => {
  const rig = rigOf({ hedgeMs: 40 })
  let waitedMs = 0
  for (let read = 0; read < 150; read++) {
    rig.vnodeRequests.length = 0
    rig.replies.length = 0
    rig.get()
    for (waitedMs = 0; rig.replies.length === 0; waitedMs += 5) {
      if (rig.vnodeRequests.some(({ host }) => host === 'h2')) rig.answer('h2', sameRecord)
      else rig.run(5)
    }
    if (read < 100) t.ok(waitedMs <= 60, `read ${read} took ${waitedMs} ms`)
    else t.ok(waitedMs <= 40, `read ${read} took ${waitedMs} ms`)
  }
})
