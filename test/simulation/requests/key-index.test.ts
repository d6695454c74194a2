// test: slow
import t from 'tap'
import { KeyIndexes, listingsBeforeIndex } from '../../../actors/vnode/shared/key-indexes.ts'
import type { KeysOptions } from '../../../api/client/bucket-ports.ts'
import { keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { sumOf } from '../repair/exchange-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const partitions = 8
const floors = { roundMs: 1_000, pauseMsMax: 5_000 }

function listed(site: Site, options: KeysOptions, method: 'keys' | 'entries' = 'keys'): Promise<unknown[]> {
  const collect = async (): Promise<unknown[]> => {
    const items: unknown[] = []
    for await (const item of site.store.bucket('b')[method](options)) items.push(item)
    return items
  }
  return site.during(collect())
}

for (const [seed, isCold] of [
  [1, false],
  [2, true]
] as const)
  t.test(
    `key index: seed ${seed}, writes during the build, expiry, a join and purges → listings equal those of scans`,
    async t => {
      const { cluster } = servingCluster({ seed, hosts: 3, threads: 2, partitions, isCold, isRepairing: true, floors })
      const site = new Site(cluster)
      const dice = cluster.random.fork('key-index')
      const below = (bound: number): number => Math.floor(dice.next() * bound)
      const bucket = site.store.bucket<number>('b')
      const keysOf = Reflect.get(KeyIndexes.prototype, 'keysOf')
      let usesIndexes = true
      t.capture(KeyIndexes.prototype, 'keysOf', function (this: KeyIndexes, ...given: Parameters<typeof keysOf>) {
        return usesIndexes ? keysOf.apply(this, given) : undefined
      })
      const change = (): Promise<unknown> => {
        const key = `${below(4)}.${below(30)}`
        return below(3) === 0 ? bucket.delete(key) : bucket.set(key, below(100), { ttl: below(4) === 0 ? 1 : 3_600 })
      }
      await site.describe('h1')
      for (let round = 0; round < 18; round++) {
        if (round === 6) cluster.start(cluster.add().name)
        await site.during(Promise.all([listed(site, { pageSize: 5 }), ...Array.from({ length: 12 }, change)]))
        site.wait(2_100)
        const options: KeysOptions = {
          ...[{}, { prefix: `${below(4)}.` }, { from: `1.${below(30)}`, to: `3.${below(30)}` }][below(3)],
          reverse: below(2) === 0,
          consistency: below(2) === 0 ? 'one' : 'quorum',
          pageSize: 1 + below(20)
        }
        const both = () => Promise.all([listed(site, options), listed(site, options, 'entries')])
        usesIndexes = false
        const scanned = await both()
        usesIndexes = true
        t.strictSame(await both(), scanned, `round ${round}`)
      }
      t.same(
        (await site.describe('h1')).view.hosts.map(({ state }) => state),
        ['up', 'up', 'up', 'up']
      )
      t.ok(sumOf(cluster, 'tombstones_purged_total') > 20)
      t.ok(sumOf(cluster, 'key_index_reads_total') > 200)
      t.same([sumOf(cluster, 'key_index_drops_total'), cluster.crashes], [0, []])
    }
  )

t.test(
  'key index: a record is damaged, and later one vanishes → the first is repaired, and the second ends the index',
  async t => {
    const { cluster } = servingCluster({ seed: 3, hosts: 3, threads: 1, partitions })
    const site = new Site(cluster)
    await site.describe('h1')
    await site.during(site.store.bucket('b').set('k', 1, { w: 3 }))
    const list = () => listed(site, { consistency: 'quorum' })
    for (let left = listingsBeforeIndex + partitions; left > 0; left--) await list()
    const key = keyOfText('b', 'k')
    const partition = partitionOf(positionOf(key), partitions)
    const { disk } = cluster.machine(site.store.ring!.hosts[0]!.name)
    disk.corrupt(partition, key)
    t.same(await list(), ['k'])
    site.wait(5_000)
    t.same([disk.isCorrupt(partition, key), sumOf(cluster, 'key_index_drops_total')], [false, 0])
    disk.write([{ partition, key, record: undefined }])
    t.same([await list(), sumOf(cluster, 'key_index_drops_total'), cluster.crashes], [['k'], 1, []])
  }
)
