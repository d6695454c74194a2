// test: own process
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { watchGarbageCollection } from '../../runtime/metrics/garbage-collection.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

t.test(
  'garbage collection: a buffer of 256 MB is kept, then dropped → memory in use is that much higher, then lower again',
  async t => {
    const metrics = new MetricRegistry()
    t.teardown(watchGarbageCollection(metrics, 'data-12'))
    const seriesOf = (name: string) => metrics.snapshot().find(family => family.name === name)!.series[0]!
    t.same(seriesOf('heap_bytes').labels, { thread: 'data' })
    let collectedMs = Number.NEGATIVE_INFINITY
    /** Collects now and then, since the figure follows a moment after the last collection. */
    const untilCollected = (what: string, holds: () => boolean): Promise<unknown> =>
      until(what, () => {
        if (performance.now() - collectedMs > 250) {
          collectedMs = performance.now()
          collect()
        }
        return holds()
      })
    await untilCollected('the collection is counted', () => seriesOf('garbage_collection_seconds_total').value > 0)
    const before = seriesOf('heap_bytes').value
    const grown = (): number => (seriesOf('heap_bytes').value - before) / 2 ** 20
    const kept = [new Uint8Array(256 * 2 ** 20)]
    await untilCollected('it is seen', () => grown() > 128)
    kept.length = 0
    t.ok(grown() > 128, 'only a collection changes the figure')
    await untilCollected('its end is seen', () => grown() < 128)
  }
)
