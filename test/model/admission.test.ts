import t from 'tap'
import { Admission } from '../../model/load/admission.ts'
import fc from '../properties.ts'

const terms = { targetMs: 100, burstMs: 250, waitMsMax: 500, patienceMsMax: 5_000, alertMs: 2_000 }

/** A request arrives every `everyMs`, each after a wait of `waitedMs`. @returns the times at which one was refused */
function refused(admission: Admission, from: number, to: number, waitedMs: number, everyMs = 10): number[] {
  const times: number[] = []
  for (let nowMs = from; nowMs < to; nowMs += everyMs) if (!admission.admit(waitedMs, nowMs)) times.push(nowMs)
  return times
}

t.test('admission: waits below the target → every request is accepted', async t => {
  t.same(refused(new Admission(terms), 0, 10_000, 99), [])
})

t.test('admission: waits above the target for longer than a burst may last → refused from then on', async t => {
  const times = refused(new Admission(terms), 0, 1_000, 150)
  t.equal(times[0], 250)
  t.equal(times.length, 75, 'every later request is refused, too')
})

t.test('admission: one wait below the target in between → the burst starts over', async t => {
  const admission = new Admission(terms)
  t.same(refused(admission, 0, 240, 150), [])
  t.ok(admission.admit(20, 240))
  t.same(refused(admission, 250, 490, 150), [])
})

t.test('admission: a wait of waitMsMax → refused at once', async t => {
  t.notOk(new Admission(terms).admit(500, 0))
})

t.test('admission: requests with time left → a burst may last that long, up to patienceMsMax', async t => {
  const admission = new Admission(terms)
  for (let nowMs = 100; nowMs < 1_000; nowMs += 100) t.ok(admission.admit(nowMs, nowMs, 2_000 - nowMs))
  t.notOk(admission.admit(1_000, 1_000, 1_000))
  t.notOk(admission.admit(100, 1_001, 60_000), 'an overload is shed whatever the deadline')
  t.notOk(new Admission(terms).admit(5_000, 0, 60_000))
})

t.test('admission: after a refusal → waits above the target are refused at once until the alert ends', async t => {
  const admission = new Admission(terms)
  admission.admit(600, 0)
  t.ok(admission.isAlert(1_999))
  t.ok(admission.admit(99, 10), 'a shorter wait is accepted')
  t.notOk(admission.admit(100, 1_000), 'this refusal restarts the alert')
  t.notOk(admission.admit(100, 2_999))
  t.notOk(admission.isAlert(5_000))
  t.ok(admission.admit(100, 5_000), 'a new burst is allowed')
})

t.test('admission: any history → waits below the target are accepted, waits of waitMsMax or more are refused', async () => {
  const step = fc.record({ waitedMs: fc.integer({ min: 0, max: 1_000 }), afterMs: fc.integer({ min: 0, max: 500 }) })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), steps => {
      const admission = new Admission(terms)
      let nowMs = 0
      let lastBelowMs = Number.NEGATIVE_INFINITY
      for (const { waitedMs, afterMs } of steps) {
        nowMs += afterMs
        const taken = admission.admit(waitedMs, nowMs)
        if (waitedMs < terms.targetMs) {
          lastBelowMs = nowMs
          if (!taken) return false
        } else if (waitedMs >= terms.waitMsMax && taken) return false
        if (!taken && !admission.isAlert(nowMs)) return false
        // Once a request had a short wait, an alert refuses every long one.
        if (taken && waitedMs >= terms.targetMs && lastBelowMs > Number.NEGATIVE_INFINITY && admission.isAlert(nowMs))
          return false
      }
      return true
    })
  )
})

t.test('admission: any history, then waits below the target → every request is accepted', async () => {
  const waits = fc.array(fc.integer({ min: 0, max: 5_000 }), { maxLength: 100 })
  fc.assert(
    fc.property(waits, waits, (before, after) => {
      const admission = new Admission(terms)
      for (const [index, waitedMs] of before.entries()) admission.admit(waitedMs, index)
      return after.every((waitedMs, index) => admission.admit(waitedMs % terms.targetMs, before.length + index))
    })
  )
})

t.test('admission: an impatient request is refused in a patient burst → no alert, until the burst is out of time', async t => {
  const admission = new Admission(terms)
  const patient: boolean[] = []
  const impatient: boolean[] = []
  for (let nowMs = 0; nowMs < terms.patienceMsMax; nowMs += 100) {
    patient.push(admission.admit(600, nowMs, 15_000))
    impatient.push(admission.admit(600, nowMs, 400))
  }
  t.strictSame([[...new Set(patient)], [...new Set(impatient)]], [[true], [false]])
  t.notOk(admission.isAlert(terms.patienceMsMax))
  t.notOk(admission.admit(600, terms.patienceMsMax, 400))
  t.ok(admission.isAlert(terms.patienceMsMax))
})
