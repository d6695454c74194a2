import t from 'tap'
import {
  coverageOf,
  type Intake,
  isLacking,
  placeIn,
  undonePlace,
  withIntake,
  withOrigin,
  withRun
} from '../../../actors/vnode/changes/list-head.ts'
import { leadIdOf, marksOf } from '../../../model/feed-marks.ts'

const [own, source, ancestor] = [70, 71, 72]
const end = 350
const runs = [[100, 150] as const, [300, end] as const]
const plain = { id: own, from: 120, isTrimmed: false, runs, intakes: [], spans: [] }
const moved = { ...plain, intakes: [{ number: 310, partitions: [1, 2], lists: [[source, 50] as const] }] }

/** Where a consumer continues, and which of the partitions 0 to 2 the list lacks for it. */
function placeOf(head: Parameters<typeof placeIn>[0], marks: readonly number[]): [number, number[]] {
  const { after, lack } = placeIn(head, marksOf(marks), end)
  return [after, [0, 1, 2].filter(partition => lack !== undefined && isLacking(lack, partition))]
}

t.test('list head: a mark at or above the horizon, in a run → the consumer continues there', async t => {
  for (const at of [120, 150, 300, end]) t.same(placeOf(plain, [own, at, at]), [at, []])
})

t.test('list head: no mark, one behind the horizon, or one that no run gave out → the list lacks everything', async t => {
  for (const marks of [[], [source, 130, 130], [own, 119, 119], [own, 151, 151], [own, end + 1, end + 1]])
    t.same(placeOf(plain, marks), [end, [0, 1, 2]], marks.join())
})

t.test('list head: a lead → it counts like a lost mark if no run gave it out, until the mark records that', async t => {
  const placeWith = (has: number, lead: number): unknown => {
    const { after, lack } = placeIn(plain, marksOf([own, has, 130, leadIdOf(own), 0, lead]), end)
    return [after, lack?.has]
  }
  t.strictSame(placeWith(130, 320), [130, undefined])
  t.strictSame(placeWith(130, 200), [end, undonePlace])
  t.strictSame(placeWith(undonePlace, 200), [130, undonePlace])
})

t.test('list head: a mark with a hole → the consumer reads on, and the hole is reported again', async t => {
  t.same(placeOf(plain, [own, 0, 140]), [140, [0, 1, 2]])
})

t.test('list head: partitions have moved here → they need a mark after the intake, or one that the source reaches', async t => {
  t.same(placeOf(moved, [own, 130, 130]), [130, [1, 2]])
  t.same(placeOf(moved, [own, 130, 130, source, 49, 60]), [130, [1, 2]])
  t.same(placeOf(moved, [own, 130, 130, source, 50, 50]), [130, []])
  t.same(placeOf(moved, [own, 310, 310]), [310, []])
  t.same(placeOf(moved, [source, 50, 50]), [120, [0]], 'the consumer has never seen this list')
  t.same(placeOf({ ...moved, isTrimmed: true }, [source, 50, 50]), [end, [0, 1, 2]], 'it cannot read all notes')
})

t.test('list head: a mark of an earlier release → its latest span gives the place', async t => {
  const spans = [
    { vnode: 5, from: 1, to: 30, shift: 100 },
    { vnode: 6, from: 130, to: 150, shift: 0 }
  ]
  t.same(placeOf({ ...plain, spans }, [5, 25, 28]), [125, []])
  t.same(placeOf({ ...plain, spans }, [5, 25, 28, 6, 140, 140]), [140, []])
  for (const from of [0, 19, 31]) t.same(placeOf({ ...plain, spans }, [5, from, 31]), [end, [0, 1, 2]])
})

t.test('list head: partitions move on → the next list also continues those that this one continued', async t => {
  t.same(coverageOf(moved, [0, 1]), [
    { partitions: [0], lists: [[own, 120]] },
    {
      partitions: [1],
      lists: [
        [source, 50],
        [own, 310]
      ]
    }
  ])
})

t.test('list head: a partition comes again, from two sources → its earlier intake goes, and either source is enough', async t => {
  const again = [[], [[ancestor, 7] as const], [[source, 80] as const], [[source, 90] as const]]
  const intakes = again.reduce<readonly Intake[]>(
    (all, lists) => withIntake(all, { number: 320, partitions: [2], lists }),
    moved.intakes
  )
  const lacking = (marks: readonly number[]): number[] => placeOf({ ...plain, intakes }, [own, 130, 130, ...marks])[1]
  t.same(
    [
      [source, 89, 89],
      [source, 90, 90],
      [ancestor, 7, 7]
    ].map(lacking),
    [[2], [], [1]]
  )
})

t.test('list head: many runs and moves → runs and origins stay bounded, and keep their oldest', async t => {
  let head: Parameters<typeof withRun>[0] = plain
  let origins: readonly number[] = []
  for (let at = 1; at <= 100; at++) [head, origins] = [{ ...head, runs: withRun(head, 1_000 * at) }, withOrigin(origins, at, -at)]
  t.same([head.runs.length, placeOf(head, [own, 130, 130])], [64, [130, []]])
  t.same(
    origins,
    [1, 2, 3, 98, 99, 100].flatMap(at => [at, -at])
  )
})
