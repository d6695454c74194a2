import t from 'tap'
import { OmittedNotes } from '../../../actors/feed/omitted-notes.ts'
import { coverageOf, returnedAs } from '../../../actors/vnode/changes/list-head.ts'

const coverage = [{ partitions: [0], lists: [[71, 10] as const, [72, 20] as const] }]

for (const [name, origins, ageMs, partition, expected] of [
  ['within the retention → adopted', [71, 11, 72, 21], 100, 0, [false, 71, 10, 72, 20]],
  ['past the retention → marks have to be past it', [71, 11, 72, 21], 101, 0, [true, 71, 11, 72, 21]],
  ['past the retention, which a former list never had → adopted', [72, 21], 200, 0, [false, 71, 10, 72, 20]],
  ['past twice the retention, which a former list never had → that list gives no place', [72, 21], 201, 0, [true, 72, 21]],
  ['of a partition without an intake → adopted', [72, 21], 201, 1, [false, 71, 10, 72, 20]]
] as const)
  t.test(`adoption: a note ${name}`, async t => {
    const omitted = new OmittedNotes(100)
    const isLeftOut = omitted.leavesOut({ wallMs: 0, origins, ageMs }, partition, coverage)
    t.same([isLeftOut, ...omitted.narrowed(coverage)[0]!.lists.flat()], expected)
  })

const head = { id: 71, from: 10, isTrimmed: true, runs: [[10, 50] as const], spans: [] }

t.test('adoption: notes have come back, and a trim takes the first → only marks past it are passed on', async t => {
  const omitted = new OmittedNotes(100)
  for (const number of [11, 12])
    omitted.reuse(number, { wallMs: 0, origins: [71, number, 72, number + 10], ageMs: 0 }, 0, coverage)
  const intakes = [{ number: 40, ...omitted.narrowed(coverage)[0]! }]
  const passedOn = (from: number): number[] => coverageOf({ ...head, from, intakes }, [0])[0]!.lists.flat()
  t.same(passedOn(10), [71, 10, 72, 20, 71, 40])
  t.same(passedOn(11), [71, 11, 72, 22, 71, 40])
})

t.test('adoption: a note comes back that the list has lost with a snapshot → it counts as new', async t => {
  t.same(
    [5, 50, 51].map(number => returnedAs([71, number], head)),
    [5, 50, undefined]
  )
})
