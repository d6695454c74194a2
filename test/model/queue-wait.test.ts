import t from 'tap'
import { QueueWait } from '../../model/load/admission.ts'
import fc from '../properties.ts'

t.test('queue wait: no probes in the queue → no wait; otherwise the wait of the oldest probe', async t => {
  const wait = new QueueWait(4)
  t.equal(wait.waitedMs(50), 0)
  wait.put(10)
  wait.put(20)
  t.equal(wait.waitedMs(50), 40)
  wait.passed(10)
  t.equal(wait.waitedMs(50), 30)
  wait.passed(20)
  t.equal(wait.waitedMs(50), 0)
})

t.test('queue wait: a probe was lost → dropped when the next one arrives', async t => {
  const wait = new QueueWait(4)
  for (const at of [10, 20, 30]) wait.put(at)
  wait.passed(20)
  t.equal(wait.probes, 1)
  t.equal(wait.waitedMs(50), 20)
})

t.test('queue wait: probesMax probes in the queue → no more are wanted, and another one is an error', async t => {
  const wait = new QueueWait(2)
  wait.put(1)
  t.ok(wait.wantsProbe)
  wait.put(2)
  t.notOk(wait.wantsProbe)
  t.throws(() => wait.put(3), RangeError)
  wait.passed(1)
  t.ok(wait.wantsProbe)
})

t.test('queue wait: any traffic → never above the true wait, and below it by at most the time between two probes', async () => {
  const everyMs = 10
  // For each step, the number of messages that arrive and the number that are handled.
  const steps = fc.array(fc.tuple(fc.integer({ min: 0, max: 20 }), fc.integer({ min: 0, max: 20 })), { maxLength: 100 })
  fc.assert(
    fc.property(steps, steps => {
      const wait = new QueueWait(256)
      const queue: { readonly queuedMs: number; readonly isProbe: boolean }[] = []
      for (const [step, [arriving, handled]] of steps.entries()) {
        const nowMs = step * everyMs
        for (let count = 0; count < arriving; count++) queue.push({ queuedMs: nowMs, isProbe: false })
        wait.put(nowMs)
        queue.push({ queuedMs: nowMs, isProbe: true })
        for (let count = 0; count < handled; count++) {
          const head = queue.shift()
          if (head === undefined) break
          if (head.isProbe) wait.passed(head.queuedMs)
          else {
            const actual = nowMs - head.queuedMs
            const measured = wait.waitedMs(nowMs)
            if (measured > actual || measured < actual - everyMs) return false
          }
        }
      }
      return true
    })
  )
})
