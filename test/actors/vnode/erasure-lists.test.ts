import t from 'tap'
import { ErasureLists } from '../../../actors/vnode/shared/erasure-lists.ts'
import { keyOfText } from '../../../model/key.ts'

const key = (second: number) => keyOfText('b', `k${second}`)

/** Lends the list of partition 0. A scan finds a key of the first second, while keys of these seconds are written. */
function scannedDuring(seconds: readonly number[]): ErasureLists {
  const lists = new ErasureLists()
  const list = lists.lend(0, 4)
  for (const second of seconds) lists.add(0, key(second), second * 1_000)
  list.expiries.add(0, key(1), 1_000)
  list.scannedMs = 0
  lists.takeBack(0, list)
  return lists
}

t.test('erasure lists: a key is written while the list is lent → the list has it afterwards', async t => {
  t.same([...scannedDuring([2]).expiredBy(0, 2_000)!], [key(1), key(2)])
})

t.test(
  'erasure lists: more keys are written meanwhile than fit → it is complete only up to the first that is missing',
  async t => {
    const lists = scannedDuring([2, 3, 4, 5, 6])
    t.equal(lists.expiredBy(0, 3_000)?.size, 3)
    t.equal(lists.expiredBy(0, 4_000), undefined)
  }
)

t.test('erasure lists: a list is never returned → no count relies on its successor, and the next pass scans', async t => {
  const lists = scannedDuring([])
  lists.lend(0, 4)
  t.equal(lists.expiredBy(0, 2_000), undefined)
  t.equal(lists.lend(0, 4).scannedMs, undefined)
})
