// test: soak, seconds 1800
import t from 'tap'
import { checkMoves } from './ring-moves.ts'

// The suite tries each kind of change on 100 clusters.
for (const [kind, seed] of [
  ['join', 201],
  ['leave', 202]
] as const) {
  t.test(
    `I19: 500 clusters of 3 to 100 hosts, weights 1 to 8, in three zones, one ${kind} → balanced, few partitions move`,
    async t => checkMoves(t, kind, { clusters: 500, seed, isWeighted: true, medianMax: 1.1, mostMax: 1.25 })
  )
}
