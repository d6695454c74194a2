import t from 'tap'
import type { ChangeList } from '../../../actors/vnode/changes/change-list.ts'
import { ChangeLists, type SavedChanges } from '../../../actors/vnode/changes/change-lists.ts'
import { notedOfKey } from '../../../actors/vnode/changes/change-note.ts'
import { placeIn } from '../../../actors/vnode/changes/list-head.ts'
import { marksByList } from '../../../model/feed-position.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { VirtualDisk } from '../../../storage/simulated/virtual-disk.ts'
import { listContext } from './list-rig.ts'

const ignored = { settled() {} }

/** One disk, on which threads run one after the other. */
function machine() {
  const [clock, disk] = [new VirtualClock(), new VirtualDisk()]
  const context = listContext(clock)
  const start = (saved?: SavedChanges): ChangeLists => {
    disk.losePower()
    const store = new MemoryStore({ disk, schedule: (ms, work) => void clock.after(ms, work), commitMs: 1, flushMs: 1 })
    const lists = new ChangeLists(store, new CountingDotClock({ vnode: 7, counter: 0 }), { partition: 0, era: 1, saved })
    lists.open(context)
    return lists
  }
  const note = (list: ChangeList, name: string, record?: Uint8Array) =>
    list.note(notedOfKey(keyOfText(list.bucket, name), false), record, 'flushed', ignored, context)
  const namesAfter = (list: ChangeList, from: number): string[] => {
    const names: string[] = []
    for (let after = from; after < list.end; ) {
      const { notes, to } = list.after(after, 2, context)
      names.push(...notes.map(({ note: { key } }) => key.slice(2)))
      after = to
    }
    return names
  }
  return { clock, disk, context, start, note, namesAfter }
}

t.test(
  'lists: the write of a record is in flight → feeds see neither its note nor later ones; a refused one is left out',
  async t => {
    const { clock, context, start, note, namesAfter } = machine()
    const list = start().follow('b', 0, context)
    const from = list.end
    note(list, 'first')
    const record = note(list, 'refused').expect()
    note(list, 'last')
    clock.advance(10)
    t.same(namesAfter(list, from), ['first'])
    record.settled({ code: 'storage_failed', detail: '' })
    t.same(namesAfter(list, from), ['first', 'last'])
  }
)

t.test('lists: the power fails → every number that a feed has seen is still a place, and the size is known', async t => {
  const { clock, context, start, note, namesAfter } = machine()
  const before = start().follow('b', 0, context)
  const from = before.end
  for (const name of 'abcde') note(before, name)
  clock.advance(10)
  const { end, bytes } = before
  note(before, 'lost')
  const list = start().held('b')!
  t.same([placeIn(list.head, marksByList([list.id, end, end]), list.end), list.bytes], [{ after: end, lack: undefined }, bytes])
  note(list, 'f')
  clock.advance(10)
  t.same(namesAfter(list, from), 'abcdef'.split(''))
})

t.test('lists: the disk refuses the head → it is stored before the next note', async t => {
  const { clock, disk, context, start, note, namesAfter } = machine()
  disk.full = true
  const before = start().follow('b', 0, context)
  const from = before.end
  note(before, 'refused')
  clock.advance(10)
  disk.full = false
  note(before, 'stored')
  clock.advance(10)
  t.same(namesAfter(start().held('b')!, from), ['stored'])
})

t.test('lists: more bytes of records than memory holds → the oldest notes come from the disk, without their records', async t => {
  const { clock, context, start, note } = machine()
  const list = start().follow('b', 0, context)
  const from = list.end
  for (const name of 'abcdefgh') {
    note(list, name, new Uint8Array(limits.changeRecordsBytesMax / 4))
    clock.advance(10)
  }
  const old = list.after(from, 100, context)
  const notes = [...old.notes, ...list.after(old.to, 100, context).notes]
  t.same([notes.length, notes[0]!.minted, notes.at(-1)!.minted?.record.length], [8, undefined, limits.changeRecordsBytesMax / 4])
})

t.test('lists: an earlier release has saved its list → its marks hold for every bucket, also after a crash', async t => {
  const { clock, context, start, note, namesAfter } = machine()
  const changes = ['a\0old', 'a\0new', 'b\0new'].map((key, at) => [11 + at, key, false]) as unknown as SavedChanges['changes']
  start({ spans: [{ vnode: 5, from: 10, to: 20, shift: 0 }], from: 10, changes, idleMs: 0, expiredToMs: 0 })
  clock.advance(10)
  const lists = start()
  note(lists.listOfKey(keyOfText('c', 'k'), context)!, 'later')
  clock.advance(10)
  const resumed = ['a', 'b', 'c', 'd'].map(bucket => {
    const list = lists.follow(bucket, 0, context)
    const { after, lack } = placeIn(list.head, marksByList([5, 11, 11]), list.end)
    return lack ?? namesAfter(list, after)
  })
  t.same(resumed, [['new'], ['new'], ['later'], []])
  t.equal(lists.listOfKey(keyOfText('_groups', 'k'), context), undefined)
})

t.test('lists: more buckets are followed than a thread may have → the one that was idle for longest ends', async t => {
  const { clock, context, start } = machine()
  const lists = start()
  for (let at = 0; at < limits.listsMax; at++) lists.follow(`b${at}`, at === 7 ? 1_000 : 0, context)
  clock.advance(10)
  lists.follow('further', 0, context)
  clock.advance(10)
  const again = start()
  t.same([again.size, again.isFollowed('b7'), again.isFollowed('further')], [limits.listsMax, false, true])
})
