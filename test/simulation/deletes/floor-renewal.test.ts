// test: seconds 240
import t from 'tap'
import { floorKeysOf } from '../../../actors/ring/floor-codec.ts'
import { ringOf } from '../../../model/ring/ring.ts'
import { backupDirectory } from '../backup/backup-rig.ts'
import { namesIn, Site } from '../backup/restore-site.ts'
import { crashesOf } from '../repair/exchange-cluster.ts'

/** @returns a function that starts h2 with the disk that it has now */
function snapshotOf({ cluster }: Site): () => void {
  cluster.stop('h2')
  const snapshot = cluster.backUp('h2')
  cluster.start('h2')
  cluster.clock.advance(15_000)
  return () => {
    cluster.kill('h2', false)
    cluster.restore('h2', snapshot)
    cluster.start('h2')
    cluster.clock.advance(120_000)
  }
}

async function setReplicas(site: Site, bucket: string, n: number): Promise<void> {
  await site.operator.setBucket(bucket, { n })
  site.cluster.clock.advance(60_000)
}

const countValues = (site: Site, names: readonly string[]): number => site.read(names).filter(text => text !== '').length

for (const counts of [[2], [1, 3], [2, 1, 2]])
  t.test(
    `I12: after a purge, n becomes ${counts.join(', then ')}, and a disk is rolled back → no deleted key returns`,
    async t => {
      const site = new Site(5)
      const [names, others] = [namesIn('b'), namesIn('other', 60)]
      for (const name of names) site.put(name, '1')
      const rollBack = snapshotOf(site)
      site.purge(names)
      for (const n of counts) {
        await setReplicas(site, 'b', n)
        if (n === 3) continue
        for (const name of others) site.put(name, '1')
        site.purge(others)
      }
      rollBack()
      t.equal(countValues(site, names), 0)
      t.same(crashesOf(site.cluster), [])
    }
  )

t.test('I5: n is raised between a purge and a restore, and a disk is rolled back → the restored values stay', async t => {
  const [source, site] = [new Site(6), new Site(7)]
  const [invoices, tokens] = [namesIn('invoices'), namesIn('tokens', 48)]
  await setReplicas(source, 'invoices', 2)
  await setReplicas(source, 'tokens', 1)
  for (const name of [...invoices, ...tokens]) source.put(name, '1')
  const directory = backupDirectory(t)
  const cut = await source.operator.backUp(directory)
  for (const bucket of ['invoices', 'tokens']) await setReplicas(site, bucket, 1)
  await site.operator.restore(directory, cut, { bucket: 'tokens' })
  site.purge(tokens)
  const rollBack = snapshotOf(site)
  await setReplicas(site, 'invoices', 2)
  await site.operator.restore(directory, cut, { bucket: 'invoices' })
  rollBack()
  t.equal(countValues(site, invoices), invoices.length)
})

t.test('only the leaders have floors when the hosts start → all owners get them', async t => {
  const site = new Site(5)
  const { machines } = site.cluster
  const names = namesIn('b')
  for (const name of names) site.put(name, '1')
  site.purge(names)
  const keys = floorKeysOf(3)
  const countFloors = (): number =>
    machines.flatMap(({ disk }) => disk.partitions().filter(partition => disk.pairs(partition)!.has(keys[0]))).length
  const before = countFloors()
  t.ok(before > 0, 'the purge has left floors')
  const { members, cluster } = site.cluster.machine('h1').saved!
  const ring = ringOf(members, cluster)
  site.restart(name => {
    const { disk } = site.cluster.machine(name)
    for (const partition of disk.partitions())
      if (ring.owners[partition]![0] !== name) disk.write(keys.map(key => ({ partition, key, record: undefined })))
    disk.flush()
    if (name === 'h3') t.equal(countFloors(), before / 3)
  })
  site.cluster.clock.advance(30_000)
  t.equal(countFloors(), before)
})
