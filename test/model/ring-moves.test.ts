// test: slow, seconds 600
import t from 'tap'
import { type ChangeKind, checkMoves, type MoveTerms } from './ring-moves.ts'

const outcomes: Readonly<Record<ChangeKind, string>> = {
  join: 'another host joins → balanced, few partitions move',
  leave: 'one host leaves → balanced, few partitions move',
  weight: 'one weight changes → balanced, few partitions move',
  replace: 'one host is replaced → only its partitions move'
}

const cases: readonly [ChangeKind, Omit<MoveTerms, 'clusters'>][] = [
  ['join', { seed: 101, isWeighted: false, medianMax: 1.1, mostMax: 1.25 }],
  ['join', { seed: 102, isWeighted: true, medianMax: 1.1, mostMax: 1.25 }],
  ['leave', { seed: 103, isWeighted: false, medianMax: 1.1, mostMax: 1.25 }],
  ['leave', { seed: 104, isWeighted: true, medianMax: 1.1, mostMax: 1.25 }],
  ['weight', { seed: 105, isWeighted: false, medianMax: 1.1, mostMax: 1.25 }],
  ['weight', { seed: 106, isWeighted: true, medianMax: 1.1, mostMax: 1.5 }],
  ['replace', { seed: 107, isWeighted: false, medianMax: 1, mostMax: 1 }],
  ['replace', { seed: 108, isWeighted: true, medianMax: 1, mostMax: 1 }]
]

for (const [kind, terms] of cases) {
  const hosts = terms.isWeighted ? 'hosts, weights 1 to 8,' : 'equal hosts'
  t.test(`I19: 100 clusters of 3 to 100 ${hosts} in three zones, ${outcomes[kind]}`, async t =>
    checkMoves(t, kind, { clusters: 100, ...terms })
  )
}
