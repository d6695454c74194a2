import t from 'tap'
import { fault } from '../../../model/fault.ts'
import { live } from '../../../model/versions/siblings.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig } from './coordinator-rig.ts'

const diskFull = fault('storage_full', 'the disk is full')

t.test('put: N=3 W=2, all owners up → sent to both others at once, and answered after the second acknowledgement', async t => {
  const rig = new CoordinatorRig()
  rig.put()
  t.same(rig.waiting, ['h2 replicate', 'h3 replicate'])
  t.same(rig.replies, [], 'one acknowledgement is not enough')
  rig.stores('h3')
  fits(t, rig.replies, [{ kind: 'written', strength: 'strong', answered: 2 }])
  t.equal(rig.inFlight, 1, 'h2 may still fail and need a hint')
  rig.stores('h2')
  t.equal(rig.replies.length, 1)
  t.equal(rig.inFlight, 0)
  t.same(rig.crashes, [])
})

t.test('put: N=3 W=3, one owner down → a fallback gets a hint at once, which counts towards W', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put({ replicas: 3 })
  t.same(rig.waiting, ['h2 replicate', 'h4 hint for h3'])
  rig.stores('h2')
  t.same(rig.replies, [])
  rig.stores('h4')
  fits(t, rig.replies, [
    {
      kind: 'written',
      strength: 'sloppy',
      answered: 3,
      receipt: {
        needed: 3,
        acks: [
          { host: 'h1', role: 'primary' },
          { host: 'h2', role: 'primary' },
          { host: 'h4', role: 'fallback' }
        ]
      }
    }
  ])
  t.equal(rig.inFlight, 0)
})

t.test('put: N=3 W=2, one owner down → a strong quorum of the other two, and a hint all the same', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put()
  rig.stores('h2')
  fits(t, rig.replies, [{ kind: 'written', strength: 'strong', answered: 2 }])
  t.same(rig.waiting, ['h4 hint for h3'])
})

for (const [failure, fail] of [
  ['reports a full disk', (rig: CoordinatorRig) => void rig.answer('h2', { kind: 'failed', fault: diskFull })],
  ['has no such vnode', (rig: CoordinatorRig) => rig.undelivered('h2', 'no-such-actor')],
  ['is overloaded', (rig: CoordinatorRig) => rig.undelivered('h2', 'overloaded')],
  ['is unreachable', (rig: CoordinatorRig) => rig.unreachable('h2')],
  ['is marked as down in the ring', (rig: CoordinatorRig) => (rig.setRing({ h2: 'down' }), rig.run())]
] as const) {
  t.test(`put: N=3 W=3, an owner ${failure} during the write → a fallback keeps a hint, and the write succeeds`, async t => {
    const rig = new CoordinatorRig()
    rig.put({ replicas: 3 })
    fail(rig)
    t.ok(rig.waiting.includes('h4 hint for h2'), rig.waiting.join(', '))
    rig.stores('h3')
    rig.stores('h4')
    fits(t, rig.replies, [{ kind: 'written', strength: 'sloppy', answered: 3 }])
    t.same(rig.crashes, [])
  })
}

t.test('put: N=3 W=3, one owner down, both fallbacks fail in turn → unmet, indeterminate', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put({ replicas: 3 })
  rig.stores('h2')
  rig.undelivered('h4', 'overloaded')
  t.same(rig.waiting, ['h5 hint for h3'])
  t.same(rig.replies, [])
  rig.undelivered('h5', 'overloaded')
  fits(t, rig.replies, [
    { kind: 'refused', fault: { code: 'quorum_unavailable', needed: 3, answered: 2, outcome: 'indeterminate' } }
  ])
  t.equal(rig.inFlight, 0)
})

t.test('put: N=3 W=2, an owner fails after the reply, no fallback left → no hint; an exchange will repair it', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down', h5: 'down' } })
  rig.put()
  rig.stores('h4')
  fits(t, rig.replies, [{ kind: 'written', strength: 'sloppy' }])
  rig.undelivered('h2', 'no-such-actor')
  t.same(rig.waiting, [])
  t.equal(rig.inFlight, 0)
})

t.test('put: N=3 W=2, an owner fails after the reply → a fallback still keeps a hint for it', async t => {
  const rig = new CoordinatorRig()
  rig.put()
  rig.stores('h2')
  t.equal(rig.replies.length, 1)
  rig.answer('h3', { kind: 'failed', fault: diskFull })
  t.same(rig.waiting, ['h4 hint for h3'])
  rig.stores('h4')
  t.equal(rig.replies.length, 1)
  t.equal(rig.inFlight, 0)
})

t.test('put: N=3 W=3 strict, one owner down → refused with its name, before anything is stored or sent', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put({ replicas: 3, sloppy: false })
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', needed: 3, answered: 0, outcome: 'refused' } }])
  fits(t, rig.replies, [{ fault: { detail: /h3 \(down\)/ } }])
  t.same(rig.waiting, [])
  t.equal(rig.disk.pairs(0)?.size ?? 0, 0)
})

t.test('put: N=3 W=2 strict, one owner down → a fallback gets a hint, which does not count', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put({ sloppy: false })
  t.same(rig.waiting, ['h2 replicate', 'h4 hint for h3'])
  rig.stores('h4')
  t.same(rig.replies, [], 'one owner and a fallback are not enough')
  rig.stores('h2')
  fits(t, rig.replies, [
    { kind: 'written', strength: 'strong', answered: 2, receipt: { acks: [{ host: 'h1' }, { host: 'h2' }] } }
  ])
})

t.test('put: N=3 W=2 strict, one owner down, another fails → unmet, indeterminate, and hints for both', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put({ sloppy: false })
  rig.undelivered('h2', 'no-such-actor')
  fits(t, rig.replies, [
    { kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2, answered: 1, outcome: 'indeterminate' } }
  ])
  t.same(rig.waiting, ['h4 hint for h3', 'h5 hint for h2'])
  rig.stores('h4')
  rig.stores('h5')
  t.equal(rig.replies.length, 1)
  t.equal(rig.inFlight, 0)
})

t.test('put: N=3 → pw=2 succeeds with one owner down; pw=2 with two down and pw=3 with one down are refused', async t => {
  const one = new CoordinatorRig({ states: { h3: 'down' } })
  one.put({ primaries: 2 })
  one.stores('h4')
  t.same(one.replies, [], 'a fallback does not count as a primary')
  one.stores('h2')
  fits(t, one.replies, [{ kind: 'written' }])
  const two = new CoordinatorRig({ states: { h2: 'down', h3: 'suspect' } })
  two.put({ primaries: 2 })
  fits(t, two.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2, outcome: 'refused' } }])
  t.same(two.waiting, [])
  const three = new CoordinatorRig({ states: { h3: 'down' } })
  three.put({ primaries: 3 })
  fits(t, three.replies, [{ kind: 'refused', fault: { needed: 3, outcome: 'refused' } }])
})

t.test('put: N=3 W=2 pw=2, both other owners fail in turn → unmet after the second failure', async t => {
  const rig = new CoordinatorRig()
  rig.put({ primaries: 2 })
  rig.undelivered('h2', 'no-such-actor')
  rig.stores('h4')
  t.same(rig.replies, [])
  rig.undelivered('h3', 'no-such-actor')
  fits(t, rig.replies, [{ kind: 'refused', fault: { needed: 2, answered: 2, outcome: 'indeterminate' } }])
  t.same(rig.waiting, ['h5 hint for h3'])
})

t.test('put: N=3 dw=3, one owner down → a fallback that has flushed counts', async t => {
  const rig = new CoordinatorRig({ states: { h3: 'down' } })
  rig.put({ durable: 3 })
  rig.stores('h2')
  t.same(rig.replies, [])
  rig.stores('h4')
  fits(t, rig.replies, [{ kind: 'written', answered: 3 }])
})

t.test(
  'put: N=3 W=3, an owner is silent for a quarter of the timeout → a fallback keeps a hint, and only one of them counts',
  async t => {
    const rig = new CoordinatorRig()
    rig.put({ replicas: 3 })
    rig.stores('h2')
    rig.run(400)
    t.same(rig.waiting, ['h3 replicate'])
    rig.run(200)
    t.same(rig.waiting, ['h3 replicate', 'h4 hint for h3'])
    rig.stores('h4')
    fits(t, rig.replies, [{ kind: 'written', strength: 'sloppy', answered: 3 }])
    rig.stores('h3')
    t.equal(rig.replies.length, 1, 'a late acknowledgement changes nothing')
    t.equal(rig.inFlight, 0)
    t.same(rig.crashes, [])
  }
)

t.test('put: N=3 W=2 is met, the third owner is silent until the deadline → a fallback keeps a hint for it', async t => {
  const rig = new CoordinatorRig()
  rig.put()
  rig.stores('h2')
  fits(t, rig.replies, [{ kind: 'written', strength: 'strong' }])
  rig.run(1_000)
  t.same(rig.waiting, ['h3 replicate'], 'no hint before the deadline')
  rig.run(1_100)
  t.same(rig.waiting, ['h3 replicate', 'h4 hint for h3'])
  t.equal(rig.inFlight, 0)
  rig.stores('h4')
  rig.stores('h3')
  t.equal(rig.replies.length, 1)
  t.same(rig.crashes, [])
})

t.test('put: N=3 W=2, no other host answers → timeout at the deadline with needed and answered, indeterminate', async t => {
  const rig = new CoordinatorRig()
  rig.put()
  rig.run(1_900)
  t.same(rig.replies, [])
  rig.run(200)
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'timeout', needed: 2, answered: 1, outcome: 'indeterminate' } }])
  t.equal(rig.inFlight, 0)
})

t.test('put: N=3 W=3, this host’s disk is full → a fallback keeps a hint for it, and the write succeeds', async t => {
  const rig = new CoordinatorRig()
  rig.disk.full = true
  rig.put({ replicas: 3 })
  t.same(rig.waiting, ['h2 replicate', 'h3 replicate', 'h4 hint for h1'])
  for (const host of ['h2', 'h3', 'h4']) rig.stores(host)
  fits(t, rig.replies, [{ kind: 'written', strength: 'sloppy', answered: 3 }])
  t.equal(rig.inFlight, 0)
})

t.test('put: N=3 W=2, all disks are full → storage_full, with needed and answered', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'] })
  rig.disk.full = true
  rig.put()
  rig.answer('h2', { kind: 'failed', fault: diskFull })
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'storage_full', needed: 2, answered: 0, outcome: 'indeterminate' } }])
  rig.answer('h3', { kind: 'failed', fault: diskFull })
  t.equal(rig.replies.length, 1)
  t.equal(rig.inFlight, 0)
})

t.test(
  'put: N=3 W=2, all owners down → this host stands in and keeps a hint for the first, another host for the second',
  async t => {
    const rig = new CoordinatorRig({ order: ['h2', 'h3', 'h4', 'h5', 'h1'], states: { h2: 'down', h3: 'down', h4: 'suspect' } })
    rig.put()
    t.same(rig.waiting, ['h5 hint for h3'])
    const kept = rig.hintFor('h2')
    t.same(kept && live(kept).map(({ value }) => Buffer.from(value).toString()), ['new'])
    t.same(rig.replies, [], 'one acknowledgement is not enough')
    rig.stores('h5')
    fits(t, rig.replies, [
      { kind: 'written', strength: 'sloppy', answered: 2, receipt: { acks: [{ role: 'fallback' }, { role: 'fallback' }] } }
    ])
    t.equal(rig.inFlight, 0)
    t.same(rig.crashes, [])
  }
)

t.test('put: all owners down, two fallbacks up → W=3 and strict writes are refused before anything is stored', async t => {
  const rig = new CoordinatorRig({ order: ['h2', 'h3', 'h4', 'h5', 'h1'], states: { h2: 'down', h3: 'down', h4: 'down' } })
  rig.put({ replicas: 3 })
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', needed: 3, outcome: 'refused' } }])
  t.equal(rig.hintFor('h2'), undefined)
  rig.put({ sloppy: false })
  fits(t, rig.replies[1], { kind: 'refused', fault: { needed: 2, answered: 0, outcome: 'refused' } })
  t.same(rig.waiting, [])
})

t.test('put: N=3 W=2 in a cluster of three, one host down → the other two are enough, and no host can keep a hint', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2', 'h3'], states: { h3: 'down' } })
  rig.put()
  t.same(rig.waiting, ['h2 replicate'])
  rig.stores('h2')
  fits(t, rig.replies, [{ kind: 'written', strength: 'strong' }])
  t.equal(rig.inFlight, 0)
})

t.test('put: the first write after three idle minutes, no other owner answers → it times out like any other', async t => {
  const rig = new CoordinatorRig()
  rig.put()
  rig.stores('h2')
  rig.stores('h3')
  rig.run(180_000)
  rig.replies.length = 0
  rig.put({}, { mode: 'put' })
  rig.run(10_000)
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'timeout', outcome: 'indeterminate' } }])
  t.equal(rig.inFlight, 0)
  t.same(rig.crashes, [])
})

t.test('put: a second host joins, and its vnodes do not run yet → it is asked again, and the write succeeds', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2'] })
  rig.setRing({ h2: 'joining' }, ['h1'], [], ['h1', 'h2'])
  rig.put()
  rig.take('h2')
  rig.unreachable('h2')
  rig.run(100)
  rig.undelivered('h2', 'no-such-actor')
  rig.run(100)
  t.same(rig.replies, [])
  rig.stores('h2')
  fits(t, rig.replies, [{ kind: 'written', strength: 'strong' }])
  t.equal(rig.inFlight, 0)
})

t.test(
  'put: a second host joins, but never answers → indeterminate within the deadline, and the joining host is named',
  async t => {
    const rig = new CoordinatorRig({ order: ['h1', 'h2'] })
    rig.setRing({ h2: 'joining' }, ['h1'], [], ['h1', 'h2'])
    rig.put()
    for (let attempt = 0; rig.waiting.length > 0; attempt++) {
      t.ok(attempt <= 20)
      rig.undelivered('h2', 'no-such-actor')
      rig.run(70)
    }
    fits(t, rig.replies, [
      { kind: 'refused', fault: { code: 'quorum_unavailable', outcome: 'indeterminate', detail: /future owners, among them h2/ } }
    ])
    t.equal(rig.inFlight, 0)
  }
)

t.test('put: a joining host is reported as unreachable, but answers → it is not asked again', async t => {
  const rig = new CoordinatorRig({ hasNoLists: true })
  rig.setRing({ h4: 'joining' }, ['h1', 'h2', 'h3'], [], ['h1', 'h2', 'h4'])
  rig.put()
  rig.unreachable('h4')
  rig.stores('h4')
  rig.run(100)
  t.same(rig.waiting, ['h2 replicate', 'h3 replicate'])
  rig.stores('h2')
  rig.stores('h3')
  fits(t, rig.replies, [{ kind: 'written', strength: 'strong' }])
  t.same(rig.crashes, [])
})

t.test('put: a joining host is overloaded → it is not asked again', async t => {
  const rig = new CoordinatorRig({ order: ['h1', 'h2'] })
  rig.setRing({ h2: 'joining' }, ['h1'], [], ['h1', 'h2'])
  rig.put()
  rig.undelivered('h2', 'overloaded')
  rig.run(100)
  t.same(rig.waiting, [])
  fits(t, rig.replies, [{ kind: 'refused', fault: { code: 'quorum_unavailable', outcome: 'indeterminate' } }])
})
