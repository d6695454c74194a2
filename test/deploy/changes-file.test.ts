import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { type ChangesPlace, takeSavedChanges } from '../../deploy/disk/changes-file.ts'
import { silentLog } from '../../runtime/log.ts'

const saved = {
  spans: [{ vnode: 7, from: 1, to: 3, shift: 0 }],
  from: 1,
  changes: [[2, 'b\0k', false]],
  idleMs: 0,
  expiredToMs: 5
}
const file = gzipSync(JSON.stringify({ version: 1, generation: 4, threads: 2, saved }))

t.test('saved changes: only the next run of the same store and threads continues them, and only once', async t => {
  const place: ChangesPlace = { host: { data: t.testdir() }, index: 0, threads: 2, generation: 5, isContinued: true }
  const taken = (more: Partial<ChangesPlace> = {}) => takeSavedChanges({ ...place, ...more }, silentLog)
  const save = (bytes: Uint8Array = file) => writeFileSync(join(place.host.data, 'changes-0.json.gz'), bytes)
  save()
  t.same([taken(), taken()], [saved, undefined])
  for (const more of [{ generation: 6 }, { generation: 4 }, { threads: 3 }, { isContinued: false }]) {
    save()
    t.equal(taken(more), undefined, JSON.stringify(more))
  }
  save(file.subarray(0, 30))
  t.equal(taken(), undefined, 'the file is damaged')
  t.same(readdirSync(place.host.data), [])
})
