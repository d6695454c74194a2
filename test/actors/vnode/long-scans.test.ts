import t from 'tap'
import { sliceNotesMax } from '../../../actors/vnode/shared/note-count.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { hintKeyOf, hintsStart } from '../../../model/repair/hint.ts'
import { encodeOwed, owedKeyOf, owedStart } from '../../../model/repair/owed.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { fits } from '../../patterns.ts'
import fc from '../../properties.ts'
import { CoordinatorRig } from '../coordinator/coordinator-rig.ts'
import {
  classes,
  diskFills,
  diskFrees,
  hint,
  idA,
  prepare,
  raise,
  replicate,
  restart,
  type Step,
  send,
  tombstone,
  value,
  write
} from './vnode-case.ts'

const keyAt = (index: number): Key => keyOfText('b', String(10_000 + index))
const keys = Array.from({ length: 1_000 }, (_, index) => keyAt(index))
const digest = digestOf(value(1))
const owed = encodeOwed({ sinceMs: 1, digest, siblings: value(1) })
/** Receiver 1 has 600 notes of each kind, and receiver 2 has one behind them. */
const notes = keys.slice(0, 601).flatMap((key, index) => [
  { key: hintKeyOf(index < 600 ? 1 : 2, key), record: value(1) },
  { key: owedKeyOf(index < 600 ? 1 : 2, key), record: owed }
])

/** A thread that starts with these records, and waits `sliceMs` for each slice of a scan. */
function rigWith(pairs: readonly { key: Key; record: Uint8Array }[], sliceMs: number): CoordinatorRig {
  return new CoordinatorRig({
    flushMs: 10,
    prepare(disk, { prefetcher }, clock) {
      disk.write(pairs.map(pair => ({ partition: 0, ...pair })))
      disk.flush()
      prefetcher.areScansCold = () => true
      prefetcher.fetchScan = (_partition, _after, _pairsMax, done) => void clock.after(sliceMs, done)
    }
  })
}

function play(rig: CoordinatorRig, steps: readonly Step[], stepMs = 100): void {
  for (const step of steps) {
    step(rig)
    rig.run(stepMs)
  }
}

const onDisk = (rig: CoordinatorRig, start: string): number =>
  [...rig.disk.pairs(0)!.keys()].filter(key => key.startsWith(start)).length
const counted = ({ shared }: CoordinatorRig): number[] => [shared.hints.figures.pending, shared.owed.figures.pending]

t.test('a start with many hints and owed writes → all receivers are known at once, and the count outlasts its vnode', async t => {
  const rig = rigWith(notes, 10_000)
  t.ok(counted(rig).every(count => count < sliceNotesMax))
  play(rig, [hint(value(2), { target: 3 }), write({ owes: [3] }), send({ kind: 'read', key: keyAt(600) })])
  fits(t, rig.hints().hints, [{ target: 1 }, { target: 2 }, { target: 3 }])
  fits(t, [...rig.shared.owed.pending()], [{ tag: 1 }, { tag: 2 }, { tag: 3 }])
  t.equal(digestOf((rig.replies.at(-1) as unknown as { siblings: Uint8Array }).siblings), digest, 'a read sees an uncounted hint')
  play(rig, [restart], 60_000)
  t.same(counted(rig), [602, 602])
})

t.test('I13: notes are written, delivered and refused during their count → the ledgers end up matching the disk', async () => {
  const change = fc.tuple(fc.constantFrom(0, 100, 400, 599, 700), fc.integer({ min: 1, max: 3 })).chain(([index, to]) => {
    const key = keyAt(index)
    return fc.constantFrom(
      hint(value(1), { key, target: to }),
      write({ key, owes: [to] }),
      send({ kind: 'hint-delivered', target: 1, key, digest }),
      send({ kind: 'owed-delivered', tag: 1, key, digest }),
      diskFills,
      diskFrees
    )
  })
  fc.assert(
    fc.property(fc.array(change, { minLength: 30, maxLength: 40 }), steps => {
      const rig = rigWith(notes, 25)
      play(rig, steps, 2.49)
      play(rig, [diskFrees], 5_000)
      const isBalanced = [rig.shared.hints.figures, rig.shared.owed.figures].every(
        ({ created, delivered, superseded, pending }) => created === delivered + superseded + pending
      )
      return (
        isBalanced && rig.crashes.length === 0 && counted(rig).join() === [onDisk(rig, hintsStart), onDisk(rig, owedStart)].join()
      )
    }),
    { numRuns: 60 }
  )
})

t.test('a hint is counted, and then the disk refuses it → the count starts over', async t => {
  const rig = rigWith(notes, 100)
  const first = counted(rig)[0]!
  const write = rig.store.write.bind(rig.store)
  rig.store.write = (partition, key, record, durability, completion) => {
    rig.clock.after(1_000, () =>
      rig.store.erase(partition, key, { settled: () => completion.settled(fault('unavailable', 'no room')) })
    )
    return write(partition, key, record, durability, { settled() {} })
  }
  play(rig, [hint(value(1), { key: keyAt(700), target: 1 })], 900)
  t.same([first < 601, counted(rig)[0]], [true, 602])
  rig.run(2_000)
  t.equal(counted(rig)[0], 601)
})

t.test('a sweep takes longer than a round waits → it replies in time, goes on, and also purges under a later floor', async t => {
  const rig = rigWith(
    keys.map((key, index) => ({ key, record: tombstone(index === 0 ? 2 : 1) })),
    15_000
  )
  const [want, sweep] = [send({ kind: 'want-floor', classes }), send({ kind: 'sweep', n: 3 })]
  play(rig, [want, want])
  fits(t, rig.replies.at(-1), { classes: [3] })
  play(rig, [prepare, raise([idA, 1]), sweep])
  rig.run(40_000)
  fits(t, rig.replies.at(-1), { kind: 'swept', purged: 255, left: 1 })
  play(rig, [want])
  fits(t, rig.replies.at(-1), { classes: [] })
  play(rig, [prepare, raise([idA, 2]), sweep])
  rig.run(100_000)
  t.equal(onDisk(rig, 'b'), 0)
})

t.test('the listed tombstones fill several slices, and some have to stay → a sweep checks each once, without a scan', async t => {
  const rig = rigWith([], 15_000)
  const deletes = keys.slice(0, 512).map((key, index) => replicate(tombstone(index < 200 ? 2 : 1), { key }))
  play(rig, deletes, 1)
  play(rig, [prepare, raise([idA, 1]), send({ kind: 'sweep', n: 3 })])
  fits(t, rig.replies.at(-1), { kind: 'swept', purged: 312, left: 200 })
})
