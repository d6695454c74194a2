import t from 'tap'
import { covers } from '../../model/causal-context.ts'
import { clearedIn, isTouched } from '../../model/deletes/clearing.ts'
import { noTotal, storedEntry, totalEntry } from '../../model/mergeable/entry.ts'
import { fineStepMs, type Sibling, stampOfTouch } from '../../model/versions/siblings.ts'
import { siblings, version } from './records.ts'

const found = version(3, 4, { modifiedMs: 1_000 })
const seen = siblings([found], [3, 4]).context
const touched = { ...found, counter: 5, modifiedMs: stampOfTouch(found) }
const wallMs = 9_000

t.test('clear: last write wins, the value was touched since it was found → the touched copy is deleted', async t => {
  t.strictSame(clearedIn(siblings([touched]), { seen, winner: found }, wallMs), {
    seen: { vector: [3, 4], cloud: [3, 5] },
    modifiedMs: touched.modifiedMs + 1
  })
})

t.test('clear: last write wins, the key was written since it was found → the tombstone does not replace that write', async t => {
  for (const [what, difference] of Object.entries({
    'the same bytes': { modifiedMs: 1_002 },
    'other bytes, touched': { value: Buffer.from('other') },
    'the same bytes much later, touched': { modifiedMs: touched.modifiedMs + 256 },
    'the same bytes by a slow clock, touched': { modifiedMs: touched.modifiedMs - 1 },
    'a delete': { tombstone: true }
  })) {
    const local = siblings([{ ...touched, ...difference }])
    t.strictSame(clearedIn(local, { seen, winner: found }, wallMs), { seen, modifiedMs: 1_001 }, what)
  }
  t.notOk(isTouched(touched, { ...found, tombstone: true }))
  t.notOk(isTouched({ ...touched, vnode: 5 }, touched), 'a concurrent version with the same stamp')
  t.strictSame(clearedIn(siblings([touched]), { seen, winner: undefined }, wallMs), { seen, modifiedMs: wallMs })
})

t.test('clear: last write wins, the key was written within a millisecond of what was found → the tombstone loses', async t => {
  for (const stepMs of [fineStepMs, 0.5, 1]) {
    const later = version(3, 5, { modifiedMs: found.modifiedMs + stepMs })
    t.ok(clearedIn(siblings([later]), { seen, winner: found }, wallMs).modifiedMs < later.modifiedMs, `${stepMs} ms`)
  }
})

t.test('clear: a counter has a new total → deleted only if it continues the total that was found', async t => {
  const total = (since: number): Sibling => version(3, 7, storedEntry(totalEntry(undefined, { ...noTotal, sum: 2, since })))
  const isDeleted = (one: Sibling): boolean => covers(clearedIn(siblings([one]), { seen, winner: undefined }, wallMs).seen, 3, 7)
  t.strictSame([0, 4, 5].map(total).map(isDeleted), [false, true, false])
  t.notOk(isDeleted({ ...total(4), value: Buffer.from('malformed') }))
})
