import t from 'tap'
import { ExpiryWatch } from '../../../actors/feed/expiry-watch.ts'
import { ChangeList } from '../../../actors/vnode/shared/change-list.ts'
import type { ThreadResources } from '../../../actors/vnode/shared/store-resources.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { recordOf } from '../records.ts'

const vnode = 2 ** 20 + 1
const startMs = 1_000_000

t.test('expiries: values expire before the scan reaches them → each expiry is listed, and only once', t => {
  const changes = new ChangeList(new CountingDotClock({ vnode, counter: 0 }))
  const records = new Map<number, Map<Key, Uint8Array>>([0, 1].map(partition => [partition, new Map<Key, Uint8Array>()]))
  const put = (name: string, expiresMs: number): Key => {
    const key = keyOfText('b', name)
    records.get(1)!.set(key, recordOf(vnode, 1, { expiresMs }))
    return key
  }
  const store = {
    read: (partition: number, key: Key) => records.get(partition)!.get(key),
    summary: () => undefined,
    scan: (partition: number) => ({
      corrupt: [],
      pairs: [...records.get(partition)!].map(([key, record]) => ({ key, record })),
      next: undefined
    })
  }
  let wallMs = startMs
  const resources = {
    store,
    shared: { changes, partitions: new Set(records.keys()), cold: { wantsPrefetch: () => false } }
  } as unknown as ThreadResources
  const unlimited = { postpone: () => false, hold: () => () => {}, background: () => 0 }
  const context = { resources, ...unlimited, now: () => wallMs - startMs, wallMs: () => wallMs }
  const listed = (): string[] => [...changes.after(changes.from)].map(({ key, how }) => `${key.slice(2)} ${how}`)

  put('long ago', startMs - 5_000)
  put('soon', startMs + 300)
  put('later', startMs + 60_000)
  changes.ask(0)
  const watch = new ExpiryWatch()
  t.equal(watch.step({ kind: 'expiries' }, context), 'more', 'a partition is left')
  changes.expires(1, put('written meanwhile', startMs + 400), startMs + 400)
  wallMs += 1_000
  t.equal(watch.step({ kind: 'expiries' }, context), 'done')
  t.same(listed().sort(), ['soon expired', 'written meanwhile expired'])
  wallMs += 60_000
  watch.step({ kind: 'expiries' }, context)
  t.same(listed().slice(2), ['later expired'])
  t.end()
})
