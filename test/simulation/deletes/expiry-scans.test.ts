// test: slow
import t, { type Test } from 'tap'
import { ChangeList } from '../../../actors/vnode/changes/change-list.ts'
import { type Key, keyOfText, partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { recordOf } from '../../actors/records.ts'
import { sumOf } from '../repair/exchange-cluster.ts'
import { pull } from '../feeds/feed-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

interface Load {
  readonly values: number
  readonly perSecond: number
  readonly partitions: number
  /** The values lie in this many of the partitions. */
  readonly used: number
  /** How long a page of a scan takes. */
  readonly pageMs: number
  readonly keyListBytes?: number
}

/** A host whose values begin to expire in 10 s, and not in the order of their keys. It counts the records that it scans. */
function loadedHost(t: Test, { values, perSecond, used, pageMs, ...options }: Load) {
  const { cluster } = servingCluster({ seed: 1, hosts: 1, threads: 1, ...options })
  const { disk } = cluster.machine('h1')
  cluster.stop('h1')
  const times = new Map<Key, number>()
  const firstMs = Math.round(cluster.clock.wallMs()) + 20_000
  for (let index = 0; times.size < values; index++) {
    const key = keyOfText('b', `k${index}`)
    const partition = partitionOf(positionOf(key), options.partitions)
    if (partition >= used) continue
    const expiresMs = firstMs + Math.floor((((times.size * 1_237) % values) * 1_000) / perSecond)
    times.set(key, expiresMs)
    disk.write([{ partition, key, record: recordOf(vnodeIdOf(9, 1), times.size, { expiresMs }) }])
  }
  disk.flush()
  const counts = { scanned: 0 }
  const scan = Reflect.get(MemoryStore.prototype, 'scan')
  t.teardown(() => void (MemoryStore.prototype.scan = scan))
  MemoryStore.prototype.scan = function (...given) {
    this.prefetcher.areScansCold = () => true
    this.prefetcher.fetchScan = (_, after = systemKeysEnd, _pairsMax, done) =>
      void cluster.clock.after(after < systemKeysEnd ? 0 : pageMs, done)
    const page = scan.apply(this, given)
    counts.scanned += page.pairs.filter(({ key }) => key > systemKeysEnd).length
    return page
  }
  cluster.start('h1')
  cluster.clock.run(cluster.clock.now() + 10_000)
  return { cluster, times, counts }
}

/** Follows the bucket until all values have expired. */
function follow(t: Test, load: Load) {
  const { cluster, times, counts } = loadedHost(t, load)
  const notes = t.capture(ChangeList.prototype, 'note', Reflect.get(ChangeList.prototype, 'note'))
  const delays: number[] = []
  const untilMs = cluster.clock.now() + 15_000 + (1_000 * load.values) / load.perSecond
  for (let position = ''; cluster.clock.now() < untilMs; ) {
    const pulled = pull(cluster, 'h1', position)
    for (const { key } of pulled.changes.filter(({ op }) => op === 'expire')) {
      delays.push(cluster.clock.wallMs() - times.get(key)!)
      times.delete(key)
    }
    position = pulled.position
  }
  t.same([times.size, delays.length, notes().length], [0, load.values, load.values], 'each is noted and delivered once')
  return { delayMs: delays.reduce((a, b) => Math.max(a, b)), scannedEach: counts.scanned / load.values }
}

t.test('erasure: a partition has 16 times the least that its list holds → one scan serves a fifth of its values', async t => {
  const { cluster, counts } = loadedHost(t, { values: 4_096, perSecond: 8, partitions: 256, used: 1, pageMs: 1 })
  cluster.clock.run(cluster.clock.now() + 125_000)
  t.ok(sumOf(cluster, 'expired_erased_total') > 4_096 / 5)
  t.ok(counts.scanned < 1.2 * 4_096, `${counts.scanned} records`)
})

const overfull = { values: 2_000, partitions: 8, used: 8, keyListBytes: 16_000 }

t.test('feed: four times the list expire in a minute, and a scan takes 3 s → all arrive on time, and scans pause', async t => {
  const { delayMs, scannedEach } = follow(t, { ...overfull, perSecond: 40, pageMs: 190 })
  t.ok(delayMs < 1_700, `${delayMs} ms`)
  t.ok(scannedEach < 12, `${scannedEach} records for each`)
})

t.test('feed: each second has more expiries than the list holds → scans find them, but only once they are due', async t => {
  const { delayMs, scannedEach } = follow(t, { ...overfull, perSecond: 1_000, pageMs: 1 })
  t.ok(delayMs < 2_000, `${delayMs} ms`)
  t.ok(scannedEach < 8, `${scannedEach} records for each`)
})
