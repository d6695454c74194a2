import t from 'tap'
import { hintKeyOf } from '../../../model/repair/hint.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { merge, type Siblings } from '../../../model/versions/siblings.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import type { Machine } from '../../../simulation/cluster/simulated-cluster.ts'
import { areEqual, contentsOf, crashesOf, keyAt, place, rowOf, startAll, stoppedCluster } from '../repair/exchange-cluster.ts'

const partitions = 8
const valueBytes = 10_200
const key = keyAt(1)

/** A record with as many siblings as allowed, all written by one vnode. */
function fullRecord(uid: number): Uint8Array {
  const vnode = vnodeIdOf(uid, 900)
  const record: Siblings = {
    context: { vector: [vnode, limits.siblingsMax], cloud: [] },
    versions: Array.from({ length: limits.siblingsMax }, (_, index) => ({
      vnode,
      counter: index + 1,
      value: Buffer.alloc(valueBytes, index),
      contentType: '',
      modifiedMs: index,
      expiresMs: 0,
      tombstone: false
    }))
  }
  return encodeSiblings(record)
}

const full = [1, 2, 3].map(fullRecord)
/** The merge of all three records, as after a partition. It is larger than one message. */
const merged = encodeSiblings(full.map(decodeSiblings).reduce(merge))

const holds = (machine: Machine, of: Key, record: Uint8Array): boolean => contentsOf(machine).get(of) === digestOf(record)

t.test('largest records: a key is full with other writes on each host → exchanges merge them on all three', async t => {
  t.ok(merged.length > limits.busMessageBytesMax)
  const cluster = stoppedCluster({ seed: 5, hosts: 3, partitions })
  const { machines } = cluster
  for (const [index, machine] of machines.entries()) place(machine, key, full[index], partitions)
  startAll(cluster)
  t.ok(
    cluster.simulation.runUntil(() => areEqual(machines), 60_000, 500),
    'they are equal'
  )
  t.ok(machines.every(machine => holds(machine, key, merged)))
  t.same(crashesOf(cluster), [])
})

t.test('largest records: a host joins → it receives them with its partitions', async t => {
  const cluster = stoppedCluster({ seed: 6, hosts: 3, partitions, workBehaviours: {} })
  const keys = Array.from({ length: 40 }, (_, index) => keyAt(index))
  for (const machine of cluster.machines)
    for (const [index, each] of keys.entries()) place(machine, each, index % 10 === 0 ? merged : full[0], partitions)
  const newcomer = cluster.add()
  startAll(cluster)
  const isUp = (): boolean => rowOf(newcomer)?.standing === 'up'
  t.ok(cluster.simulation.runUntil(isUp, 240_000, 500), 'it has joined')
  const contents = contentsOf(newcomer)
  t.ok(contents.size > 0)
  for (const [index, each] of keys.entries())
    if (contents.has(each)) t.ok(holds(newcomer, each, index % 10 === 0 ? merged : full[0]!), each)
  t.same(crashesOf(cluster), [])
})

t.test('largest records: kept as hints → handed off to the owners', async t => {
  const cluster = stoppedCluster({ seed: 7, hosts: 4, partitions })
  const { machines } = cluster
  // Each host has a hint for the next one, so every owner gets one.
  for (const [index, machine] of machines.entries()) {
    const target = machines[(index + 1) % machines.length]!
    place(machine, hintKeyOf(target.uid, key), merged, partitions)
  }
  startAll(cluster)
  const owners = (): number => machines.filter(machine => holds(machine, key, merged)).length
  t.ok(
    cluster.simulation.runUntil(() => owners() >= 3, 120_000, 500),
    `${owners()} hosts have it`
  )
  t.same(crashesOf(cluster), [])
})
