// test: slow, seconds 90
import t from 'tap'
import { decodeParcel, encodeParcel } from '../../../actors/vnode/moves/parcel.ts'
import type { VnodeMessage } from '../../../actors/vnode/vnode-protocol.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { type Key, partitionOf, positionOf } from '../../../model/key.ts'
import type { Machine, SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { contentsOf, crashesOf, keyAt, place, recordOf, rowOf, stoppedCluster } from '../repair/exchange-cluster.ts'

const partitions = 8
const writer = 7
/** Enough that each partition needs several pages. */
const keys = Array.from({ length: 19_200 }, (_, index) => keyAt(index))

interface PageMessage {
  readonly kind: string
  readonly upTo?: Key
  readonly sameRoot?: unknown
  frame?: Uint8Array
}

/** Three hosts that hold all keys, and an empty fourth one that will join. Only the join compares replicas. */
function joiningCluster(seed: number): { readonly cluster: SimulatedCluster; readonly newcomer: Machine } {
  const cluster = stoppedCluster({ seed, hosts: 3, partitions, workBehaviours: {} })
  for (const machine of cluster.machines) {
    for (const [index, key] of keys.entries()) place(machine, key, recordOf(writer, index + 1), partitions)
  }
  const newcomer = cluster.add()
  return { cluster, newcomer }
}

const standingOf = (machine: Machine): string | undefined => rowOf(machine)?.standing

function taken(cluster: SimulatedCluster, { name }: Machine, form: 'whole' | 'known'): number {
  let sum = 0
  for (const { metrics } of cluster.host(name).threads.values()) {
    for (const metric of metrics.snapshot()) {
      if (metric.name !== 'transfer_records_total') continue
      for (const { labels, value } of metric.series) if (labels['form'] === form) sum += value
    }
  }
  return sum
}

t.test('I5, I18: join: pages arrive without some of their records → the final check finds and fetches them', async t => {
  const { cluster, newcomer } = joiningCluster(71)
  const missing: Key[] = []
  cluster.simulation.watch(({ to, message, isArrival }) => {
    const page = message as PageMessage
    if (isArrival || page.kind !== 'page' || !to.address.startsWith(`${newcomer.name}.data-`)) return
    const [first, ...others] = decodeParcel(page.frame ?? encodeParcel([]))!
    if (first === undefined || first.siblings.length === 0 || missing.includes(first.key)) return
    missing.push(first.key)
    page.frame = encodeParcel(others)
  })
  for (const { name } of cluster.machines) cluster.start(name)
  t.ok(
    cluster.simulation.runUntil(() => standingOf(newcomer) === 'up', 120_000, 100),
    'it has joined'
  )
  t.ok(missing.length >= partitions / 2, 'records were left out')
  const contents = contentsOf(newcomer)
  const lost = missing.filter(key => !contents.has(key))
  t.same(lost, [], 'all of them are on its disk once it is up')
  for (const key of missing) t.equal(contents.get(key), digestOf(recordOf(writer, keys.indexOf(key) + 1)))
  t.same(crashesOf(cluster), [])
})

t.test('join: the new host loses power halfway → records that it already has are not sent again', async t => {
  const { cluster, newcomer } = joiningCluster(73)
  let isFlushed = false
  cluster.simulation.watch(({ to, message, isArrival }) => {
    if (isArrival && to.address.startsWith(`${newcomer.name}.`) && message.kind === 'taken') isFlushed = true
  })
  for (const { name } of cluster.machines) cluster.start(name)
  t.ok(
    cluster.simulation.runUntil(() => isFlushed, 60_000, 1),
    'some records have arrived'
  )
  t.equal(standingOf(newcomer), 'joining')
  cluster.kill(newcomer.name, true)
  const kept = contentsOf(newcomer).size
  t.ok(kept > 100, 'they are on its disk')
  cluster.start(newcomer.name)
  t.ok(
    cluster.simulation.runUntil(() => standingOf(newcomer) === 'up', 120_000, 100),
    'it has joined'
  )
  t.ok(taken(cluster, newcomer, 'known') >= kept, 'for known records only digests were sent')
  const owned = contentsOf(newcomer).size
  t.ok(owned > kept)
  t.ok(taken(cluster, newcomer, 'whole') <= owned - kept, 'only the others were sent in full')
  t.same(crashesOf(cluster), [])
})

t.test('join: a source host dies during the copy → the copy continues where it stopped', async t => {
  const { cluster, newcomer } = joiningCluster(79)
  for (const { name } of cluster.machines) cluster.start(name)
  t.ok(cluster.simulation.runUntil(() => taken(cluster, newcomer, 'whole') > 300, 60_000, 1))
  const source = cluster.machines.find(machine => machine !== newcomer)!
  cluster.kill(source.name, true)
  cluster.clock.run(cluster.clock.now() + 3_000)
  t.equal(standingOf(newcomer), 'joining', 'it waits for the source')
  cluster.start(source.name)
  t.ok(cluster.simulation.runUntil(() => standingOf(newcomer) === 'up', 120_000, 100))
  const owned = contentsOf(newcomer).size
  const moved = taken(cluster, newcomer, 'whole')
  t.ok(moved < owned * 1.5, `${moved} records were sent for ${owned}`)
  t.same(crashesOf(cluster), [])
})

t.test(
  'join: the new host restarts near the end → complete partitions are not read again, only their roots compared',
  async t => {
    const { cluster, newcomer } = joiningCluster(83)
    let [complete, sameRoots, damaged] = [0, 0, 0]
    cluster.simulation.watch(({ to, message, isArrival }) => {
      const { kind, upTo, sameRoot, frame } = message as PageMessage
      if (isArrival || !to.address.startsWith(`${newcomer.name}.`)) return
      if (kind === 'taken' && upTo === undefined) complete++
      if (kind === 'page' && sameRoot !== undefined) sameRoots++
      // The checksum of a parcel is tested on the way: a bit of the first one's last value flips.
      if (frame !== undefined && damaged++ === 0) frame[frame.length - 1]! ^= 1
    })
    for (const { name } of cluster.machines) cluster.start(name)
    t.ok(cluster.simulation.runUntil(() => complete >= 3, 60_000, 1))
    const before = complete
    cluster.kill(newcomer.name, true)
    cluster.start(newcomer.name)
    t.ok(cluster.simulation.runUntil(() => standingOf(newcomer) === 'up', 120_000, 100))
    t.ok(sameRoots >= before, `${sameRoots} partitions were skipped`)
    const changed = keys.filter((key, index) => {
      const record = newcomer.disk.pairs(partitionOf(positionOf(key), partitions))?.get(key)
      return record !== undefined && Buffer.compare(record, recordOf(writer, index + 1)) !== 0
    })
    t.same(changed, [], 'the damaged parcel was not stored')
    t.same(crashesOf(cluster), [])
  }
)

t.test('join: after a restart, roots differ twice as with writes in flight → complete partitions are not read again', async t => {
  const { cluster, newcomer } = joiningCluster(97)
  const attempts = new Map<string, number>()
  let [compared, lateRoots] = [0, 0]
  let isCopied = false
  cluster.simulation.watch(({ to, message, isArrival }) => {
    const sent = message as VnodeMessage
    if (isArrival) return
    if (sent.kind === 'roots' && to.address.startsWith(`${newcomer.name}.`)) isCopied = true
    if (sent.kind === 'take' && sent.sameRoot !== undefined && sent.after !== undefined) lateRoots++
    if (sent.kind !== 'scan' || sent.framed === undefined) return
    compared += sent.framed.known.length
    if (sent.framed.root === undefined) return
    attempts.set(to.address, (attempts.get(to.address) ?? 0) + 1)
    if (attempts.get(to.address)! <= 2) Object.assign(sent.framed, { root: [0, 0, 0] })
  })
  for (const { name } of cluster.machines) cluster.start(name)
  t.ok(cluster.simulation.runUntil(() => isCopied, 60_000, 1))
  cluster.kill(newcomer.name, true)
  cluster.start(newcomer.name)
  t.ok(cluster.simulation.runUntil(() => standingOf(newcomer) === 'up', 120_000, 100))
  t.ok(lateRoots > 0)
  t.ok(compared < contentsOf(newcomer).size / 10, `${compared} records were compared`)
  t.same(crashesOf(cluster), [])
})

t.test('join: the sources ignore the wish for parcels, as earlier releases do → their pages are stored', async t => {
  const { cluster, newcomer } = joiningCluster(89)
  let parcels = 0
  cluster.simulation.watch(({ message, isArrival }) => {
    if (!isArrival && message.kind === 'scan') Object.assign(message, { framed: undefined })
    if (message.kind === 'page' && (message as PageMessage).frame !== undefined) parcels++
  })
  for (const { name } of cluster.machines) cluster.start(name)
  t.ok(cluster.simulation.runUntil(() => standingOf(newcomer) === 'up', 120_000, 100))
  t.equal(parcels, 0)
  t.ok(contentsOf(newcomer).size > 1_000)
  t.equal(taken(cluster, newcomer, 'whole'), contentsOf(newcomer).size)
})
