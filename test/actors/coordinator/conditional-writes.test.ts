import t from 'tap'
import type { StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { live } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, type RigOptions } from './coordinator-rig.ts'

/** Answers for the other hosts: they hold the same records as this one, and store what they receive. */
function settle(rig: CoordinatorRig): void {
  for (let turn = 0; turn < 20 && rig.vnodeRequests.length > 0; turn++) {
    for (const { host, message } of [...rig.vnodeRequests]) {
      if (message.kind === 'compare') rig.answer(host, { kind: 'same' })
      else if (message.kind === 'read') rig.answer(host, { kind: 'record', siblings: new Uint8Array(0) })
      else rig.stores(host)
    }
  }
}

function repliesIn(rig: CoordinatorRig): StoreReply[] {
  settle(rig)
  return rig.replies.splice(0)
}

function etagIn(rig: CoordinatorRig): string {
  rig.get()
  const [got] = repliesIn(rig)
  if (got?.kind !== 'got') throw new Error(`the key could not be read: ${JSON.stringify(got)}`)
  return digestOf(got.siblings).toString(16)
}

function valuesIn(rig: CoordinatorRig): string[] {
  rig.get()
  const [got] = repliesIn(rig)
  return got?.kind === 'got' && got.siblings.length > 0
    ? live(decodeSiblings(got.siblings)).map(({ value }) => Buffer.from(value).toString())
    : []
}

type Change = (rig: CoordinatorRig, ifMatch: string, value: string) => void

const put: Change = (rig, ifMatch, value) => rig.put({}, { ifMatch, value: Buffer.from(value) })
const del: Change = (rig, ifMatch) => rig.delete({}, { ifMatch })

const settings: readonly (readonly [string, RigOptions])[] = [
  ['this host is the first owner', {}],
  [
    'all owners are down and this host stands in',
    { order: ['h2', 'h3', 'h4', 'h1', 'h5'], states: { h2: 'down', h3: 'down', h4: 'down' } }
  ]
]

for (const [setting, options] of settings) {
  for (const [what, changes] of [
    ['two puts', [put, put]],
    ['two deletes', [del, del]],
    ['a delete and a put', [del, put]]
  ] as const) {
    t.test(`conditional writes: ${setting}, ${what} with the same ETag pass the check together → one is accepted`, async t => {
      const rig = new CoordinatorRig(options)
      rig.put({}, { value: Buffer.from('first') })
      fits(t, repliesIn(rig), [{ kind: 'written' }])
      const etag = etagIn(rig)
      for (const [index, change] of changes.entries()) change(rig, etag, `${index}`)
      const replies = repliesIn(rig)
      t.equal(replies.filter(({ kind }) => kind === 'written').length, 1, JSON.stringify(replies))
      const refused = replies.find(reply => reply.kind === 'refused')
      fits(t, refused, { fault: { code: 'precondition_failed', outcome: 'refused' } })
      const left = valuesIn(rig)
      t.ok(left.length <= 1 && !left.includes('first'), left.join())
      t.equal(refused?.fault.etag, left.length === 0 ? undefined : `"${etagIn(rig)}"`)
      t.same(rig.crashes, [])
      t.equal(rig.inFlight, 0)
    })
  }

  t.test(`conditional writes: ${setting}, two creates pass the check together → one is accepted`, async t => {
    const rig = new CoordinatorRig(options)
    for (const value of ['0', '1']) rig.put({}, { mode: 'create', value: Buffer.from(value) })
    const replies = repliesIn(rig)
    t.equal(replies.filter(({ kind }) => kind === 'written').length, 1, JSON.stringify(replies))
    fits(
      t,
      replies.find(({ kind }) => kind === 'refused'),
      { fault: { code: 'key_exists', etag: `"${etagIn(rig)}"` } }
    )
  })
}

t.test('conditional writes: If-Match: *, the key changes between check and write → checked again, and accepted', async t => {
  const rig = new CoordinatorRig()
  rig.put()
  repliesIn(rig)
  put(rig, '*', 'any')
  rig.put({}, { value: Buffer.from('between') })
  fits(t, repliesIn(rig), [{ kind: 'written' }, { kind: 'written' }])
  t.ok(valuesIn(rig).includes('any'))
})

t.test('conditional writes: this host is the second owner → passed on to the first; other writes stay here', async t => {
  const rig = new CoordinatorRig({ order: ['h2', 'h1', 'h3', 'h4'] })
  put(rig, 'ab', '1')
  rig.put({}, { mode: 'create' })
  del(rig, 'ab', '')
  t.same(rig.passedTo, ['h2', 'h2', 'h2'])
  rig.put()
  t.equal(rig.passedTo.length, 3)
  fits(t, repliesIn(rig), [{ kind: 'written' }])
})

t.test(
  'conditional writes: the first owner’s thread is unreachable, but up in the ring → the next owner decides for two seconds',
  async t => {
    const rig = new CoordinatorRig({ order: ['h2', 'h1', 'h3', 'h4'] })
    rig.unreachable('h2')
    rig.put({}, { mode: 'create' })
    t.same(rig.passedTo, [])
    fits(t, repliesIn(rig), [{ kind: 'written' }])
    rig.run(2_500)
    rig.put({}, { mode: 'create' })
    t.same(rig.passedTo, ['h2'], 'the first owner decides again')
  }
)

t.test('conditional writes: the first owner was unreachable and has restarted → it decides again at once', async t => {
  const rig = new CoordinatorRig({ order: ['h2', 'h1', 'h3', 'h4'] })
  rig.unreachable('h2')
  rig.setRing({}, undefined, ['h2'])
  rig.run()
  rig.put({}, { mode: 'create' })
  t.same(rig.passedTo, ['h2'])
})

t.test('conditional writes: passed on twice, since hosts have different rings → any owner decides', async t => {
  const rig = new CoordinatorRig({ order: ['h2', 'h1', 'h3', 'h4'] })
  rig.put({}, { mode: 'create', hops: 2 })
  t.same(rig.passedTo, [])
  fits(t, repliesIn(rig), [{ kind: 'written' }])
})
