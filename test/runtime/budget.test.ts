import t from 'tap'
import type { Message, Ref } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { BusyClock } from '../simulation/load/busy-clock.ts'
import { actor, type ProbeMessage, rig, root, tell } from './rig.ts'

/** A thread whose work takes time, and whose timers are late while other threads take the CPU. */
class SharedClock extends BusyClock {
  lateMs = 0
  #spentMs = 0
  override spend(ms: number): void {
    this.#spentMs += ms
    super.spend(ms)
  }
  override after(delayMs: number, run: () => void) {
    return super.after(delayMs + this.lateMs, run)
  }
  idleMs(): number {
    return this.now() - this.#spentMs
  }
}

type Job = { kind: 'slice'; work: string; ms: number } | { kind: 'request'; sentMs: number; ms: number }

/** @param slicesMs the length of the slices of each kind of endless work */
function busyThread(slicesMs: Record<string, number>) {
  const clock = new SharedClock()
  const metrics = new MetricRegistry()
  const disk = { isSlow: false }
  let requests = 0
  const assuredShare = (work: string): number => (work === 'move' ? 1 / 3 : 0)
  const system = new ActorSystem({
    clock,
    metrics,
    demand: { requests: () => requests, isDiskSlow: () => disk.isSlow, assuredShare }
  })
  let spent: Record<string, number> = {}
  let waitMs = 0
  const worker = system.spawn<null, Job>('worker', {
    kind: 'worker',
    start(_, context) {
      for (const [work, ms] of Object.entries(slicesMs)) context.background(work, { kind: 'slice', work, ms })
      return null
    },
    receive(_, job, context) {
      if (job.kind === 'request') {
        requests++
        waitMs = Math.max(waitMs, clock.now() - job.sentMs)
      } else {
        spent[job.work] = (spent[job.work] ?? 0) + job.ms / 2_000
        context.background(job.work, job)
      }
      clock.spend(job.ms)
    }
  })
  /** Runs for 3 s with a request every 2 ms. @returns each kind's part of the last 2 s, and the longest wait of a request */
  const run = (requestMs = 0) => {
    const startMs = clock.now()
    const endMs = requestMs > 0 ? startMs + 3_000 : startMs
    for (let sentMs = startMs; sentMs < endMs; sentMs += 2)
      clock.at(sentMs, () => system.send(worker, { kind: 'request', sentMs, ms: requestMs }))
    clock.run(startMs + 1_000)
    spent = {}
    waitMs = 0
    clock.run(startMs + 3_000)
    return { spent, waitMs }
  }
  const heldBy = () =>
    metrics
      .snapshot()
      .find(({ name }) => name === 'background_held_seconds_total')
      ?.series.map(({ labels }) => labels.by)
  return { clock, disk, run, heldBy }
}

const isNear = (value: number | undefined, expected: number): boolean => Math.abs((value ?? 0) - expected) < expected / 5

t.test('budget: idle, then busy with requests, then idle → 4/5 of the thread, then 1/8, then 4/5', t => {
  const { run, heldBy } = busyThread({ scrub: 1 })
  t.ok(isNear(run().spent.scrub, 4 / 5))
  t.equal(heldBy(), undefined)
  const { spent, waitMs } = run(1.5)
  t.ok(isNear(spent.scrub, 1 / 8), `${spent.scrub}`)
  t.ok(waitMs <= 2, `a request waited ${waitMs} ms`)
  t.same(heldBy(), ['requests'])
  t.ok(isNear(run().spent.scrub, 4 / 5))
  t.end()
})

t.test('budget: few requests → each waits for at most one slice, and work goes on at more than half speed', t => {
  const { spent, waitMs } = busyThread({ scrub: 1, backup: 1 }).run(0.125)
  t.ok(waitMs <= 1, `a request waited ${waitMs} ms`)
  t.ok(spent.scrub! + spent.backup! > 1 / 2)
  t.end()
})

t.test('budget: an idle thread whose timers are late → 1/3 of the thread, held back by the CPU', t => {
  const { clock, run, heldBy } = busyThread({ scrub: 1 })
  clock.lateMs = 6
  t.ok(isNear(run().spent.scrub, 1 / 3))
  t.same(heldBy(), ['cpu'])
  t.end()
})

for (const cause of ['cpu', 'disk']) {
  t.test(`budget: a short wait for the ${cause} → 1/8 of the thread while there are requests, else over half`, t => {
    const { clock, disk, run, heldBy } = busyThread({ transfer: 1 })
    if (cause === 'cpu') clock.lateMs = 3
    else disk.isSlow = true
    t.ok(run().spent.transfer! > 1 / 2)
    t.equal(heldBy(), undefined)
    t.ok(isNear(run(0.125).spent.transfer, 1 / 8))
    t.same(heldBy(), [cause])
    t.ok(run().spent.transfer! > 1 / 2)
    t.end()
  })
}

t.test('budget: work that is assured of 1/3 → it gets that while requests wait for the disk, and more without them', t => {
  const { disk, run } = busyThread({ move: 1 })
  disk.isSlow = true
  t.ok(isNear(run(0.125).spent.move, 1 / 3))
  t.ok(isNear(run().spent.move, 4 / 5))
  t.end()
})

t.test('budget: more requests than the thread can serve → background work goes on', t => {
  t.ok(busyThread({ scrub: 1 }).run(2.5).spent.scrub! > 0.005)
  t.end()
})

t.test('budget: slices of 0.25 ms and of 4 ms → both kinds get the same time', t => {
  const { spent } = busyThread({ short: 0.25, long: 4 }).run()
  t.ok(isNear(spent.short, 2 / 5) && isNear(spent.long, 2 / 5), JSON.stringify(spent))
  t.end()
})

t.test(
  'budget: slices with a delay, cancelled, and of an actor that crashes → only the first comes; then no timer is left',
  t => {
    const history: string[] = []
    const r = rig()
    r.system.start(root([actor('a', { history }), actor('b', { history: [] })]))
    const work = (context: Context<ProbeMessage>): void => {
      context.background('scrub', { kind: 'note', text: 'later' }, 10)
      context.cancel(context.background('scrub', { kind: 'note', text: 'cancelled' }))
    }
    tell(r, 'a', { kind: 'do', work }, 9)
    t.same(history, ['+a'])
    const fail = (context: Context<ProbeMessage>): void => {
      context.background('scrub', { kind: 'do', work: () => void history.push('after the crash') })
      throw new Error('crash')
    }
    tell(r, 'b', { kind: 'do', work: fail }, 1)
    t.same(history, ['+a', 'a:later'])
    t.equal(r.clock.waiting, 0)
    t.end()
  }
)

t.test('budget: endless work on virtual time → time passes, and a stop ends it', async t => {
  const r = rig()
  r.system.start(root([actor('a', { history: [] })]))
  let slices = 0
  const work = (context: Context<ProbeMessage>): void => {
    slices += 1
    context.background('scrub', { kind: 'do', work })
  }
  tell(r, 'a', { kind: 'do', work }, 100)
  t.ok(slices > 100 && slices < 5_000, `${slices}`)
  await r.clock.until(r.system.stop())
  r.clock.advance(0)
  t.equal(r.clock.step(), false)
})

t.test('budget: slices from outside the actors → their results and errors are returned', async t => {
  const { clock, system } = rig()
  t.equal(await clock.until(system.background('sums', () => 1 + 1)), 2)
  await t.rejects(clock.until(system.background('sums', () => JSON.parse('{'))), SyntaxError)
})

type Export = { kind: 'export' | 'break'; replyTo: Ref<Message> } | { kind: 'get' | 'crash' }

function exporter() {
  const r = rig({ log: silentLog })
  const handled: unknown[] = []
  const behaviour: Behaviour<null, Export, undefined, undefined> = {
    kind: 'exporter',
    start: () => null,
    receive(_, message, context) {
      if ('replyTo' in message && context.postpone('export', message)) return
      if (message.kind === 'crash' || message.kind === 'break') throw new Error('crash')
      handled.push([message.kind, context.correlation, context.deadlineMs, context.traceparent])
      if ('replyTo' in message) context.send(message.replyTo, { kind: 'exported' })
    }
  }
  const ref = r.system.spawn('exporter', behaviour)
  const ask = (kind: 'export' | 'break', timeoutMs = 5_000): Promise<string> =>
    r.system.ask(ref, { kind }, timeoutMs).then(
      reply => reply.kind,
      error => error.reason
    )
  return { r, ref, handled, ask }
}

t.test('postpone: a request arrives behind it → the request goes first; correlation, deadline and trace are kept', t => {
  const { r, ref, handled } = exporter()
  r.system.send({ ...ref, correlation: 7 }, { kind: 'export', replyTo: r.system.ref<Message>('nobody') }, 500, 'trace')
  r.system.send(ref, { kind: 'get' })
  r.clock.advance(0)
  t.same(handled, [
    ['get', 0, Number.POSITIVE_INFINITY, undefined],
    ['export', 7, 500, 'trace']
  ])
  t.end()
})

t.test('postpone: too many, too late, a crash before or in the slice → each caller is told, as without the budget', async t => {
  const { r, ref, handled, ask } = exporter()
  const many = Array.from({ length: limits.postponedPerActorMax - 1 }, () => ask('export'))
  const replies = await r.clock.until(Promise.all([...many, ask('export', 2), ask('export')]))
  t.same(replies, [...many.map(() => 'exported'), 'timeout', 'overloaded'])
  r.clock.advance(100)
  t.equal(handled.length, many.length)
  const waiting = ask('export')
  r.system.send(ref, { kind: 'crash' })
  t.equal(await r.clock.until(waiting), 'stale-incarnation')
  t.equal(await r.clock.until(ask('break')), 'crashed')
})
