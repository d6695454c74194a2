import t from 'tap'
import { CountingDotClock, idleRenewalMs } from '../../storage/dot-clock.ts'

t.test('dot clock: a write fails, and none succeeds afterwards → the id is replaced once the thread is idle', async t => {
  let [failures, nowMs, vnode] = [0, 0, 1]
  const dots = new CountingDotClock(
    { vnode, counter: 0 },
    { failures: () => failures, now: () => nowMs, renew: take => void take({ vnode: ++vnode, counter: 0 }) }
  )
  const idAfter = (ms: number): number => {
    dots.renewIfIdle()
    nowMs += ms
    dots.renewIfIdle()
    return dots.vnode
  }
  t.equal(idAfter(idleRenewalMs), 1, 'an id without gaps stays')
  failures++
  t.equal(idAfter(idleRenewalMs - 1), 1)
  dots.next()
  t.equal(idAfter(idleRenewalMs - 1), 1, 'so does one that still mints')
  t.equal(idAfter(1), 2)
  t.same([dots.hasNoGaps, dots.retired.map(each => each.vnode), idAfter(idleRenewalMs)], [true, [1], 2])
})
