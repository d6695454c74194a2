// test: slow
import t from 'tap'
import { checkMoves } from './ring-moves.ts'

t.test(
  'D1, D2, I19: 100 clusters of 3 to 100 equal hosts in three zones, one host leaves → balanced, few partitions move',
  async t => checkMoves(t, 'leave', { clusters: 100, seed: 103, isWeighted: false, medianMax: 1.1, mostMax: 1.25 })
)

t.test(
  'D1, D2, I19: 100 clusters of 3 to 100 hosts, weights 1 to 8, in three zones, one host leaves → balanced, few partitions move',
  async t => checkMoves(t, 'leave', { clusters: 100, seed: 104, isWeighted: true, medianMax: 1.1, mostMax: 1.25 })
)
