import t from 'tap'
import { RollbackCheck } from '../../../../actors/feed/groups/rollback-check.ts'
import type { ListDescribed } from '../../../../actors/feed/list-protocol.ts'
import { loneIdOf } from '../../../../model/feed-marks.ts'
import { encodePosition } from '../../../../model/feed-position.ts'
import { ringOfHosts } from '../../host-views.ts'

/** The lists 1 to 3 of the three owners all end at 20. */
function needsGap(marks: readonly number[], isDivided = false): boolean {
  let id = 0
  const nextHead = (): ListDescribed['head'] => {
    const head = { id: ++id, from: 10, runs: [[10, 20]] } as const
    return isDivided ? { ...head, id: id + 100, formers: [head] } : head
  }
  const ports = {
    now: () => 0,
    placeOf: () => 'b',
    view: () => ringOfHosts(['h1', 'h2', 'h3']),
    replicaCountsOf: () => [3],
    ask: (_to: string, _request: object, _ms: number, answered: (reply: ListDescribed) => void) =>
      answered({ kind: 'list-described', head: nextHead() })
  }
  const check = new RollbackCheck('b', ports as never, () => {})
  check.add(encodePosition({ marks, snapshot: undefined }, 'b'))
  return check.needsGap
}

t.test("rollback: one of three lists has lost a member's mark → a gap only if that list had a lone change", async t => {
  const marks = [1, 21, 21, 2, 20, 20, 3, 20, 20]
  for (const isDivided of [false, true])
    t.strictSame(
      [[], [loneIdOf(2), 1, 7], [loneIdOf(1), 1, 7]].map(lone => needsGap([...marks, ...lone], isDivided)),
      [false, false, true]
    )
})
