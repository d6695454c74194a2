import t from 'tap'
import { InFlightLimit } from '../../model/load/in-flight-limit.ts'
import { limits } from '../../model/limits.ts'

const { inFlightPeriodMs, inFlightRequestsMin } = limits

/** A door that always has more to send. @returns its limit after ten seconds of each phase */
function limitsAfter(...phases: readonly { readonly perMs: number; readonly delayMs: number }[]): number[] {
  const inFlightLimit = new InFlightLimit()
  const inFlight: { readonly sentMs: number; readonly ahead: number }[] = []
  let nowMs = 0
  return phases.map(({ perMs, delayMs }) => {
    for (const endMs = nowMs + 10_000; nowMs < endMs; nowMs++) {
      while (inFlight.length < inFlightLimit.limit) inFlight.push({ sentMs: nowMs, ahead: inFlight.length })
      for (let left = perMs; left > 0 && (inFlight[0]?.sentMs ?? nowMs) + delayMs <= nowMs; left--) {
        const { sentMs, ahead } = inFlight.shift()!
        inFlightLimit.answered(nowMs - sentMs, ahead, nowMs)
      }
    }
    return Math.round(inFlightLimit.limit)
  })
}

t.test('in-flight limit: the owners get slower, and quicker again → as many in flight as they answer in one period', async t => {
  const rates = [20, 5, 30]
  t.same(
    limitsAfter(...rates.map(perMs => ({ perMs, delayMs: 2 }))),
    rates.map(perMs => perMs * inFlightPeriodMs)
  )
})

t.test('in-flight limit: owners so slow that even the least limit crowds them → it stays near that', async t => {
  const [limit = 0] = limitsAfter({ perMs: 1, delayMs: 2 })
  t.ok(limit >= inFlightRequestsMin && limit < 2 * inFlightRequestsMin, String(limit))
})

t.test('in-flight limit: requests take 300 ms however few there are → enough get in to keep the owners busy', async t => {
  const distant = { perMs: 10, delayMs: 300 }
  for (const limit of [limitsAfter(distant)[0]!, limitsAfter({ perMs: 10, delayMs: 2 }, distant)[1]!])
    t.ok(limit >= 3_000 && limit < 6_000, String(limit))
})
