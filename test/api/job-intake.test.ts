import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { StoreError } from '../../api/client/errors.ts'
import { JobIntake, placesMin, waitingMax } from '../../api/jobs/job-intake.ts'
import { until } from '../../bench/targets/waiting.ts'
import { fault } from '../../model/fault.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { refusalOf } from './memory-hosts.ts'
import { natsRig } from './nats-rig.ts'

function intakeRig() {
  const [clock, intake] = [new VirtualClock(), new JobIntake()]
  const pause = (ms: number) => new Promise<void>(resolve => void clock.after(ms, resolve))
  const counts: Record<string, number> = {}
  const count = (name: string): void => void (counts[name] = (counts[name] ?? 0) + 1)
  const send = (requests: number, workMs: number, timeoutMs: number, bytes = 100): void => {
    const ports = { pause, nowMs: () => clock.now(), startedMs: clock.now(), timeoutMs }
    for (let left = requests; left > 0; left--)
      void intake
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

for (const [workMs, waitMs, done] of [
  [50, 1_750, 4_088],
  [300, 1_400, 5 * placesMin],
  [900, 1_000, 2 * placesMin]
] as const)
  t.test(
    `job intake: a burst of requests that take ${workMs} of 2000 ms → they wait ${waitMs} ms, and all begun ones end in time`,
    async t => {
      const { send, countsAfter } = intakeRig()
      send(5_000, workMs, 2_000)
      t.equal((await countsAfter(waitMs - 50)).overloaded, undefined)
      t.equal((await countsAfter(50)).overloaded, 5_000 - done)
      t.strictSame(await countsAfter(1_950 - waitMs), { begun: done, done, overloaded: 5_000 - done })
    }
  )

t.test(
  'job intake: requests stall in a quick burst → those that wait are refused early, unless their timeout is longer',
  async t => {
    const { send, countsAfter } = intakeRig()
    send(placesMin, 50, 2_000)
    send(10 * placesMin, 1_500, 2_000)
    send(1, 50, 10_000)
    t.strictSame(await countsAfter(1_000), { begun: 3 * placesMin, done: placesMin, overloaded: 8 * placesMin })
    t.equal((await countsAfter(950)).done, 3 * placesMin + 1)
  }
)

t.test('job intake: quick requests double the places, slow ones give them back, and so does a pause', async t => {
  const { send, countsAfter } = intakeRig()
  const runningAfter = (ms: number) => countsAfter(ms).then(({ begun, done }) => begun! - done!)
  send(3 * placesMin, 50, 4_000)
  send(10 * placesMin, 600, 4_000)
  t.equal(await runningAfter(100), 4 * placesMin)
  t.equal(await runningAfter(600), placesMin)
  send(20 * placesMin, 50, 60_000)
  t.equal(await runningAfter(5_000), 0)
  send(4 * placesMin, 50, 4_000)
  t.equal(await runningAfter(0), placesMin)
})

t.test('job intake: stuck requests have all places → the next begins after a second', async t => {
  const { send, countsAfter } = intakeRig()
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
    `job intake: ${waiting} requests of ${bytes} bytes wait → further ones are refused at once, until there is room`,
    async t => {
      const { send, countsAfter } = intakeRig()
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
