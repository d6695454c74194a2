// test: gate
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { CpuLimits } from '../../bench/overload/cpu-limits.ts'
import { medianMsOf, OfferedLoad } from '../../bench/overload/offered-load.ts'

/** A load on a clock that the test sets. The test also ends its requests. */
function offered(perSecond: number, inFlightMax = Infinity) {
  let nowMs = 0
  const requests: { resolve(value: unknown): void; reject(error: unknown): void }[] = []
  const work = () => new Promise((resolve, reject) => requests.push({ resolve, reject }))
  const load = new OfferedLoad([{ work, inFlight: 0, inFlightMax }], perSecond, () => nowMs)
  const advanceTo = async (ms: number): Promise<void> => {
    await turn()
    nowMs = ms
    load.send()
  }
  return { load, requests, advanceTo }
}

t.test('offered load: a timely, a refused, a late and an unanswered request → only the first is served', async t => {
  const { load, requests, advanceTo } = offered(4)
  await advanceTo(750)
  requests[0]!.resolve(undefined)
  requests[1]!.reject({ code: 'overloaded' })
  await advanceTo(1_600)
  requests[2]!.resolve(undefined)
  await advanceTo(1_999)
  t.same(load.take(), [], 'the first second is not complete yet')
  await advanceTo(2_000)
  const [tally, ...others] = load.take()
  t.same([tally!.due, tally!.sent, tally!.served, others], [4, 4, 1, []])
  t.same(Object.fromEntries(tally!.errors), { overloaded: 1, late: 2 })
  t.equal(medianMsOf([tally!]), 1_100, 'late successes count, from when they were due')
  t.same(load.take(), [])
})

t.test('offered load: a reply in the next second → served for the second it was due in, completed in the next', async t => {
  const { load, requests, advanceTo } = offered(2)
  await advanceTo(500)
  await advanceTo(1_200)
  requests[1]!.resolve(undefined)
  await advanceTo(3_000)
  const tallies = load.take()
  t.same(
    [tallies.map(each => each.served), tallies.map(each => each.completed)],
    [
      [1, 0],
      [0, 1]
    ]
  )
})

t.test('offered load: a full lane, or callers that stood still → the requests are due, but not sent', async t => {
  const full = offered(4, 1)
  await full.advanceTo(250)
  full.requests[0]!.resolve(undefined)
  await full.advanceTo(750)
  await full.advanceTo(2_000)
  t.same(Object.fromEntries(full.load.take()[0]!.errors), { late: 1, unsent: 2 })

  const stalled = offered(4)
  await stalled.advanceTo(2_000)
  t.same(Object.fromEntries(stalled.load.take()[0]!.errors), { unsent: 4 })
})

t.test('CPU limits: a folder without control groups → a reason, and nothing is left there', async t => {
  const top = t.testdir()
  t.match(await CpuLimits.whyUnavailable(top), /cpu\.max|not Linux/)
  t.same(readdirSync(top), [])
})

t.test('CPU limits: a process → it enters a group of its own, or the limit fails if limits are unavailable', async t => {
  const child = spawn('sleep', ['60'])
  const limits = new CpuLimits(0.3)
  t.teardown(async () => {
    child.kill()
    await once(child, 'exit')
    await limits.remove()
  })
  const limit = (): void => limits.limit(7, [child.pid!])
  if ((await CpuLimits.whyUnavailable()) === undefined) {
    limit()
    t.match(readFileSync(`/proc/${child.pid}/cgroup`, 'utf8'), `/carillon-${process.pid}-7\n`)
  } else t.throws(limit)
})
