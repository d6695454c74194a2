import t from 'tap'
import { ListCompaction } from '../../../actors/feed/list-compaction.ts'
import { ListUpkeep } from '../../../actors/feed/list-upkeep.ts'
import type { ListerContext } from '../../../actors/feed/lister-context.ts'
import type { ChangeList } from '../../../actors/vnode/changes/change-list.ts'
import { ChangeLists, type SavedChanges } from '../../../actors/vnode/changes/change-lists.ts'
import { notedOfKey } from '../../../actors/vnode/changes/change-note.ts'
import { coverageOf, placeIn } from '../../../actors/vnode/changes/list-head.ts'
import { marksOf } from '../../../model/feed-marks.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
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
  const open = () => new MemoryStore({ disk, schedule: (ms, work) => void clock.after(ms, work), commitMs: 1, flushMs: 1 })
  const start = (saved?: SavedChanges): ChangeLists => {
    disk.losePower()
    const lists = new ChangeLists(open(), new CountingDotClock({ vnode: 7, counter: 0 }), { partition: 0, era: 1, saved })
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
  return { clock, disk, context, open, start, note, namesAfter }
}

t.test(
  'lists: a head and notes as 0.6.0 stores them → a moved note has its age, and reused notes narrow the coverage',
  async t => {
    const { clock, context, open, start } = machine()
    const head =
      '{"id":9,"era":1,"from":10,"isTrimmed":true,"runs":[[10,14]],"intakes":[{"number":12,"partitions":[0],' +
      '"lists":[[71,2],[72,3]],"reused":{"first":11,"lists":[[71,5]]}}],"spans":[],"clockMs":0,"askedMs":0,"expiredToMs":0,' +
      '"bytes":0,"compactedBytes":0}'
    const store = open()
    for (const [key, bytes] of [
      ['\0yb', Buffer.from(head)],
      ['\0z\0\0\0\0\0\0\x09\0\0\0\0\0\0\x0b', Buffer.from('02016100000000000000000000000000', 'hex')],
      ['\0z\0\0\0\0\0\0\x09\0\0\0\0\0\0\x0d', Buffer.from('020162000000000000000000000000024706ac02', 'hex')]
    ] as const)
      store.write(0, key as Key, bytes, 'flushed', ignored)
    clock.advance(10)
    const list = start().held('b')!
    const notes = list
      .after(10, 9, context)
      .notes.map(each => [each.note.key, each.note.origins, list.ageMsOf(each, clock.now())])
    t.same(notes, [
      ['b\0a', [], 0],
      ['b\0b', [71, 6], 300_000]
    ])
    const covered = (): string => coverageOf(list.head, [0])[0]!.lists.join(' ')
    t.equal(covered(), '71,2 72,3 9,12')
    list.trim(11, 0, context)
    t.equal(covered(), '71,5 9,12')
  }
)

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

t.test('lists: notes with an age from former lists, and without one as in 0.5.0 → a restart reads both', async t => {
  const { clock, context, start, note } = machine()
  const before = start().follow('b', 0, context)
  const from = before.end
  note(before, 'own')
  before.adopt(notedOfKey(keyOfText('b', 'moved'), false), { wallMs: 1, origins: [9, 1], ageMs: 90_000 }, ignored, context)
  note(before, 'last')
  clock.advance(10)
  const { notes } = start().held('b')!.after(from, 10, context)
  t.same(
    notes.map(({ earlierSeconds }) => earlierSeconds),
    [0, 90, 0]
  )
})

t.test('lists: the power fails → every number that a feed has seen is still a place, and the size is known', async t => {
  const { clock, context, start, note, namesAfter } = machine()
  const before = start().follow('b', 0, context)
  const from = before.end
  for (const name of 'abcde') note(before, name)
  clock.advance(10)
  const { end, bytes } = before
  note(before, 'lost')
  const list = start().held('b')!
  t.same([placeIn(list.head, marksOf([list.id, end, end]), list.end), list.bytes], [{ after: end, lack: undefined }, bytes])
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
    const { after, lack } = placeIn(list.head, marksOf([5, 11, 11]), list.end)
    return lack ?? namesAfter(list, after)
  })
  t.same(resumed, [['new'], ['new'], ['later'], []])
  t.equal(lists.listOfKey(keyOfText('_groups', 'k'), context), undefined)
})

t.test(
  'lists: too many buckets are followed → dropped ones end first, also after a restart, and those of groups last',
  async t => {
    const { clock, context, start, note } = machine()
    const before = start()
    const named = ['dropped', 'reused', 'idle', 'grouped']
    for (const [at, bucket] of named.entries()) {
      const list = before.follow(bucket, 1_000 * at, context)
      if (bucket !== 'idle') list.save({ isDropped: true }, undefined, context)
    }
    note(before.held('reused')!, 'k')
    clock.advance(10)
    const lists = start()
    lists.grouped = new Set(['grouped'])
    while (lists.size < limits.listsMax) lists.follow(`b${lists.size}`, 0, context)
    const left = [1, 2, 3, 4].map(at => {
      lists.follow(`further${at}`, 0, context)
      lists.evict(context)
      return named.filter(bucket => lists.isFollowed(bucket)).join()
    })
    t.same(left, ['reused,idle,grouped', 'reused,grouped', 'grouped', 'grouped'])
    for (let at = 0; at <= limits.listsSpare; at++) lists.follow(`spare${at}`, 0, context)
    clock.advance(10)
    const again = start()
    t.same([again.size, again.isFollowed('grouped')], [limits.listsMax + 1, true], 'the spare lists are limited, too')
  }
)

/** Compacts the notes of these keys with room for 300 keys. */
function compacted(names: readonly string[]) {
  const { clock, context, start, note } = machine()
  const before = start().follow('b', 0, context)
  for (const name of names) note(before, name)
  clock.advance(10)
  const list = start().held('b')!
  const stored = () => list.after(list.head.from, names.length, context).notes
  const compaction = new ListCompaction(list, 8, 300)
  let passes = 0
  for (; !compaction.isComplete; passes++) {
    const pass = compaction.nextPass(context)
    for (const each of stored()) pass.visit(each)
    pass.end()
    clock.advance(10)
  }
  const miscounted = stored().reduce((rest, { bytes }) => rest - bytes, list.bytes)
  return { passes, miscounted, left: stored().map(each => each.note.key.slice(2)) }
}
const manyNames = Array.from({ length: 1_100 }, (_, at) => `k${at}`)

t.test('compaction: more keys than it tracks are rewritten in turn → the latest note of each is left', async t => {
  const last = manyNames.toReversed()
  t.same(compacted([...manyNames, ...manyNames, ...last]), { passes: 4, miscounted: 0, left: last })
})

t.test('compaction: more keys than it tracks are written once → one pass, unless a key among them changes often', async t => {
  t.same(compacted(manyNames), { passes: 1, miscounted: 0, left: manyNames })
  for (const hot of ['x', 'y', 'z']) {
    const { left, miscounted } = compacted(manyNames.flatMap(name => [name, hot]))
    t.same([left.filter(name => name !== hot), left.at(-1), miscounted], [manyNames, hot, 0])
    t.ok(left.length < manyNames.length * 1.2, `${left.length} notes are left`)
  }
})

t.test('compaction: a note has come four times → a copy stays on each side of the intake, with its age', async t => {
  const { clock, context, start } = machine()
  const before = start().follow('b', 0, context)
  const adopt = (...origins: number[]): void =>
    before.adopt(notedOfKey(keyOfText('b', 'k'), false), { wallMs: 0, origins, ageMs: 5_000 }, ignored, context)
  for (const number of [1, 2]) adopt(71, 1, 72, number)
  before.beginIntake([0], ignored, context)
  for (const number of [3, 4]) adopt(71, 1, 72, number)
  adopt(71, 2, 72, 5)
  clock.advance(10)
  const list = start().held('b')!
  const stored = () => list.after(list.head.from, 10, context).notes
  const pass = new ListCompaction(list, 1).nextPass(context)
  for (const each of stored()) pass.visit(each)
  clock.advance(10)
  t.same([stored().map(({ note }) => note.origins[3]), list.ageMsOf(stored()[0]!, clock.now())], [[1, 3, 5], 5_000])
})

/** Writes 40 notes between any two steps of the upkeep, into a list with room for about 210. */
function underSteadyWrites(nameOf: (number: number) => string, { notes = 8_000, isDivided = false } = {}) {
  const { clock, context, start, note, namesAfter } = machine()
  const changes = start()
  const list = changes.follow('b', 0, context)
  if (isDivided) list.save({ formers: [{ id: 1, from: 1, runs: [[1, 1]] }] }, undefined, context)
  const backlog = 12_000
  const shared = {
    changes,
    ring: { news: { view: { partitions: 8, hosts: [] }, table: {} } },
    room: { fullShare: 0, blocksPuts: false, declinesValues: false },
    cold: { wantsPrefetch: () => false }
  }
  const resources = { shared, settings: { defaults: { backlog } } }
  const lister = { resources, log: { info() {} }, ...context } as unknown as ListerContext
  const upkeep = new ListUpkeep(new MetricRegistry())
  const sizes: number[] = []
  for (let number = 1; number <= notes; number++) {
    note(list, nameOf(number))
    if (number % 40 !== 0) continue
    clock.advance(100)
    upkeep.step({ kind: 'upkeep' }, lister)
    sizes.push(list.bytes)
  }
  return { sizes, left: new Set(namesAfter(list, list.head.from)) }
}

t.test('upkeep: a list grows by a quarter of its limit during each compaction → it is trimmed, and stops growing', async t => {
  const { sizes } = underSteadyWrites(number => `k${number}`)
  const [earlier, later] = [Math.max(...sizes.slice(0, 100)), Math.max(...sizes.slice(100))]
  t.ok(later < earlier * 1.1, `it reached ${earlier} bytes, and then ${later}`)
})

t.test('upkeep: one key fills the list during each compaction → it pushes no other key out', async t => {
  t.equal(underSteadyWrites(number => (number <= 180 ? `k${number}` : 'busy')).left.size, 181)
})

t.test('upkeep: a divided list is over its limit → it stays whole up to twice that, and is then trimmed', async t => {
  const keysLeft = (notes: number, isDivided: boolean): number =>
    underSteadyWrites(number => `k${number}`, { notes, isDivided }).left.size
  t.ok(keysLeft(440, false) < 440)
  t.equal(keysLeft(440, true), 440)
  t.ok(keysLeft(8_000, true) < 1_000)
})
