// test: seconds 500
import t from 'tap'
import { changeKinds } from '../../../simulation/ring-changes/change-kinds.ts'
import { faultCasesOf, nameOf } from '../../../simulation/ring-changes/fault-cases.ts'
import { runFaultCase } from '../../../simulation/ring-changes/fault-run.ts'

const small = [...faultCasesOf('small')]

t.test('ring changes: a list of kinds → the cases of each; with an unknown kind → none', async t => {
  const [first] = faultCasesOf('leave,join')
  t.equal(first?.kind, 'join')
  const [later] = faultCasesOf('weight,leave')
  t.equal(later?.kind, 'leave')
  t.same([...faultCasesOf('join,leaf')], [])
})

for (const kind of Object.keys(changeKinds))
  t.test(`I10, I16, I18, I38, I46: ${kind}, each split at its end and each blow to its leader → no violation`, async t => {
    const cases = small.filter(each => each.kind === kind)
    t.ok(cases.some(({ cut }) => cut.length > 0))
    const failures = cases.flatMap(each => runFaultCase(each).map(({ text }) => `${nameOf(each)}: ${text}`))
    t.same(failures, [], 'replay with: carillon simulate --ring-changes NAME --trace run.txt')
  })

for (const [fault, scope] of [
  ['a host that was taken for dead votes with one that keeps an overtaken promise', 'remove/7/h3/wipe-h1-cut'],
  ['a successor copies while other hosts are still bound to its former self', 'replace/12/h2,h3/wipe-h4-rest'],
  ['a spare without its disk removes its former self, which has got a place', 'replace-dead/16/h4/wipe-h4-cut'],
  ['a newcomer takes a reply to its former self for the list of members', 'heal-replace/6/h3/wipe-h1-rest'],
  ['a replaced host is no longer barred once its successor has lost its disk', 'heal-replace/13/whole/wipe-h4-rest/back-rest'],
  ['a successor begins before it sees the dead host as down, and bars none', 'replace-dead/3/whole/restart-h4-rest/back-rest'],
  ['a removed host spreads its own row alone', 'replace-dead/23/h3,h4/wipe-h1-rest'],
  ['a join ends without a host whose planned successor is removed', 'overtake-planned/3/h5/remove-h5-rest/back-rest'],
  ['a join ends without a host that a successor has named', 'overtake-waiting-mixed/13/h3,h4/restart-h3-cut/back-rest'],
  ['a host is healed just as it has left', 'replace/20/whole/heal-h2-rest']
] as const)
  t.test(`ring changes, spread: the setting in which ${fault} → no violation`, async t => {
    // The number of a step moves with the timing of gossip, so its neighbours are tried too.
    const scopes = [-2, -1, 0, 1, 2].map(shift => scope.replace(/\d+/, step => String(Number(step) + shift)))
    const cases = scopes.flatMap(each => [...faultCasesOf(each, 'spread')])
    t.ok(cases.length > 0)
    t.same(
      cases.flatMap(each => runFaultCase(each)),
      []
    )
  })
