// test: seconds 300
import t from 'tap'
import { changeKinds } from '../../simulation/ring-changes/change-kinds.ts'
import { faultCasesOf, nameOf } from '../../simulation/ring-changes/fault-cases.ts'
import { runFaultCase } from '../../simulation/ring-changes/fault-run.ts'

const small = [...faultCasesOf('small')]

for (const kind of Object.keys(changeKinds))
  t.test(`I16, I18, I38, I46: ${kind}, each split at its end and each blow to its leader → no violation`, async t => {
    const cases = small.filter(each => each.kind === kind)
    t.ok(cases.some(({ cut }) => cut.length > 0))
    const failures = cases.flatMap(each => runFaultCase(each).map(({ text }) => `${nameOf(each)}: ${text}`))
    t.same(failures, [], 'replay with: carillon simulate --ring-changes NAME --trace run.txt')
  })
