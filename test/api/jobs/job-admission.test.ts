import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { StoreError } from '../../../api/requests/errors.ts'
import { JobAdmission, placesMin, probes, waitingMax } from '../../../api/jobs/job-admission.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { fault } from '../../../model/fault.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { refusalOf } from '../memory-hosts.ts'
import { natsRig } from '../nats/nats-rig.ts'

function admissionRig() {
  const [clock, admission] = [new VirtualClock(), new JobAdmission()]
  const pause = (ms: number) => new Promise<void>(resolve => void clock.after(ms, resolve))
  const counts: Record<string, number> = {}
  const count = (name: string): void => void (counts[name] = (counts[name] ?? 0) + 1)
  const send = (requests: number, workMs: number, timeoutMs: number, bytes = 100): void => {
    const ports = { pause, nowMs: () => clock.now(), startedMs: clock.now(), timeoutMs }
    for (let left = requests; left > 0; left--)
      void admission
        .run(bytes, ports, () => (count('begun'), pause(workMs)))
        .then(
          () => count('done'),
          (error: StoreError) => count(error.code)
        )
  }
  const countsAfter = async (ms: number) => {
    await nextTurn()
    for (let left = ms; left > 0; left -= 50) await nextTurn(clock.advance(50))
    return counts
  }
  return { send, countsAfter }
}

interface Hosts {
  /** Each step takes this much of one processor, and then waits for `delayMs`. */
  readonly costMs: number
  readonly delayMs: number
  readonly stall?: readonly [fromMs: number, toMs: number]
}

/** Sends writes of four steps with a timeout of 2 s, in waves that are 100 ms apart. */
async function outcomesOf({ costMs, delayMs, stall = [0, 0] }: Hosts, requests: number, waves = 1) {
  const [clock, admission, timeoutMs] = [new VirtualClock(), new JobAdmission(), 2_000]
  const pause = (ms: number) => new Promise<void>(resolve => void clock.after(ms, resolve))
  const outcomes = { done: 0, late: 0, refused: 0 }
  let freeMs = 0
  const step = (): Promise<void> => {
    freeMs = Math.max(freeMs, clock.now()) + costMs
    if (freeMs >= stall[0]) freeMs = Math.max(freeMs, stall[1])
    return pause(freeMs + delayMs - clock.now())
  }
  const write = (startedMs: number) =>
    admission.run(100, { pause, nowMs: () => clock.now(), startedMs, timeoutMs }, async checkPace => {
      await step().then(checkPace).then(step).then(step)
      const isLate = clock.now() >= startedMs + timeoutMs
      await step()
      outcomes[isLate ? 'late' : 'done']++
    })
  for (let ms = 0; ms < waves * 100 + 2 * timeoutMs; ms += 5) {
    if (ms % 100 === 0 && ms < waves * 100) for (let left = requests; left > 0; left--) write(ms).catch(() => outcomes.refused++)
    await nextTurn()
    clock.advance(5)
  }
  return outcomes
}

for (const [setting, hosts, doneMin, waves] of [
  ['a processor has time for 2,000', { costMs: 0.25, delayMs: 10 }, 1_800, 1],
  ['a processor has time for 200', { costMs: 2.5, delayMs: 10 }, 160, 1],
  ['a processor has time for 20', { costMs: 25, delayMs: 10 }, 10, 1],
  ['each step waits for 100 ms', { costMs: 0.1, delayMs: 100 }, 350, 1],
  ['a stall at first leaves time for 900', { costMs: 0.25, delayMs: 10, stall: [0, 1_100] }, 450, 1],
  ['a later stall leaves time for 1,200', { costMs: 0.25, delayMs: 10, stall: [300, 1_100] }, 600, 1],
  ['they arrive over 5 s, and a processor has time for 1,700', { costMs: 1, delayMs: 10 }, 1_500, 50]
] as const)
  t.test(`job admission: 5,000 writes, ${setting} → at least ${doneMin} are done, and few end half-way`, async t => {
    const { done, late, refused } = await outcomesOf(hosts, 5_000 / waves, waves)
    t.ok(done >= doneMin, `${done} are done`)
    t.ok(late <= probes + done / 25, `${late} are late`)
    t.equal(done + late + refused, 5_000)
  })

t.test('job admission: a slow read while no other request waits → the write goes on', async t => {
  t.strictSame(await outcomesOf({ costMs: 1, delayMs: 10, stall: [0, 1_500] }, 5), { done: 5, late: 0, refused: 0 })
})

t.test(
  'job admission: requests hang → those that wait are refused in time, and one with a longer timeout passes them',
  async t => {
    const { send, countsAfter } = admissionRig()
    send(10 * placesMin, 60_000, 2_000)
    send(1, 50, 10_000)
    const counts = { begun: placesMin + probes + 1, done: 1 }
    t.strictSame(await countsAfter(1_100), counts)
    t.strictSame(await countsAfter(800), { overloaded: 9 * placesMin - probes, ...counts })
  }
)

t.test('job admission: quick requests double the places, slow ones give them back, and so does a pause', async t => {
  const { send, countsAfter } = admissionRig()
  const runningAfter = (ms: number) => countsAfter(ms).then(({ begun, done }) => begun! - done!)
  send(3 * placesMin, 50, 4_000)
  send(10 * placesMin, 600, 2_400)
  t.equal(await runningAfter(100), 4 * placesMin)
  t.equal(await runningAfter(600), placesMin)
  send(20 * placesMin, 50, 60_000)
  t.equal(await runningAfter(5_000), 0)
  send(4 * placesMin, 50, 4_000)
  t.equal(await runningAfter(0), placesMin)
})

t.test('job admission: stuck requests have all places → the next begins after a second', async t => {
  const { send, countsAfter } = admissionRig()
  send(placesMin, 60_000, 60_000)
  send(1, 50, 5_000)
  t.strictSame(await countsAfter(950), { begun: placesMin })
  t.strictSame(await countsAfter(100), { begun: placesMin + 1, done: 1 })
})

for (const [waiting, bytes] of [
  [waitingMax, 1],
  [64, 2 ** 20]
] as const)
  t.test(
    `job admission: ${waiting} requests of ${bytes} bytes wait → further ones are refused at once, until there is room`,
    async t => {
      const { send, countsAfter } = admissionRig()
      send(placesMin + waiting + 3, 50, 2_000, bytes)
      t.strictSame(await countsAfter(0), { begun: placesMin, overloaded: 3 })
      await countsAfter(50)
      send(1, 50, 2_000, bytes)
      t.equal((await countsAfter(0)).overloaded, 3)
    }
  )

t.test('jobs over NATS: more writes than places, and a busy coordinator refuses a last step → all are finished', async t => {
  const { store, client } = await natsRig(t, { hosts: ['a'], requestTimeoutMs: 60_000 })
  await store.setBucket('trips', { type: 'consistent', jobs: 'on' })
  const write = async (key: string) => {
    const reply = await client.request('carillon.kv.jobs.trips', {
      payload: JSON.stringify({ op: 'write', key, value: 1, jobs: { bill: {} } })
    })
    return reply.headers.get('nats-service-error')
  }
  await until('the door knows the bucket', async () => (await write('first')) === undefined)
  const refusals = [refusalOf(fault('overloaded', 'busy', { outcome: 'refused', retryAfterMs: 1 }))]
  store.onRequest = (_, request) => (request.kind === 'put' && request.ifMatch !== '' ? refusals.pop() : undefined)
  const errors = await Promise.all(Array.from({ length: 2 * placesMin }, (_, at) => write(`k${at}`)))
  t.strictSame([errors.filter(Boolean), refusals], [[], []])
})
