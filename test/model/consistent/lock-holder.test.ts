import t from 'tap'
import { claimIn, hasEnded, holderOf } from '../../../model/consistent/lock-holder.ts'

t.test('lock holder: a held lock → has ended only if another opening of an embedded store took it', async t => {
  const holders = [undefined, 'a', 'ab'].map(opening => holderOf('my:claim', opening))
  t.strictSame(
    holders.map(holder => hasEnded(holder, 'a')),
    [false, false, true]
  )
  t.strictSame(
    holders.map(holder => hasEnded(holder, undefined)),
    [false, false, false]
  )
  for (const holder of holders) t.equal(claimIn(holder), 'my:claim')
})
