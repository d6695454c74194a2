import t from 'tap'
import { heldIn, withValue } from '../../../model/consistent/held.ts'
import { neverWritten } from '../../../model/consistent/shown-value.ts'
import { bucketOf } from '../../../model/key.ts'
import { emptySiblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, self, uidOfHost } from './coordinator-rig.ts'

const create = { mode: 'create' } as const

/** Two hosts, of which only this one owns the key. */
function soleOwner(flushMs = 1): CoordinatorRig {
  const rig = new CoordinatorRig({ order: [self, 'h2'], flushMs })
  rig.setRing({}, [self])
  rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
  return rig
}

const beginJoin = (rig: CoordinatorRig): void => rig.setRing({ h2: 'joining' }, [self], [], [self, 'h2'])

t.test('sole owner: a create → one flush, and the reply only after it', async t => {
  const rig = soleOwner(100)
  rig.put({}, create)
  t.same(rig.replies, [])
  rig.run(500)
  fits(t, rig.replies, [{ kind: 'written' }])
  t.same([rig.store.figures().flushes, rig.waiting, rig.crashes], [1, [], []])
})

t.test('sole owner: a value with a lower ballot is restored before the vote → the create is judged again', async t => {
  const rig = soleOwner()
  const resume = rig.suspend('vnode-0')
  rig.put({}, create)
  const value = { ...neverWritten(1), vnode: vnodeIdOf(uidOfHost('h0'), 1), counter: 1, tombstone: false }
  rig.store.write(0, key, encodeSiblings(withValue(emptySiblings, 1, value, true)), 'flushed', { settled() {} })
  rig.run()
  resume()
  rig.run(100)
  fits(t, rig.replies, [{ fault: { code: 'key_exists', outcome: 'refused' } }])
})

t.test('sole owner: a join begins before the vote → an intent and the value go to the future owner too', async t => {
  const rig = soleOwner()
  const resume = rig.suspend('vnode-0')
  rig.put({}, create)
  beginJoin(rig)
  rig.run()
  resume()
  rig.run()
  for (const isIntent of [true, false]) {
    t.same(rig.replies, [])
    const asked = rig.answer('h2', { kind: 'voted' })
    t.equal(asked.kind === 'vote' ? heldIn(decodeSiblings(asked.siblings)).isOpen : asked.kind, isIntent)
  }
  fits(t, rig.replies, [{ kind: 'written' }])
})

t.test('sole owner: a join begins while the disk stalls past the deadline → indeterminate, and transfers wait', async t => {
  const rig = soleOwner(5_000)
  rig.put({}, create)
  beginJoin(rig)
  rig.run(4_000)
  fits(t, rig.replies, [{ fault: { outcome: 'indeterminate' } }])
  t.notOk(rig.settled.includes('moving'))
  rig.run(1_100)
  t.ok(rig.settled.includes('moving'))
  t.same([rig.inFlight, rig.crashes], [0, []])
})

t.test('sole owner: the disk is full → creates are refused without an effect, and succeed once there is room', async t => {
  const rig = soleOwner()
  for (const isFull of [true, true, false]) {
    rig.disk.full = isFull
    rig.put({}, create)
  }
  const refusal = { fault: { outcome: 'refused' } }
  fits(t, rig.replies, [refusal, refusal, { kind: 'written' }])
})
