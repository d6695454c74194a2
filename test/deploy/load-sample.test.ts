import t from 'tap'
import { diskUseOf } from '../../storage/directory/disk-space.ts'
import { loadSampleOf } from '../../deploy/scale/load-sample.ts'
import { utilizationMetric } from '../../deploy/scale/utilization.ts'
import { loadBetween } from '../../model/autoscale/load.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { fits } from '../patterns.ts'

t.test('disk use: blocks reserved for the system → count neither as used nor as free', async t => {
  const use = diskUseOf({ bytes: 1_000 * 4_096, freeBytes: 890 * 4_096, availableBytes: 290 * 4_096 })
  t.same(use, { bytes: 400 * 4_096, used: 110 * 4_096 })
})

t.test('load sample: an existing directory → the use of its disk; a missing one → zeros', async t => {
  const { diskBytes, diskUsedBytes } = loadSampleOf([], t.testdir(), 0)
  t.ok(diskUsedBytes > 0 && diskUsedBytes <= diskBytes)
  fits(t, loadSampleOf([], '/there/is/no/such/directory', 0), { diskBytes: 0, diskUsedBytes: 0 })
})

t.test('utilization of a host → that of its data threads, its api thread or its cores, whichever is highest', async t => {
  const metricsOf = (thread: string, seconds: number) => {
    const metrics = new MetricRegistry()
    metrics.counter(utilizationMetric, 'Time', { thread }).add(seconds)
    return metrics.snapshot()
  }
  const utilization = (data: number[], api: number, cores: number) => {
    const at = (n: number) => {
      const threads = [metricsOf('api', n * api), ...data.map(seconds => metricsOf('data', n * seconds))]
      return { ...loadSampleOf(threads, '.', n * 10_000), cores, cpuSeconds: n * 16 }
    }
    return loadBetween(at(1), at(2))?.utilization
  }
  t.equal(utilization([9], 0, 16), 0.9, 'idle cores do not help a single thread')
  t.equal(utilization([9, 1, 1, 1], 0, 16), 0.3, 'a hot key')
  t.equal(utilization([1, 1], 8, 16), 0.8)
  t.equal(utilization([3, 3, 3, 3], 2, 2), 0.7)
  t.equal(utilization([5, 5, 5, 5], 5, 2), 0.8, 'no more than the CPU in use')
})
