import t from 'tap'
import { ErasureLists } from '../../../actors/vnode/shared/erasure-lists.ts'
import { keyOfText } from '../../../model/key.ts'

const key = (second: number) => keyOfText('b', `k${second}`)
const loan = { byMs: 1_000, scans: false, keysMax: 8 }

/** A scan of partition 0 finds a key of the first second, while one of the next second is written. */
function scanned(horizonMs = Number.POSITIVE_INFINITY): ErasureLists {
  const lists = new ErasureLists()
  lists.lend(0, loan)
  lists.add(0, key(2), 2_000)
  lists.takeBack(0, { keys: [[key(1), 0, 1_000]], scannedMs: 0, horizonMs })
  return lists
}

t.test('erasure lists: a key is written during a loan → the list has it afterwards, beside those that come back', async t => {
  t.same([...scanned().expiredBy(0, 2_000)!].sort(), [key(1), key(2)])
})

t.test('erasure lists: a scan finds more keys than fit → the list is complete only up to the first that is missing', async t => {
  const lists = scanned(2_000)
  t.equal(lists.expiredBy(0, 1_000)?.size, 1)
  t.equal(lists.expiredBy(0, 2_000), undefined)
})

t.test('erasure lists: a loan is never returned → no count relies on the list, and the next pass scans', async t => {
  const lists = scanned()
  t.strictSame(lists.lend(0, loan), { keys: [[key(1), 0, 1_000]], scannedMs: 0 })
  t.equal(lists.expiredBy(0, 2_000), undefined)
  t.equal(lists.lend(0, loan).scannedMs, undefined)
})
