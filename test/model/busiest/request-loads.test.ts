import t from 'tap'
import { RequestLoads } from '../../../model/busiest/request-loads.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { fits } from '../../patterns.ts'

t.test('requests: few → buckets and keys are counted exactly, in each interval', async t => {
  const loads = new RequestLoads()
  for (let interval = 0; interval < 3; interval++) {
    for (let at = 0; at < limits.keysCountedExactly; at++) loads.note('b', keyOfText('b', at % 4 === 0 ? 'rare' : 'often'))
    const { buckets, keys } = loads.take()
    fits(t, buckets.named, [['b', { requests: 1_024 }]])
    fits(
      t,
      [...keys.named],
      [
        [keyOfText('b', 'rare'), { requests: 256 }],
        [keyOfText('b', 'often'), { requests: 768 }]
      ]
    )
  }
})

t.test('requests: 100,000, for 16 keys in turn and one often → buckets are exact, keys to within a few percent', async t => {
  const loads = new RequestLoads()
  for (let at = 0; at < 100_000; at++) loads.note('b', keyOfText('b', at % 5 === 0 ? 'hot' : `key-${at % 16}`))
  const { buckets, keys } = loads.take()
  fits(t, buckets.named, [['b', { requests: 100_000 }]])
  const found = new Map(keys.named)
  const hot = found.get(keyOfText('b', 'hot'))!.requests
  t.ok(hot > 18_500 && hot < 21_500, `${hot} of 20000`)
  for (let key = 0; key < 16; key++) {
    const { requests } = found.get(keyOfText('b', `key-${key}`))!
    t.ok(requests > 4_000 && requests < 6_000, `${requests} of 5000`)
  }
})
