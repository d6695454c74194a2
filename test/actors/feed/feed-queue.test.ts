// test: gate
import t from 'tap'
import { positionsOf } from '../../../actors/feed/feed-protocol.ts'
import { FeedQueue } from '../../../actors/feed/feed-queue.ts'
import { marksOf, placeAt } from '../../../model/feed-marks.ts'
import { decodePosition, type FeedPosition } from '../../../model/feed-position.ts'
import { keyOfText } from '../../../model/key.ts'

const place = 'cluster/bucket'
const terms = { isForEach: true, hasRecent: false, highest: (vnode: number) => (vnode === 7 ? 77 : 0), minters: [] }
/** Without the first mark, which is the hash. */
const marksIn = (position: string): number[] => (decodePosition(position, place) as FeedPosition).marks.slice(3)

function queueWith(count: number, marks: readonly number[], after: (queue: FeedQueue, at: number) => void = () => {}): FeedQueue {
  const queue = new FeedQueue(place, { marks, snapshot: undefined })
  for (let at = 0; at < count; at++) {
    queue.add({ key: keyOfText('b', `k${at}`), op: 'put', siblings: new Uint8Array(1), isRepeated: false }, at)
    after(queue, at)
  }
  return queue
}

t.test('feed queue: marks move between changes → each change has the position after it', async t => {
  const { positions = [], position } = queueWith(3, [5, 1, 1], (queue, at) => queue.mark(placeAt(5, 10 + at))).take(terms)
  t.same(
    [positions.map(marksIn), positions.at(-1)],
    [
      [
        [5, 10, 10],
        [5, 11, 11],
        [5, 12, 12]
      ],
      position
    ]
  )
})

t.test('feed queue: changes, and no mark moves → all positions differ, so that none is taken for another', async t => {
  const queue = queueWith(0, [5, 1, 1])
  const { positions = [] } = queueWith(3, [5, 1, 1]).take(terms)
  t.equal(new Set([queue.take(terms).position, ...positions]).size, 4)
})

t.test('feed queue: versions of a thread came through others → the position says that the consumer has them', async t => {
  t.same(marksIn(queueWith(0, [5, 10, 12]).take({ ...terms, minters: [7] }).position), [5, 10, 12, 7, 0, 77])
})

t.test('feed queue: hundreds of lists → the first change still has a position, and the reply stays small', async t => {
  const marks = Array.from({ length: 300 }, (_, at) => [2 ** 41 + at, 2 ** 50, 2 ** 50]).flat()
  const { positions = [], changes } = queueWith(1_000, marks).take(terms)
  t.same([changes.length, positions.length, positions[0] !== ''], [1_000, 1_000, true])
  t.ok(positions.join('').length < 128 * 1024)
})

t.test(
  'feed queue: changes share a position → it resumes at the first, and has the leads and lone change of the last',
  async t => {
    const marks = Array.from({ length: 300 }, (_, at) => [at + 1, 9, 9]).flat()
    const queue = queueWith(1_000, marks, (queue, at) => {
      queue.mark(placeAt(5, 10 + at))
      queue.mark({ kind: 'lead', list: 6, upTo: 20 + at })
      queue.mark({ kind: 'lone', list: 5, missing: 1, keyHash: 30 + at })
    })
    const positions = positionsOf(queue.take(terms))
    const last = positions.lastIndexOf(positions[0]!)
    const shared = marksOf(marksIn(positions[0]!))
    const lone = shared.all().find(mark => mark.kind === 'lone')
    t.ok(last > 1)
    t.strictSame(
      [shared.placeIn(5)?.after, shared.leadIn(5)?.upTo, shared.leadIn(6)?.upTo, lone?.keyHash],
      [10, 10 + last, 20 + last, 30 + last]
    )
    t.equal(marksOf(marksIn(positions.at(-1)!)).leadIn(5), undefined)
  }
)
