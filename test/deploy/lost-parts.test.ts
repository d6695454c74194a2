import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LostParts } from '../../deploy/disk/lost-parts.ts'
import { silentLog } from '../../runtime/log.ts'
import { silentMetrics } from '../../runtime/metrics/metrics.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'

t.test('lost parts: the cluster or one bucket has a single replica → the host does not give a part up by itself', async t => {
  const hasCopies = (replicas: number, n: number, others = ['b']): boolean => {
    const data = temporaryDirectory(t)
    const members = others.map(name => ({ name, state: 'up', standing: 'up' }))
    const table = { b: { version: 1, writer: 1, properties: { n } } }
    writeFileSync(join(data, 'cluster.json'), JSON.stringify({ version: 4, state: { cluster: { replicas }, members, table } }))
    return new LostParts({ data, log: silentLog, metrics: silentMetrics, renew() {}, warn() {} }).hasCopies
  }
  t.same([hasCopies(3, 2), hasCopies(3, 1), hasCopies(1, 2), hasCopies(3, 3, [])], [true, false, false, false])
})
