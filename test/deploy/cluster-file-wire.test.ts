import t from 'tap'
import { clusterFileIn, unspokenOf } from '../../deploy/disk/cluster-file.ts'
import type { Member } from '../../model/membership/membership.ts'
import { versionWithRange, wireRange } from '../../model/wire-version.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'

t.test('I30: the last host of an old release restarts → it may, but not once it has run the new one', async t => {
  const data = temporaryDirectory(t)
  const newer = versionWithRange('2.0.0', { ...wireRange, most: wireRange.most + 1 })
  const refusalAfter = (own: string): string => {
    const members = [own, newer, newer].map((version, uid) => ({ uid, state: 'up', version }) as Member)
    clusterFileIn(data).save({ cluster: { id: 'c', partitions: 8, replicas: 3, placement: 'spread' }, members, table: {} })
    return unspokenOf(data, 0, '1.0.0') ?? ''
  }
  t.equal(refusalAfter(versionWithRange('1.0.0')), '')
  t.match(refusalAfter(newer), /too old/)
})
