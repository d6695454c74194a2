import t from 'tap'
import { DiskWatch } from '../../deploy/disk/disk-watch.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'

/** A disk of 100 bytes with the mark at 0.9. */
async function rig() {
  const clock = new VirtualClock()
  const own = clock.host('a')
  const metrics = new MetricRegistry()
  const lines: string[] = []
  const told: number[] = []
  const disk = { bytes: 100, freeBytes: 50, otherBytes: 0, isSilent: false }
  const note = (level: string) => (about: object) => void lines.push(`${level} ${JSON.stringify(about)}`)
  const watch = new DiskWatch({
    highWater: 0.9,
    clock: own,
    log: { ...silentLog, error: note('error'), warn: note('warn'), info: note('info') },
    metrics,
    measure: () => disk,
    async tell({ fullShare }) {
      if (disk.isSilent) throw new Error('no answer')
      told.push(fullShare)
    }
  })
  await watch.start()
  /** Lets one interval pass with this much room. */
  const next = async (freeBytes: number, bytes = 100): Promise<void> => {
    Object.assign(disk, { freeBytes, bytes })
    clock.run(clock.now() + 1_000)
    await new Promise(resolve => setImmediate(resolve))
  }
  const gauge = () => metrics.snapshot().find(({ name }) => name === 'disk_above_high_water')?.series[0]?.value
  return { watch, disk, lines, told, next, gauge }
}

t.test('disk watch: the disk fills and is emptied → threads are told twice, with one line each', async t => {
  const { watch, lines, told, next, gauge } = await rig()
  await next(10)
  t.same(told, [])
  await next(9)
  t.same([watch.isOver, gauge()], [true, 1])
  await next(8)
  await next(10.5)
  t.same(told, [0.91])
  await next(30)
  t.same(told, [0.91, 0])
  t.same([watch.isOver, gauge()], [false, 0])
  t.equal(watch.wasOverLately, true)
  for (let second = 0; second < 6; second++) await next(30)
  t.equal(watch.wasOverLately, false)
  t.same(lines, ['error {"bytes":100,"free":9,"kept":10}', 'info {"bytes":100,"free":30,"kept":10}'])
  watch.close()
  await next(1)
  t.equal(told.length, 2)
})

t.test('disk watch: a thread does not answer → it is told again; the disk cannot be read → nothing changes', async t => {
  const { watch, disk, told, next } = await rig()
  disk.isSilent = true
  await next(5)
  t.same(told, [])
  disk.isSilent = false
  await next(4)
  t.same(told, [0.96])
  await next(0, 0)
  t.same([watch.isOver, told], [true, [0.96]])
  watch.close()
})

t.test('disk watch: its own data passes the mark and both further limits → threads are told of each, with one line', async t => {
  const { watch, lines, told, next } = await rig()
  for (const free of [50, 9, 8, 7, 6, 3, 2]) await next(free)
  t.same([told.map(share => Math.round(100 * share)), lines.length, watch.blocksPuts], [[91, 93, 97], 3, true])
  watch.close()
})
