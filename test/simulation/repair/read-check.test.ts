import t from 'tap'
import { ReadCheck } from '../../../simulation/checks/read-check.ts'
import { keyOfWorkload } from '../../../simulation/clients/workload.ts'
import { WriteHistory } from '../../../simulation/checks/write-history.ts'

const key = keyOfWorkload('set', 0)

/** A write history with its checks. `invariants` returns the violations since its last call. */
function checkedHistory() {
  const history = new WriteHistory()
  const check = new ReadCheck(history, () => 0)
  const put = (...seen: number[]) => history.begin(key, 'put', seen, false)
  const invariants = () => check.violations.splice(0).map(({ invariant }) => invariant)
  const last = (...values: string[]) => {
    check.read(key, values, { acknowledged: history.of(key).acknowledged, isFinal: true }, 'the last read')
    return invariants()
  }
  return { history, check, put, last, invariants }
}

t.test('I5: read check: the last read lacks an acknowledged value and everything that replaced it → found', async t => {
  const { history, put, last } = checkedHistory()
  const [first, second] = [put(), put()]
  history.settle(first, 'acknowledged')
  history.settle(second, 'acknowledged')
  t.same(last('0', '1'), [])
  t.same(last('1'), ['I5'])
  const third = put(0, 1)
  t.same(last('2'), [], 'a write with an unknown outcome may have replaced both')
  t.same(last('0', '1'), [], 'or not')
  history.settle(third, 'acknowledged')
  t.same(last('0'), ['I5', 'I5', 'I8'], 'a replaced value is back, and the others are missing')
})

t.test('I5: read check: an acknowledged value is missing, and so is the write that may have replaced it → found', async t => {
  const { history, put, last } = checkedHistory()
  history.settle(put(), 'acknowledged')
  history.settle(put(0), 'indeterminate')
  t.same(last('0'), [])
  t.same(last('1'), [])
  t.same(last(), ['I5'])
})

t.test('I6: read check: a value that was not written to this key → found', async t => {
  const { history, last } = checkedHistory()
  history.begin(keyOfWorkload('set', 1), 'put', [], false)
  t.same(last('0'), ['I6'])
  t.same(last('77'), ['I6'])
})

t.test('I7: read check: a value beside one that replaced it, directly or indirectly → found', async t => {
  const { check, put, invariants } = checkedHistory()
  put()
  put(0)
  put(1)
  put()
  check.read(key, ['2', '3'], {}, 'c1')
  t.same(invariants(), [])
  check.read(key, ['0', '2', '3'], {}, 'c1')
  t.same(invariants(), ['I7'])
})

t.test('I8: read check: a refused write is visible, or a write appears twice → found', async t => {
  const { history, check, put, invariants } = checkedHistory()
  history.settle(put(), 'refused')
  put()
  check.read(key, ['0'], {}, 'c1')
  t.same(invariants(), ['I8'])
  check.read(key, ['1', '1'], {}, 'c1')
  t.same(invariants(), ['I8'])
})

t.test('I10: read check: a read lacks a value that was acknowledged before it started → found', async t => {
  const { history, check, put, invariants } = checkedHistory()
  history.settle(put(), 'acknowledged')
  const before = history.of(key).acknowledged
  history.settle(put(), 'acknowledged')
  check.read(key, ['0'], { acknowledged: before, invariant: 'I10' }, 'c1')
  t.same(invariants(), [], 'the second value was acknowledged later')
  check.read(key, ['1'], { acknowledged: before, invariant: 'I10' }, 'c1')
  t.same(invariants(), ['I10'])
})

t.test('I12: read check: a deleted value is visible in the end → found; a value written after the delete → fine', async t => {
  const { history, put, last } = checkedHistory()
  history.settle(put(), 'acknowledged')
  const remove = history.begin(key, 'delete', [0], false)
  t.same(last(), [], 'the delete may have happened')
  t.same(last('0'), [], 'or it may not')
  history.settle(remove, 'acknowledged')
  t.same(last('0'), ['I12'])
  history.settle(put(), 'acknowledged')
  t.same(last('2'), [])
  t.same(last(), ['I5'])
})

t.test('I12: read check: a delete without a context → may remove values written before it ended, but no later ones', async t => {
  const { history, put, last } = checkedHistory()
  history.settle(put(), 'acknowledged')
  const remove = history.begin(key, 'delete', [], true)
  history.settle(put(), 'acknowledged')
  history.settle(remove, 'acknowledged')
  t.same(last(), [])
  history.settle(put(), 'acknowledged')
  t.same(last(), ['I5'])
  t.same(last('3'), [])
})
