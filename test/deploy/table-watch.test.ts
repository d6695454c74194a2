import t from 'tap'
import { TableWatch } from '../../deploy/disk/table-watch.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'

t.test('table watch: the table is idle, busy, hangs, and fails → one warning for each stall, and writes continue', async t => {
  const clock = new VirtualClock()
  const warnings: string[] = []
  const table = {
    failure: undefined as Fault | undefined,
    progress: undefined as number | undefined,
    onAttempt: undefined,
    check() {},
    halt: (why: Fault | undefined) => void t.equal(why, undefined)
  }
  const watch = new TableWatch({ table, clock, log: silentLog, metrics: new MetricRegistry(), warn: code => warnings.push(code) })
  const after = (seconds: number, change: Partial<typeof table>): string | undefined => {
    Object.assign(table, change)
    clock.advance(seconds * 1_000)
    return watch.stall?.detail
  }
  t.same([after(100, {}), after(50, { progress: 1 }), after(50, { progress: 2 })], [undefined, undefined, undefined])
  t.match(after(20, {}), /for over 60 s/)
  t.equal(after(2, { progress: 3 }), undefined)
  t.equal(after(10, { failure: fault('storage_full', 'no room') }), 'no room')
  t.same(warnings, ['CARILLON_TABLE_STALLED', 'CARILLON_TABLE_STALLED'])
})

t.test('table watch: the file system fails, then the files are gone → two different stalls, and writes are refused', async t => {
  const clock = new VirtualClock()
  const warnings: string[] = []
  let [failure, refusal]: [Error?, Fault?] = []
  const table = {
    failure: undefined,
    progress: undefined,
    onAttempt: undefined,
    check() {
      if (failure !== undefined) throw failure
    },
    halt: (why: Fault | undefined) => void (refusal = why)
  }
  const watch = new TableWatch({ table, clock, log: silentLog, metrics: new MetricRegistry(), warn: code => warnings.push(code) })
  const after = (error: Error | undefined) => {
    failure = error
    clock.advance(2_000)
    return [watch.stall?.cause, refusal?.code]
  }
  t.same(after(Object.assign(new Error('EIO: i/o error, stat'), { code: 'EIO' })), ['disk', 'storage_failed'])
  t.same(after(new Error('it was moved')), ['files', 'storage_failed'])
  t.same(after(undefined), [undefined, undefined])
  t.same(warnings, ['CARILLON_TABLE_STALLED', 'CARILLON_FILES_MOVED'])
})
