import t from 'tap'
import { TransferChecks } from '../../../actors/moves/transfer-check.ts'
import type { RingView } from '../../../actors/ring/ring-view.ts'
import { silentLog } from '../../../runtime/log.ts'

t.test('transfer checks: this host or the source was taken out → no check starts, and none counts as done', async t => {
  const self = { name: 'a', uid: 1 }
  const source = { name: 'b', uid: 2 }
  let started = 0
  const startChild = () => void started++
  const context = { host: 'a', incarnation: 1, log: silentLog, now: () => 0, after: () => 0, startChild, stopChild() {} }
  const checks = new TransferChecks()
  const look = (...hosts: (typeof self)[]) => checks.look({ hosts } as unknown as RingView, {}, context)
  checks.begin([source.uid], 'arrival', context)
  look(self)
  look(source)
  t.same([started, checks.left], [0, 1])
  look(self, source)
  t.equal(started, 1)
})
