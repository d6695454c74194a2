import t from 'tap'
import {
  isStampOfTouch,
  merge,
  renewed,
  type Siblings,
  stampOfTouch,
  stampOfWrite,
  stampStepMs
} from '../../model/versions/siblings.ts'
import { fits } from '../patterns.ts'
import { siblings, tombstone, version } from './records.ts'

const nowMs = 50
const stored = siblings([version(3, 1, { modifiedMs: 10, expiresMs: 100 })])

function touched(record: Siblings, vnode: number, expiresMs: number): Siblings {
  return renewed(record, { vnode, counter: 9, expiresMs }, 'siblings', nowMs)!
}

t.test('touch: live, expired and deleted siblings → all keep their dots, and only the live ones are renewed', async t => {
  const dead = [version(5, 1, { expiresMs: nowMs }), tombstone(6, 1)]
  const { versions } = touched(siblings([version(3, 1), version(4, 1), ...dead]), 8, 900)
  fits(t, versions, [{ vnode: 3, expiresMs: 900 }, { vnode: 4, expiresMs: 900 }, ...dead])
  t.equal(touched(siblings(dead), 8, 900), undefined)
})

t.test('touch: replicas with different touches merge → the later one holds, and of concurrent ones the longer', async t => {
  for (const [a, b, expiresMs] of [
    [touched(stored, 5, 200), touched(stored, 8, 300), 300],
    [touched(stored, 5, 200), touched(stored, 8, 0), 0],
    [touched(stored, 5, 70), siblings(stored.versions, [8, 1]), 70]
  ] as const) {
    fits(t, merge(a, b).versions, [{ expiresMs }])
    fits(t, merge(b, a).versions, [{ expiresMs }])
  }
})

t.test('touch: last write wins, at a vnode with gaps → a copy just after the value, which claims only its own dot', async t => {
  fits(t, renewed(stored, { vnode: 8, counter: 9, expiresMs: 900 }, 'last-write-wins', nowMs, false), {
    context: { vector: [], cloud: [3, 1, 8, 9] },
    versions: [{ vnode: 8, counter: 9, value: Buffer.from('3:1'), modifiedMs: 10 + 3 * stampStepMs, expiresMs: 900 }]
  })
})

t.test('stamps: a write after a touch → later than it, and never taken for a touch', async t => {
  const modifiedMs = 1_800_000_000_000
  const touchMs = stampOfTouch({ modifiedMs })
  t.strictSame([modifiedMs, touchMs, stampOfWrite(touchMs)].map(isStampOfTouch), [false, true, false])
  t.equal(stampOfWrite(touchMs), touchMs + stampStepMs)
  t.equal(stampOfWrite(modifiedMs), modifiedMs)
  t.equal(stampOfTouch({ modifiedMs: touchMs }), touchMs + 2 * stampStepMs)
})
