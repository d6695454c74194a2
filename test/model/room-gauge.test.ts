import t from 'tap'
import { RoomGauge } from '../../model/load/room-gauge.ts'

/** What a disk of 1,200 bytes with its mark at 1,080 does after the last of these samples. */
function after(...samples: (readonly [ownBytes: number, otherBytes: number])[]): string {
  const gauge = new RoomGauge(0.9)
  const rooms = samples.map(([own, otherBytes]) =>
    gauge.measure({ bytes: 1_200, freeBytes: 1_200 - own - otherBytes, otherBytes })
  )
  const { fullShare, blocksPuts, declinesValues } = rooms.at(-1)!
  return [fullShare > 0 && 'over', blocksPuts && 'blocks', declinesValues && 'declines'].filter(Boolean).join(' ')
}

t.test(
  'room gauge: own data grows beside large other files → over the mark, then it blocks puts, then it declines copies',
  async t => {
    t.same(
      [270, 290, 320, 370].map(own => after([10, 800], [own, 800])),
      ['', 'over', 'over blocks', 'over blocks declines']
    )
  }
)

t.test('room gauge: own data shrinks again → puts resume only well below their limit', async t => {
  t.same(
    [1_105, 1_095].map(own => after([10, 0], [1_120, 0], [own, 0])),
    ['over blocks', 'over']
  )
})

t.test('room gauge: other files grow beside much own data → it blocks no puts', async t => {
  t.equal(after([1_000, 70], [1_000, 90], [1_000, 120]), 'over')
  t.equal(after([10, 1_060], [60, 1_060]), 'over', 'nor does little own data that only tips it over')
  t.equal(after([1_000, 0], [1_000, 200]), 'over declines')
})

t.test('room gauge: a start above the mark → it blocks puts only if its data prevails, and some room is left', async t => {
  t.same([after([1_000, 130]), after([130, 1_000]), after([1_000, 200])], ['over blocks', 'over', 'over declines'])
  t.same(
    [after([1_000, 170]), after([1_160, 10])],
    ['over declines', 'over blocks declines'],
    'or other files cannot be the cause'
  )
})
