import t from 'tap'
import { DeliveredChanges, shownAt } from '../../../actors/feed/delivered-changes.ts'
import { notedOfKey } from '../../../actors/vnode/changes/change-note.ts'
import { type FeedPosition, fingerprintOf } from '../../../model/feed-position.ts'
import { keyOfText } from '../../../model/key.ts'
import { recordOf } from '../records.ts'

const key = keyOfText('b', 'k')
const shown = (vnode: number, counter: number) => shownAt(recordOf(vnode, counter), 0)
const noteOf = (state: number, vnode = 0, counter = 0) => ({ ...notedOfKey(key, false), state, vnode, counter })

function memory(from?: FeedPosition, bytesMax = 1e6): DeliveredChanges {
  const terms = { isPresent: (vnode: number) => vnode === 8, isForeign: () => false }
  return new DeliveredChanges(from, { now: () => 0, wallMs: () => 0, bytesMax: () => bytesMax, ...terms })
}

t.test('delivered changes: a value is remembered → records are related to it, and a missing one is no old news', async t => {
  const delivered = memory()
  delivered.remember(key, shown(7, 5))
  const records = [shown(7, 4), shown(7, 5), shown(7, 6), shown(8, 1), shownAt(new Uint8Array(0), 0)]
  t.same(
    records.map(each => delivered.relationOf(key, each)),
    ['older', 'same', 'newer', 'concurrent', 'concurrent']
  )
  const notes = [noteOf(shown(7, 5).state), noteOf(1, 7, 4), noteOf(1, 7, 6), noteOf(1), noteOf(0)]
  t.same(
    notes.map(each => delivered.has(each)),
    [true, true, false, false, false]
  )
})

t.test('delivered changes: a value has expired → a slower clock does not bring it back', async t => {
  const delivered = memory()
  const record = recordOf(7, 5, { expiresMs: 100 })
  delivered.remember(key, shownAt(record, 99))
  t.equal(delivered.relationOf(key, shownAt(record, 100)), 'newer')
  delivered.remember(key, shownAt(record, 100))
  t.equal(delivered.relationOf(key, shownAt(record, 99)), 'same')
})

t.test('delivered changes: a feed resumes → versions up to its marks, and those of former ids, count as repeated', async t => {
  const delivered = memory({ marks: [7, 0, 5], snapshot: undefined })
  t.same(
    [shown(7, 5), shown(7, 6), shown(8, 1), shown(9, 1)].map(each => delivered.mayRepeat(key, each, 0)),
    [true, false, false, true]
  )
})

t.test(
  'delivered changes: a feed resumes, and repeats an older value first → a newer one up to its marks is repeated too',
  async t => {
    const delivered = memory({ marks: [7, 0, 5], snapshot: undefined })
    delivered.remember(key, shown(7, 4))
    t.same(
      [shown(7, 5), shown(7, 6)].map(each => delivered.mayRepeat(key, each, 0)),
      [true, false]
    )
  }
)

t.test('delivered changes: a fingerprint of the position → it holds until the key is delivered again', async t => {
  const { state } = shown(7, 5)
  const delivered = memory({ marks: [], snapshot: undefined, recent: [fingerprintOf(key, state)] }, 1)
  t.ok(delivered.has(noteOf(state)))
  for (const each of [key, keyOfText('b', 'x'), keyOfText('b', 'y')]) delivered.remember(each, shown(7, 4))
  t.same([delivered.relationOf(key, shown(7, 4)), delivered.has(noteOf(state))], ['unknown', false])
  t.same([delivered.hasForgottenSince(0), delivered.mayRepeat(key, shown(7, 4), 0)], [true, true])
})

t.test('delivered changes: a feed resumes, and reads what its position has → it is no change, or is marked', async t => {
  const delivered = memory({ marks: [], snapshot: undefined, recent: [fingerprintOf(key, shown(7, 5).state)] })
  t.same([delivered.relationOf(key, shown(7, 5)), delivered.relationOf(key, shown(7, 6))], ['same', 'unknown'])
  const erased = shownAt(recordOf(8, 1, { tombstone: true, expiresMs: 100, value: Buffer.alloc(0) }), 200)
  t.same([erased.op, erased.expiredMs], ['expire', 100])
})
