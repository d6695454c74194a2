import t from 'tap'
import { isNeeded } from '../../../actors/feed/listed-changes.ts'
import type { ChangeList, ListContext } from '../../../actors/vnode/changes/change-list.ts'
import { ChangeLists } from '../../../actors/vnode/changes/change-lists.ts'
import { notedOfKey } from '../../../actors/vnode/changes/change-note.ts'
import { ListDivision } from '../../../actors/vnode/changes/list-division.ts'
import { isLacking, placeIn, undonePlace } from '../../../actors/vnode/changes/list-head.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { marksOf, numbersOf, type ReadonlyMarks } from '../../../model/feed-marks.ts'
import { keyOfText, keyText, partitionOf, positionOf } from '../../../model/key.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { VirtualDisk } from '../../../storage/simulated/virtual-disk.ts'

const partitions = [0, 1, 2, 3, 4, 5, 6, 7]

/** The lists of the bucket `b` on a host. A second bucket is divided after it. */
function hostWith(threads: number) {
  const dice = new SeededRandom(5)
  let wallMs = 1_000
  const context: ListContext = {
    now: () => 0,
    recently: () => 0,
    wallMs: () => wallMs,
    random: () => dice.next(),
    signal() {},
    thread: threadAddressOf('h', 'main')
  }
  const work: (() => void)[] = []
  const store = new MemoryStore({ disk: new VirtualDisk(), schedule: (_, each) => void work.push(each), commitMs: 0, flushMs: 0 })
  let place = { era: 1, threads }
  let lists = open()

  function settle(): void {
    while (work.length > 0) work.shift()!()
  }

  function open(): ChangeList[] {
    return Array.from({ length: place.threads }, (_, partition) => {
      const all = new ChangeLists(store, new CountingDotClock({ vnode: 7, counter: 0 }), { partition, era: place.era })
      all.open(context)
      all.follow('c', 0, context).note(notedOfKey(keyOfText('c', 'k'), false), undefined, 'flushed', { settled() {} }, context)
      return all.follow('b', 0, context)
    })
  }

  return {
    context,
    lists: () => lists,
    marks: () => marksOf(lists.flatMap(({ id, end }) => [id, end, end])),
    write(length: number): string[] {
      return Array.from({ length }, () => {
        const key = keyOfText('b', String(++wallMs))
        const list = lists[partitionOf(positionOf(key), partitions.length) % lists.length]!
        list.note(notedOfKey(key, false), undefined, 'flushed', { settled() {} }, context)
        settle()
        return keyText(key)
      })
    },
    restart(count: number, stepsMax = Number.POSITIVE_INFINITY): void {
      let steps = 0
      settle()
      const to = { era: place.era + 1, threads: count }
      for (const _ of new ListDivision(store, { partitions: partitions.length, from: place, to }, context).steps()) {
        settle()
        if (++steps === stepsMax) break
      }
      if (steps < stepsMax) place = to
      lists = open()
    },
    /** The keys that a consumer gets from each list in turn, and the partitions that it may miss. */
    resume(marks: ReadonlyMarks) {
      const places = lists.map(list => placeIn(list.head, marks, list.end))
      const notes = lists.flatMap((list, thread) => list.after(places[thread]!.after, 10_000, context).notes)
      const keys = notes
        .filter(each => isNeeded(each, { prefix: keyOfText('b', ''), marks }))
        .map(({ note }) => keyText(note.key))
      const lacking = partitions.filter(each => {
        const { lack } = places[each % lists.length]!
        return lack !== undefined && isLacking(lack, each)
      })
      return { keys, lacking }
    }
  }
}

t.test('list division: 1, 3, 2, 8 and 1 threads while a consumer is away → it gets exactly what it has missed', async t => {
  const host = hostWith(1)
  host.write(1_100)
  const marks = host.marks()
  const missed: string[] = []
  for (const threads of [3, 2, 8, 1]) {
    missed.push(...host.write(20))
    host.restart(threads)
    const { keys, lacking } = host.resume(marks)
    t.same([keys.sort(), lacking], [missed, []], `${threads} threads`)
  }
  t.same(host.resume(marks).keys, missed, 'oldest first')
})

t.test('list division: one list was trimmed beyond the consumer → its partitions are still lacking', async t => {
  const host = hostWith(2)
  const marks = host.marks()
  host.write(20)
  const odd = host.lists()[1]!
  odd.trim(odd.end, 0, host.context)
  host.restart(3)
  t.same(host.resume(marks).lacking, [1, 3, 5, 7])
})

t.test(
  'list division: the directory is older than the position → the loss still shows, also after a second division',
  async t => {
    const host = hostWith(1)
    host.write(5)
    const { id, end } = host.lists()[0]!
    const marks = marksOf([id, end + 1, end + 1])
    for (const threads of [4, 2]) {
      host.restart(threads)
      t.same(host.resume(marks).lacking, partitions)
      const { head, end: last } = host.lists()[0]!
      // From its second request on, a feed also has a mark in the new list.
      for (const own of [[], [head.id, undonePlace, last]]) {
        const { lack } = placeIn(head, marksOf([...numbersOf(marks.all()), ...own]), last)
        t.same([lack?.has, lack?.lostFormers], [undonePlace, [id]])
      }
    }
  }
)

t.test('list division: interrupted among the notes → the former lists are whole, and the next start divides them', async t => {
  const host = hostWith(2)
  const marks = host.marks()
  const keys = host.write(30)
  for (const bucketsCopied of [1, 2]) host.restart(5, bucketsCopied)
  host.restart(1)
  t.same(host.resume(marks), { keys, lacking: [] })
})
