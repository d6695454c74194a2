import t from 'tap'
import { dataActivity, observeUtilization, utilizationMetric } from '../../deploy/scale/utilization.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { BusyClock } from '../simulation/load/busy-clock.ts'

class IdlingClock extends BusyClock {
  spentMs = 0
  override spend(ms: number): void {
    this.spentMs += ms
    super.spend(ms)
  }
  idleMs(): number {
    return this.now() - this.spentMs
  }
}

/** A data thread that takes in all requests that have arrived, and pays `turnMs` for each such batch. */
function thread(turnMs: number, requestMs: number, work?: string) {
  const clock = new IdlingClock()
  const metrics = new MetricRegistry()
  const system = new ActorSystem({ clock, metrics, turnMsMax: 20 })
  let keys = 0
  const server = system.spawn<null, { kind: 'requests'; count: number } | { kind: 'slice' }>('server', {
    kind: 'server',
    start(_, context) {
      if (work !== undefined) context.background(work, { kind: 'slice' })
      return null
    },
    receive(_, message, context) {
      if (message.kind === 'slice') context.background(work!, message)
      else keys += message.count
      clock.spend(message.kind === 'slice' ? 1 : turnMs + message.count * requestMs)
    }
  })
  observeUtilization(metrics, clock, 'data', () => dataActivity(system, keys))
  const utilizedMs = () => 1_000 * metrics.snapshot().find(({ name }) => name === utilizationMetric)!.series[0]!.value
  /** Offers a share of the thread's capacity for a second. */
  return (share: number) => {
    const [startMs, spentMs, beforeMs] = [clock.now(), clock.spentMs, utilizedMs()]
    for (let sent = 0; clock.now() < startMs + 1_000; clock.run(clock.now() + 0.01)) {
      const count = Math.floor(((clock.now() - startMs) * share) / requestMs) - sent
      if (count > 0) system.send(server, { kind: 'requests', count })
      sent += count
    }
    const tookMs = clock.now() - startMs
    return { busy: (clock.spentMs - spentMs) / tookMs, utilization: (utilizedMs() - beforeMs) / tookMs }
  }
}

t.test('utilization: batches keep a fast or a slow thread busy at any load → it follows the load, from the start', async t => {
  for (const slowness of [0.3, 1, 3]) {
    const offer = thread(0.15 * slowness, 0.005 * slowness)
    for (const share of [0.1, 0.5, 0.9, 0.1]) {
      const { busy, utilization } = offer(share)
      t.ok(busy > 0.8 && Math.abs(utilization - share) < 0.05, `${utilization} at ${share}, busy ${busy}`)
    }
  }
})

t.test('utilization: requests cost half to a thousand times the usual → low at a tenth of the load, high near all', async t => {
  for (const requestMs of [0.0025, 0.05, 0.5, 5]) {
    const offer = thread(0.15, requestMs)
    const [low, high] = [offer(0.1).utilization, offer(0.95).utilization]
    t.ok(low < 0.24 && high > 0.75, `${low} and ${high} with ${requestMs} ms`)
  }
})

t.test('utilization: background work fills the spare time → only listings count', async t => {
  const [trees, listing] = [thread(0, 1, 'trees')(0), thread(0, 1, 'listing')(0)]
  t.ok(trees.busy > 0.6 && trees.utilization < 0.01)
  t.ok(listing.utilization > 0.6)
})
