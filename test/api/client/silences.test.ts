import t from 'tap'
import type { HostView } from '../../../actors/ring/ring-view.ts'
import { Silences } from '../../../api/late/silences.ts'
import { UndatedWrites } from '../../../api/late/undated-writes.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { type HostClock, VirtualClock } from '../../../runtime/time/virtual-clock.ts'

const timeoutMs = 2_000

/** A thread, its nats-server and that of another host. Each can be paused. */
function rig() {
  const clock = new VirtualClock()
  const [thread, server, other] = [clock.host('thread'), clock.host('server'), clock.host('other')]
  const pingOf = (at: HostClock) => new Promise<void>(resolve => void at.after(1, () => thread.defer(resolve)))
  const seen = { id: 'first' as string | undefined, pings: 0, warnings: 0, probes: 0 }
  const metrics = new MetricRegistry()
  const silences = new Silences({
    clock: thread,
    server: {
      ping: () => (seen.pings++, seen.id === undefined ? Promise.reject(new Error('closed')) : pingOf(server)),
      identity: () => seen.id
    },
    probe() {
      let close = (): void => {}
      const closed = new Promise<void>(resolve => (close = resolve)).then(() => void seen.probes--)
      seen.probes++
      return { ping: () => pingOf(other), close, closed }
    },
    log: { ...silentLog, warn: () => void seen.warnings++ },
    metrics
  })
  silences.start()
  return {
    ...{ clock, thread, server, other, silences, seen, metrics },
    refuses: (way: 'thread' | 'server', ms = timeoutMs) => silences.refusal(silences[way].passed(clock.now()), ms) !== undefined,
    otherIs: (state: HostView['state']) => silences.follow({ hosts: [{ name: 'other', state } as HostView] }, 'own'),
    async freeze(part: HostClock, ms: number) {
      await clock.advanceAsync(10)
      part.pause()
      await clock.advanceAsync(ms)
      part.resume()
    }
  }
}

await t.test('silence: the thread stands still past the timeout → refusals for a moment, counted, and logged once', async t => {
  const { clock, thread, freeze, refuses, seen, metrics } = rig()
  await freeze(thread, 2_500)
  t.strictSame([refuses('thread'), refuses('server'), refuses('server', 3_000)], [true, true, false], 'before any timer has run')
  await clock.advanceAsync(250)
  t.strictSame([refuses('thread'), refuses('server')], [true, true])
  await clock.advanceAsync(100)
  t.strictSame([refuses('thread'), refuses('server')], [false, false])
  t.strictSame([metrics.snapshot().find(({ name }) => name === 'writes_held_up_total')?.series[0]?.value, seen.warnings], [4, 1])
})

for (const part of ['thread', 'server'] as const)
  await t.test(`silence: the ${part} has stood still → the bus learns of it at once, and for a moment`, async t => {
    const { clock, freeze, silences, ...parts } = rig()
    const answers = [silences.hasStoodStill()]
    await freeze(parts[part], 1_500)
    for (const ms of [0, 100, 1_000]) {
      if (ms > 0) await clock.advanceAsync(ms)
      answers.push(silences.hasStoodStill())
    }
    t.strictSame(answers, [false, true, true, false])
  })

await t.test('silence: a short one follows a long one → work that began before both is told of the long one', async t => {
  const { clock, thread, freeze, silences } = rig()
  const begunMs = []
  for (const ms of [10_500, 1_500]) {
    begunMs.push(clock.now())
    await freeze(thread, ms)
    await clock.advanceAsync(1_000)
  }
  t.strictSame(
    [...begunMs, clock.now()].map(ms => Math.floor(silences.thread.longestSince(ms) / 1_000)),
    [10, 1, 0]
  )
})

await t.test('silence: requests keep coming → they replace the pings, and a freeze is still noticed', async t => {
  const { clock, server, freeze, refuses, seen } = rig()
  for (let count = 0; count < 200; count++) {
    await clock.advanceAsync(10)
    refuses('server')
  }
  t.equal(seen.pings, 1)
  await freeze(server, timeoutMs + 100)
  t.ok(refuses('server'))
})

await t.test('silence: the server stands still → only what came through it is refused', async t => {
  const { server, freeze, refuses } = rig()
  await freeze(server, 2_500)
  t.strictSame([refuses('thread'), refuses('server')], [false, true])
})

await t.test('silence: a door that has had requests underrates it by at most 100 ms', async t => {
  const { thread, freeze, refuses } = rig()
  refuses('server')
  await freeze(thread, timeoutMs + 100)
  t.ok(refuses('server'))
})

await t.test('no silence: pauses below the timeout, idleness, a jump of the wall clock, or a ping behind a backlog', async t => {
  const { clock, thread, server, freeze, refuses, seen } = rig()
  await clock.advanceAsync(9_900)
  t.equal(seen.pings, 20)
  thread.wallOffsetMs = 3_600_000
  t.notOk(refuses('server', 1))
  for (const part of [thread, thread, server, thread]) {
    await freeze(part, timeoutMs - 5)
    t.notOk(refuses('thread') || refuses('server'))
  }
  server.pause()
  for (let second = 0; second < 4; second++) {
    await clock.advanceAsync(1_000)
    t.notOk(refuses('server'))
  }
})

await t.test(
  'silence: the connection is lost for 5 s → refusals if the same server returns, but not after its restart',
  async t => {
    for (const id of ['first', 'second']) {
      const { clock, refuses, seen } = rig()
      await clock.advanceAsync(10)
      seen.id = undefined
      await clock.advanceAsync(5_000)
      seen.id = id
      t.equal(refuses('server'), id === 'first')
      await clock.advanceAsync(1_000)
      t.notOk(refuses('server'))
    }
  }
)

await t.test('absent host: idle clients are no silence, but its frozen server is; the watch ends after its return', async t => {
  const { clock, other, freeze, silences, otherIs, seen } = rig()
  otherIs('down')
  await clock.advanceAsync(5_000)
  t.equal(silences.passedAbsent('other', clock.now()), 0)
  await freeze(other, 3_000)
  otherIs('up')
  t.ok(silences.passedAbsent('other', clock.now()) > timeoutMs)
  await clock.advanceAsync(1_000)
  t.equal(seen.probes, 0)
})

await t.test('absent host: its server is frozen → no host stands in until a moment after the thaw', async t => {
  const { clock, other, silences, otherIs } = rig()
  other.pause()
  otherIs('suspect')
  clock.after(1_000, () => other.resume())
  await clock.until(silences.emptied('other')!)
  t.ok(clock.now() >= 1_300)
})

await t.test('earlier client: an absent host’s server is frozen → its writes pass, unless they come with the thaw', async t => {
  const { clock, other, silences, otherIs } = rig()
  const write = (isViaServer: boolean) => new UndatedWrites(silences, () => isViaServer).refusal(timeoutMs, clock.now())
  other.pause()
  otherIs('down')
  await clock.advanceAsync(3_000)
  t.equal(await clock.until(Promise.resolve(write(true))), undefined)
  other.resume()
  t.equal((await clock.until(Promise.resolve(write(true))))?.code, 'overloaded')
  t.equal(write(false), undefined)
})
