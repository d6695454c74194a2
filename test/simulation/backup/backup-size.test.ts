// test: slow, own process, seconds 300
import t, { type Test } from 'tap'
import { errorOf } from '../../../api/requests/errors.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, keyInPartition } from '../../../model/key.ts'
import { merge } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { backupDefaults, type BackupOptions, BackupRun } from '../../../ops/backup/backup-run.ts'
import type { Manifest } from '../../../ops/backup/manifest.ts'
import { recordsOfPart } from '../../../ops/backup/part-records.ts'
import { RestoreRun } from '../../../ops/backup/restore-run.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { MemoryStore } from '../../../storage/simulated/memory-store.ts'
import { backupDirectory, keepsTombstones } from './backup-rig.ts'
import { place, recordOf, startAll, stoppedCluster } from '../repair/exchange-cluster.ts'

const partitions = 8
const { signal } = new AbortController()
const keyAt = (index: number, suffix = ''): Key => keyInPartition(`b\0${100_000 + index}${suffix}-`, 0, partitions)

/** Three hosts without repair, whose pairs all lie in partition 0. */
function rigOf(t: Test, pairs: number) {
  const cluster = stoppedCluster({ seed: 61, hosts: 3, threads: 1, partitions, workBehaviours: {}, ...keepsTombstones })
  const put = (key: Key, record: Uint8Array | undefined, machines = cluster.machines): void => {
    for (const machine of machines) place(machine, key, record, partitions)
  }
  for (let index = 0; index < pairs; index++) put(keyAt(index), recordOf(7, index + 1))
  startAll(cluster)
  cluster.clock.advance(10_000)
  const [site, directory] = [new Site(cluster), backupDirectory(t)]
  const requests = site.cutRequests('h1')
  const disks = { scanned: 0, recordMs: 0, hasSummaries: true }
  // Coarse steps make the long waits cheap.
  const wait = site.wait.bind(site)
  site.wait = ms => wait(disks.recordMs > 0 ? 100 : ms)
  const { scan, summary, recount } = MemoryStore.prototype
  t.teardown(() => void Object.assign(MemoryStore.prototype, { scan, summary, recount }))
  MemoryStore.prototype.summary = function (partition) {
    return disks.hasSummaries || partition > 0 ? summary.call(this, partition) : undefined
  }
  MemoryStore.prototype.recount = function (partition, done) {
    if (disks.hasSummaries) recount.call(this, partition, done)
  }
  MemoryStore.prototype.scan = function (...range) {
    this.prefetcher.areScansCold = () => true
    this.prefetcher.fetchScan = (partition, _, pairsMax, done) =>
      void cluster.clock.after(partition === 0 ? pairsMax * disks.recordMs : 0, done)
    const page = scan.apply(this, range)
    disks.scanned += page.pairs.length
    return page
  }
  const whileStopped = (change: () => void): void => {
    for (const { name } of cluster.machines) cluster.kill(name, false)
    change()
    startAll(cluster)
    cluster.clock.advance(10_000)
  }
  /** Also checks that the cut is the merge of all disks. */
  const backUp = async (options: Partial<BackupOptions> = {}) => {
    const all = { ...backupDefaults, withUsers: false, isIncremental: true, inFlightMax: 1, ...options }
    const run = new BackupRun(requests, directory, site.clock, all, () => {})
    disks.scanned = 0
    const cut = await run.run(signal)
    const stored = new Map<Key, Uint8Array>()
    for (const [key, record] of cluster.machines.flatMap(({ disk }) => [...disk.pairs(0)!]))
      if (key > 'b') stored.set(key, encodeSiblings(merge(decodeSiblings(record), decodeSiblings(stored.get(key) ?? record))))
    const wrong: Key[] = []
    for await (const { key, record } of recordsOfPart(directory, cut.parts[0]!, partitions)) {
      if (!stored.has(key) || digestOf(stored.get(key)!) !== digestOf(record)) wrong.push(key)
      stored.delete(key)
    }
    t.same([...wrong, ...stored.keys()], [])
    return { cut, read: run.figures.read, scans: disks.scanned / pairs }
  }
  const mirror = async (cut: Manifest) => {
    const options = { ...backupDefaults, withUsers: false, isDry: false, asNew: false, staysOpen: false, isMirror: true }
    const run = new RestoreRun(requests, directory, site.clock, options, () => {})
    await run.run(cut, signal)
    return run.figures
  }
  return { cluster, site, requests, disks, put, whileStopped, backUp, mirror }
}

t.test('incremental backup: a scan takes ten minutes → one scan, and only the ranges that changed are sent', async t => {
  const { disks, put, whileStopped, backUp } = rigOf(t, 3_000)
  await backUp()
  whileStopped(() => {
    put(keyAt(0), undefined)
    put(keyAt(900), recordOf(7, 9_001))
    put(keyAt(2_000, 'x'), recordOf(7, 9_002))
    put(keyAt(5_000), recordOf(7, 9_003))
  })
  disks.recordMs = 200
  const { cut, read, scans } = await backUp()
  t.ok(cut.parts[0]!.isProven)
  t.ok(read < 100, `${read} were sent`)
  t.ok(scans >= 1 && scans < 1.1, `${scans} scans`)
})

t.test('incremental backup: each owner differs from the parent in its own way → their merge, without the rest', async t => {
  const { cluster, put, whileStopped, backUp } = rigOf(t, 3_000)
  const only = (host: number) => [cluster.machines[host % 3]!]
  await backUp()
  whileStopped(() => {
    put(keyAt(5), undefined, only(0))
    put(keyAt(40), recordOf(8, 1), only(1))
    put(keyAt(2_000, 'x'), recordOf(8, 2), only(2))
  })
  const { read, scans } = await backUp()
  t.ok(read < 150, `${read} were sent`)
  t.ok(scans < 3.3, `${scans} scans`)
  // Runs of new keys and large records end the owners' pages at different keys, and within ranges.
  whileStopped(() => {
    for (let index = 0; index < 700; index++) put(keyAt(1_003, `x${index}`), recordOf(9, index + 1), only(1))
    for (let index = 0; index < 200; index++) put(keyAt(2_100 + 3 * index), recordOf(10, index + 1, 9_000), only(index))
    for (let index = 300; index < 900; index++) put(keyAt(index), undefined, index % 50 === 0 ? undefined : only(2))
  })
  await backUp()
  t.equal((await backUp()).read, 0)
})

t.test('backup and mirror: slow scans rebuild the roots of all owners → both complete meanwhile', async t => {
  const { site, requests, disks, put, whileStopped, backUp, mirror } = rigOf(t, 600)
  const first = await backUp()
  Object.assign(disks, { hasSummaries: false, recordMs: 100 })
  whileStopped(() => put(keyAt(300, 'x'), recordOf(8, 1)))
  const { trees, unread } = await site.during(requests.open(0))
  t.same([trees, unread], [null, []])
  t.same((await backUp({ patienceMs: 0 })).cut.parts[0]!.unread, [])
  whileStopped(() => {})
  t.equal((await mirror(first.cut)).removed, 1)
})

t.test('backup: pages fail for longer than its patience, and the owner that it reads dies → no record is read twice', async t => {
  const { cluster, requests, backUp } = rigOf(t, 1_500)
  const page = requests.page.bind(requests)
  let pages = 0
  requests.page = async wanted => {
    if (wanted.partition > 0) return page(wanted)
    if (++pages === 4) cluster.kill('h2', false)
    if (pages % 3 !== 0) return page(pages <= 4 ? { ...wanted, from: ['h2'] } : wanted)
    cluster.clock.advance(40_000)
    throw errorOf(fault('unavailable', 'the reply is lost'))
  }
  const { cut, read } = await backUp()
  t.same([read, cut.isPartial, cut.parts[0]!.unread], [1_500, false, ['h2']])
})

t.test('known ranges: a host of 0.4.0 ignores them → the same cut; out of order → refused', async t => {
  const { site, requests, put, whileStopped, backUp } = rigOf(t, 1_500)
  await backUp()
  whileStopped(() => {
    for (const index of [3, 300, 700, 1_499]) put(keyAt(index), undefined)
  })
  const page = requests.page.bind(requests)
  let pages = 0
  requests.page = wanted => page(pages++ % 2 === 0 ? { ...wanted, known: [], pairsMax: 512 } : wanted)
  await backUp()
  const wanted = { partition: 0, epoch: '', from: ['h1'], hints: [], owing: [], bucket: undefined, pairsMax: 64 }
  await t.rejects(site.during(page({ ...wanted, after: keyAt(2), known: [[keyAt(1), '']] })), /"known" is not valid/)
})

t.test('backup: its list of groups → no records of other buckets are read for it', async t => {
  const { scans } = await rigOf(t, 600).backUp()
  t.ok(scans < 1.1, `${scans} scans`)
})

t.test('whether a bucket has keys: it has many tombstones → few of them are read', async t => {
  const { site, disks, put, whileStopped } = rigOf(t, 0)
  const { context, versions } = decodeSiblings(recordOf(7, 1, 0))
  const tombstone = encodeSiblings({ context, versions: [{ ...versions[0]!, tombstone: true }] })
  whileStopped(() => {
    for (let index = 0; index < 3_000; index++) put(keyAt(index), tombstone)
    put(keyAt(3_000), recordOf(7, 2))
  })
  const setType = async (): Promise<void> => {
    disks.scanned = 0
    await site.admin('h1', 'bucket-set', { bucket: 'b', properties: { type: 'counter' } })
  }
  await t.rejects(setType(), /has keys/)
  t.ok(disks.scanned < 1_000, `${disks.scanned} were read`)
  whileStopped(() => {
    put(keyAt(3_000), undefined)
    put(keyInPartition('c\0', 0, partitions), recordOf(7, 3))
  })
  await setType()
  t.ok(disks.scanned < 1_000, `${disks.scanned} were read`)
})
