import t from 'tap'
import { awayMarkOf, counterMarkOf, type Mark, marksOf, numbersOf, placeAt } from '../../model/feed-marks.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'

const highestId = vnodeIdOf(2 ** 32 - 1, 2 ** 20 - 1)

/** Consumers and groups have stored these numbers, so they must not change. */
const cases: Readonly<Record<string, readonly [Mark, readonly number[]]>> = {
  'a hash': [{ kind: 'hash', hash: 7 }, [0, 0, 7]],
  'a place': [{ kind: 'place', list: 5, has: 7, after: 9 }, [5, 7, 9]],
  'a place in the list of the highest vnode id': [placeAt(highestId, 1), [2 ** 52 - 1, 1, 1]],
  'a counter': [counterMarkOf(vnodeIdOf(3, 1), 9), [3 * 2 ** 20 + 1, 0, 9]],
  'a host that was away': [awayMarkOf(3), [4 * 2 ** 20 - 1, 0, 0]],
  'a lone change': [{ kind: 'lone', list: 5, missing: 2, keyHash: 7 }, [2 ** 52 + 5, 2, 9]],
  'a lone change of the highest vnode id': [{ kind: 'lone', list: highestId, missing: 1, keyHash: 7 }, [2 ** 53 - 1, 1, 8]],
  'a lead': [{ kind: 'lead', list: 5, upTo: 9 }, [2 ** 52 + 2 ** 42 + 5, 0, 9]]
}

for (const [name, [mark, numbers]] of Object.entries(cases))
  t.test(`feed marks: ${name} → its three numbers, and back`, async t => {
    t.strictSame(numbersOf([mark]), numbers)
    t.strictSame(marksOf(numbers).all(), [mark])
  })
