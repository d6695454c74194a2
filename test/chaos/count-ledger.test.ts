import t from 'tap'
import { CountLedger } from '../../chaos/count-ledger.ts'

type Result = Parameters<ReturnType<CountLedger['beginIncrement']>>[0]

/** The violations of a counter. The increments of each group are concurrent, and begin after those of the previous group. */
function counted(groups: readonly (readonly Result[])[], final: unknown): string[] {
  const ledger = new CountLedger()
  for (const results of groups) {
    const ends = results.map(() => ledger.beginIncrement('k'))
    for (const [at, result] of results.entries()) ends[at]!(result)
  }
  return ledger.check(new Map([['k', final]]))
}

/** A ledger in which the tokens `a` and `b` were created, and `a` was taken. */
function withTokens(): CountLedger {
  const ledger = new CountLedger()
  for (const token of ['a', 'b']) ledger.offered('k', token, 'acknowledged')
  ledger.taken('k', 'a', 'first')
  ledger.taken('k', undefined, 'second')
  return ledger
}

const holding = (token: string) => new Map([['k', token]])

t.test('count ledger: concurrent increments in any order, indeterminate ones applied or not → no violation', async t => {
  for (const final of [4, 5]) t.strictSame(counted([[2, 1], ['indeterminate', 'refused'], [4], ['indeterminate']], final), [])
  t.strictSame(counted([['refused']], undefined), [])
})

t.test('count ledger: two increments get one number → violation, even if the final count is right', async t => {
  t.strictSame(counted([[1, 1]], 2), ['I31: k gave the number 1 twice'])
})

t.test('count ledger: an acknowledged increment is lost, during the run or at its end → violation', async t => {
  t.strictSame(counted([['indeterminate', 2], [1]], 2), ['I31: k gave 1 to an increment that began after 2 was acknowledged'])
  t.strictSame(counted([['indeterminate', 2]], 1), ['I31: k ends at 1, but 2 was acknowledged'])
  t.strictSame(counted([[1]], undefined), ['I31: k ends at 0, but 1 was acknowledged'])
  t.strictSame(counted([[1]], '1'), ['I31: k ends at "1", but 1 was acknowledged'])
})

t.test('count ledger: a refused increment is applied, or one is applied twice → violation', async t => {
  t.strictSame(counted([['refused'], [2], ['indeterminate']], 2), ['I31: k gave 2 after at most 1 increments'])
  t.strictSame(counted([[1, 'indeterminate', 'refused']], 3), [
    'I31: k ends at 3 after 1 acknowledged and 1 indeterminate increments'
  ])
})

t.test('count ledger: each token is taken once, remains, or may have gone to an indeterminate take → no violation', async t => {
  const ledger = withTokens()
  t.strictSame(ledger.check(holding('b')), [])
  ledger.takeFailed('k', 'indeterminate')
  ledger.offered('k', 'c', 'indeterminate')
  t.strictSame([ledger.check(new Map()), ledger.check(holding('c'))], [[], []])
  t.strictSame(ledger.figures(), {
    increments: { acknowledged: 0, refused: 0, indeterminate: 0 },
    takes: { acknowledged: 2, refused: 0, indeterminate: 1 },
    tokens_taken: 1
  })
})

t.test('count ledger: a token has two takers, or is still there after a take → violation', async t => {
  const ledger = withTokens()
  ledger.taken('k', 'b', 'first')
  t.strictSame(ledger.check(holding('b')), ['I31: k still holds b, which first took'])
  ledger.taken('k', 'b', 'second')
  t.strictSame(ledger.check(new Map()), ['I31: the token b of k was taken by both first and second'])
})

t.test('count ledger: a token vanishes, or one appears whose create was refused → violation', async t => {
  const ledger = withTokens()
  ledger.takeFailed('k', 'refused')
  t.strictSame(ledger.check(new Map()), ['I31: k lost 1 of its tokens, but only 0 takes were indeterminate'])
  ledger.taken('k', 'c', 'first')
  ledger.offered('k', 'c', 'refused')
  t.strictSame(ledger.check(holding('b')), ['I31: k held the token c, whose create was refused or never sent'])
})
