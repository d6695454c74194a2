import t from 'tap'
import { checkElements } from '../../../simulation/clients/elements.ts'
import { ReadCheck } from '../../../simulation/checks/read-check.ts'
import { keyOfWorkload } from '../../../simulation/clients/workload.ts'
import { WriteHistory } from '../../../simulation/checks/write-history.ts'
import { fits } from '../../patterns.ts'

const key = keyOfWorkload('increment', 0)

t.test('I5, I8: counter: an acknowledged increment is missing, or a refused one is present → found', async t => {
  const history = new WriteHistory()
  const check = new ReadCheck(history, () => 0)
  const increment = (element: string) => history.begin(key, 'put', [], false, { element, etag: '' })
  history.settle(increment('c1.1'), 'acknowledged')
  history.settle(increment('c2.1'), 'acknowledged')
  history.settle(increment('c3.1'), 'refused', 'precondition_failed')
  history.settle(increment('c4.1'), 'indeterminate')
  const found = (...values: string[]): string[] => {
    checkElements(history.of(key), values, check)
    return check.violations.splice(0).map(({ invariant, text }) => `${invariant}: ${text}`)
  }
  t.same(found('0|c1.1,', '1|c2.1,'), [])
  t.same(found('3|c1.1,c2.1,c4.1,'), [], 'an increment with an unknown outcome may be present')
  fits(t, found('0|c1.1,'), [/^I5: element c2\.1 of increment\/k0/])
  fits(t, found('3|c1.1,c2.1,c3.1,'), [/^I8: element c3\.1 of increment\/k0 was refused \(precondition_failed\)/])
})
