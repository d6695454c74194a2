import t, { type Test } from 'tap'
import { HostsTime } from '../../../api/client/connection/hosts-time.ts'
import type { Bucket } from '../../../api/client/bucket.ts'
import { Store } from '../../../api/client/store.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { rejectsWith } from '../../patterns.ts'
import { MemoryHosts } from '../memory-hosts.ts'

const hourMs = 3_600_000

/** A client whose machine can sleep. A host tells it the time a little later than other replies arrive. */
function sleeperRig(t: Test) {
  const hosts = new MemoryHosts({ hosts: ['a'] })
  t.teardown(() => hosts.close())
  const machine = { sleptMs: 0, setMs: 0, isAnswered: true }
  const hostsMs = () => systemClock.wallMs() + machine.sleptMs
  const answer = () => machine.isAnswered && time.heard(hostsMs(), 0)
  const time: HostsTime = new HostsTime({ ...systemClock, wallMs: () => hostsMs() + machine.setMs }, () =>
    systemClock.after(50, answer)
  )
  answer()
  const store = new Store(
    {
      core: hosts.core,
      clock: systemClock,
      wallMs: () => time.wallMs(),
      untilTimeKnown: (timeoutMs, signal) => time.untilKnown(timeoutMs, signal),
      random: () => 0.5,
      admin: async (name, request) => JSON.parse(await adminAnswer(hosts.admin, name, Buffer.from(JSON.stringify(request)))),
      watch: () => t.fail('no test watches') as never,
      close: async () => time.close()
    },
    { timeoutMs: 30_000, pairBytesMax: 10_240, inFlightMax: 16 }
  )
  return { store, machine, hostsMs }
}

const finders: Readonly<Record<string, (codes: Bucket) => Promise<unknown>>> = {
  get: codes => codes.get('k'),
  has: codes => codes.has('k'),
  getBytes: codes => codes.getBytes('k'),
  update: codes => codes.update('k', value => value),
  entries: async codes => (await codes.entries()[Symbol.asyncIterator]().next()).value
}

t.test('sleep: a value expires meanwhile → the first call does not find it; a clock that is set forward → it does', async t => {
  const { store, machine } = sleeperRig(t)
  const codes = store.bucket('codes')
  for (const hasResolver of [false, true]) {
    if (hasResolver) store.resolver('first', values => values[0])
    for (const [name, find] of Object.entries(finders)) {
      await codes.set('k', 1, { ttl: (machine.sleptMs + hourMs) / 1_000 })
      machine.setMs += 2 * hourMs
      t.ok(await codes.has('k'))
      machine.sleptMs += 2 * hourMs
      t.notOk(await find(codes), name)
    }
  }
})

t.test('sleep: before an update with jobs, or during its function → the delay counts from the hosts’ time', async t => {
  const { store, machine, hostsMs } = sleeperRig(t)
  const orders = store.withJobs('orders')
  for (const [beforeMs, duringMs] of [
    [hourMs, 0],
    [0, hourMs]
  ] as const) {
    machine.sleptMs += beforeMs
    await orders.update('o', (_, jobs) => {
      t.ok(Math.abs(store.wallMs() - hostsMs()) < 60_000)
      machine.sleptMs += duringMs
      jobs.set('remind', null, { delay: 600 })
      return 1
    })
    t.ok((await orders.jobsOf('o'))[0]!.dueMs > hostsMs() + 300_000)
  }
})

t.test('sleep: no host tells the time → only values that expire wait, until a timeout, an abort or the close', async t => {
  const { store, machine } = sleeperRig(t)
  const codes = store.bucket('codes')
  await codes.set('lasting', 1)
  await codes.set('k', 1, { ttl: 600 })
  Object.assign(machine, { sleptMs: hourMs, isAnswered: false })
  t.ok(await codes.has('lasting'))
  const waiting = rejectsWith(t, codes.get('k'), { code: 'unavailable' })
  await rejectsWith(t, codes.get('k', { signal: AbortSignal.timeout(50) }), { code: 'aborted' })
  await rejectsWith(t, codes.get('k', { timeoutMs: 200 }), { code: 'timeout' })
  await store.close()
  await waiting
})

t.test(
  'sleep: it falls between a host’s answer and its arrival → that time does not count, and a host is asked again',
  async t => {
    const virtual = new VirtualClock()
    let [sleptMs, asked] = [0, 0]
    const wallMs = () => 1e12 + virtual.now() + sleptMs
    const time = new HostsTime(Object.assign(virtual.host('client'), { wallMs }), () => asked++)
    time.heard(wallMs(), 0)
    const answeredMs = wallMs()
    virtual.advance(10)
    sleptMs = hourMs
    time.heard(answeredMs, 10)
    asked = 0
    const known = time.untilKnown(1_000)
    virtual.advance(10)
    t.same([asked, known instanceof Promise], [1, true])
    time.heard(wallMs(), 0)
    await known
    t.same([time.wallMs(), time.untilKnown(1_000)], [wallMs(), undefined])
  }
)
