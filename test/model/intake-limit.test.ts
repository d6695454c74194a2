import t from 'tap'
import { IntakeLimit } from '../../model/load/intake-limit.ts'
import { limits } from '../../model/limits.ts'

const { intakePeriodMs, intakeRequestsMin, admissionAlertMs } = limits

/** Serves this many requests in each period, at a door that never gets empty. @returns the limit after each */
function limitsAfter(intake: IntakeLimit, served: readonly number[]): number[] {
  return served.map((count, period) => {
    for (let left = count; left > 0; left--) intake.served()
    let inFlight = intakeRequestsMin - 1
    while (inFlight < 5_000 && intake.takes(inFlight, (period + 1) * intakePeriodMs)) inFlight++
    return inFlight
  })
}

function overloaded(): IntakeLimit {
  const intake = new IntakeLimit()
  intake.overloaded(1)
  return intake
}

t.test('intake: no overload → no limit, however few requests are served', async t => {
  t.same(limitsAfter(new IntakeLimit(), [0, 1]), [5_000, 5_000])
})

t.test('intake: overload → as many in flight as one period serves, and never fewer than the least', async t => {
  t.same(limitsAfter(overloaded(), [700, 2_000]), [700, 2_000])
  t.same(limitsAfter(overloaded(), [0]), [intakeRequestsMin])
})

t.test('intake: requests stay slow, but nothing is overloaded any more → the limit grows until all get in', async t => {
  const seen = limitsAfter(overloaded(), Array<number>(200).fill(10))
  t.ok(seen[20]! < 2 * intakeRequestsMin)
  t.equal(seen.at(-1), 5_000)
})

t.test('intake: nothing was refused for a while → the limit is gone', async t => {
  const intake = overloaded()
  t.notOk(intake.takes(1_000, intakePeriodMs))
  t.ok(intake.takes(1_000, intakePeriodMs + admissionAlertMs))
})

t.test('intake: after an overload, a burst each second that is served at once → it gets in whole', async t => {
  const intake = overloaded()
  const taken = [intakePeriodMs, 1_200, 2_200].map(nowMs => {
    let inFlight = 0
    while (inFlight < 1_000 && intake.takes(inFlight, nowMs)) inFlight++
    for (let left = inFlight; left > 0; left--) intake.served()
    return inFlight
  })
  t.same(taken, [intakeRequestsMin, 1_000, 1_000])
})

t.test('intake: the thread stalls while the door is full → the limit stays', async t => {
  const intake = overloaded()
  t.notOk(intake.takes(intakeRequestsMin, 1_000))
})
