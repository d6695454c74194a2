import t from 'tap'
import type { Clock } from '../../runtime/time/clock.ts'
import { EventLoopDelay } from '../../runtime/metrics/event-loop-delay.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'

t.test('event loop: busy for 700 ms → one delay between 0.5 and 1 s, under the kind of its thread', async t => {
  const clock = new VirtualClock()
  const host = clock.host('a')
  const metrics = new MetricRegistry()
  const delay = new EventLoopDelay(metrics, host, 'data-12')
  clock.advance(1_000)
  host.pause()
  clock.advance(700)
  host.resume()
  clock.advance(100)
  const [family] = metrics.snapshot()
  const [series] = family!.series
  t.same(series?.labels, { thread: 'data' })
  t.equal(series?.buckets?.[family!.bounds!.indexOf(1)], 1)
  t.equal(
    series?.buckets?.reduce((sum, count) => sum + count),
    series!.buckets![0]! + 1
  )
  delay.close()
  clock.advance(1_000)
  t.equal(clock.step(), false, 'nothing is left to run')
})

t.test('event loop: an idle thread → one beat a second; once it is busy → ten', async t => {
  const clock = new VirtualClock()
  const host = clock.host('a')
  let busySinceMs = Number.POSITIVE_INFINITY
  const idleMs = () => Math.min(host.now(), busySinceMs)
  const watched: Clock = { now: () => host.now(), wallMs: () => 0, after: (ms, run) => host.after(ms, run), defer() {}, idleMs }
  let beats = 0
  const delay = new EventLoopDelay(new MetricRegistry(), watched, 'api', 1_000, () => beats++)
  const beatsIn = (ms: number): number => {
    beats = 0
    clock.advance(ms)
    return beats
  }
  beatsIn(2_000)
  t.equal(beatsIn(10_000), 10)
  busySinceMs = host.now()
  beatsIn(2_000)
  t.equal(beatsIn(10_000), 100)
  delay.close()
})
