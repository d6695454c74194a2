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
