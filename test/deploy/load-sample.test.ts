import t from 'tap'
import { diskUseOf, loadSampleOf } from '../../deploy/scale/load-sample.ts'
import { fits } from '../patterns.ts'

t.test('disk use: blocks reserved for the system → count neither as used nor as free', async t => {
  const use = diskUseOf({ blocks: 1_000, bsize: 4_096, bfree: 890, bavail: 290 })
  t.same(use, { bytes: 400 * 4_096, used: 110 * 4_096 })
})

t.test('load sample: an existing directory → the use of its disk; a missing one → zeros', async t => {
  const { diskBytes, diskUsedBytes } = loadSampleOf([], t.testdir(), 0)
  t.ok(diskUsedBytes > 0 && diskUsedBytes <= diskBytes)
  fits(t, loadSampleOf([], '/there/is/no/such/directory', 0), { diskBytes: 0, diskUsedBytes: 0 })
})
