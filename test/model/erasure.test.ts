import t from 'tap'
import { intentType } from '../../model/consistent/ballot.ts'
import { erasureOf, isOnlyErasure, lastExpiryOf, nextExpiryOf } from '../../model/deletes/erasure.ts'
import { type Sibling, stampStepMs } from '../../model/versions/siblings.ts'
import { siblings, tombstone, version } from './records.ts'

const early = version(3, 1, { modifiedMs: 20, expiresMs: 100 })
const late = version(5, 1, { modifiedMs: 10, expiresMs: 200 })
const deleted = tombstone(8, 1)
const record = siblings([early, late, deleted])

t.test('erasure: siblings expire in turn → each stays until its time, and a tombstone follows only the last', async t => {
  t.equal(erasureOf(record, 99), undefined)
  t.strictSame(erasureOf(record, 100), { expired: [early], rest: { context: record.context, versions: [late, deleted] } })
  t.strictSame(erasureOf(record, 200)?.tombstone, { modifiedMs: 20 + stampStepMs, expiresMs: 200 })
})

t.test('erasure: a time → the next expiry after it, and the last up to it, even of an erased value', async t => {
  t.strictSame(
    [99, 100, 200].map(ms => nextExpiryOf(record, ms)),
    [100, 200, Infinity]
  )
  t.strictSame(
    [99, 100, 200].map(ms => lastExpiryOf(record, ms)),
    [0, 100, 200]
  )
  t.equal(lastExpiryOf(siblings([tombstone(3, 2, { expiresMs: 100 })]), 150), 100)
})

t.test('erasure: a write, delete or touch comes with it → not taken for a mere erasure, which feeds leave out', async t => {
  const isOnly = (...after: Sibling[]): boolean => isOnlyErasure(record, siblings(after), 100)
  t.ok(isOnly(late))
  t.ok(isOnly(late, tombstone(9, 1, { expiresMs: 100 })))
  t.ok(isOnly(late, tombstone(9, 1, { contentType: intentType(2) })))
  t.notOk(isOnly(late, { ...late, counter: 2 }), 'a write at the same vnode')
  t.notOk(isOnly(late, { ...late, vnode: 9 }), 'a write at another vnode')
  t.notOk(isOnly(late, tombstone(9, 1)), 'a delete')
  t.notOk(isOnly(late, tombstone(9, 1, { expiresMs: 90 })), 'the erasure of a version that this replica never had')
  t.notOk(isOnly(late, tombstone(9, 1, { expiresMs: 100, modifiedMs: 50 })), 'the same, if that version kept the expiry')
  t.notOk(isOnly({ ...early, expiresMs: 900 }, late), 'a touch')
  t.notOk(isOnly(deleted), 'a live value is gone')
  t.notOk(isOnlyErasure(record, record, 99), 'nothing has expired')
})
