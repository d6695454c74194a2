import { readdirSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ChangeList } from '../../actors/vnode/shared/change-list.ts'
import { type ChangesPlace, restoreChanges, saveChanges } from '../../deploy/disk/changes-file.ts'
import { keyOf } from '../../model/key.ts'
import { silentLog } from '../../runtime/log.ts'
import { CountingDotClock } from '../../storage/dot-clock.ts'

const vnode = 2 ** 20
const key = keyOf('b', Uint8Array.of(0, 200, 255))

t.test('saved changes: only the next run of the same store and threads continues them, and only once', async t => {
  const place: ChangesPlace = { host: { data: t.testdir() }, index: 0, threads: 2, generation: 4, isContinued: true }
  const saved = new ChangeList(new CountingDotClock({ vnode, counter: 0 }))
  saved.ask(0)
  saved.expired(key, 0)
  const restored = (more: Partial<ChangesPlace> = {}, id = vnode + 1) => {
    const list = new ChangeList(new CountingDotClock({ vnode: id, counter: 0 }))
    restoreChanges({ ...place, generation: 5, ...more }, list, silentLog)
    return [...list.after(0)].map(change => change.key)
  }
  const save = () => saveChanges(place, saved, silentLog)
  save()
  t.same([restored(), restored()], [[key], []])
  for (const more of [{ generation: 6 }, { generation: 4 }, { threads: 3 }, { isContinued: false }]) {
    save()
    t.same(restored(more), [], JSON.stringify(more))
  }
  save()
  t.same(restored({}, 2 * vnode), [], 'the host has a new uid')
  save()
  truncateSync(join(place.host.data, readdirSync(place.host.data)[0]!), 30)
  t.same(restored(), [], 'the file is damaged')
  t.same(readdirSync(place.host.data), [])
})
