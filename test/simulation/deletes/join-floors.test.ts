import t from 'tap'
import { decodeFloor, encodeFloor, floorKeysOf } from '../../../actors/ring/floor-codec.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import type { Machine } from '../../../simulation/cluster/simulated-cluster.ts'
import { servingCluster, SimulatedClient } from '../serving-cluster.ts'
import { contentsOf, crashesOf, keyAt, place, recordOf, rowOf, stoppedCluster } from '../repair/exchange-cluster.ts'

const partitions = 8
const replicas = 3
const writer = 7
const purged = Array.from({ length: 40 }, (_, index) => keyAt(index))
const held = Array.from({ length: 40 }, (_, index) => keyAt(100 + index))
const newer = keyAt(200)
const counters = 200

/** A floor that the owners have proved: all events of the writer up to `counters`. */
const floor = {
  n: replicas,
  vector: [vnodeIdOf(writer, 900), counters],
  classes: { replicas, others: [] }
}

function placeFloor(machine: Machine): void {
  const record = encodeFloor(floor)
  for (let partition = 0; partition < partitions; partition++) {
    machine.disk.write(floorKeysOf(replicas).map(key => ({ partition, key, record })))
  }
  machine.disk.flush()
}

/** Partitions whose floor is on the machine's disk. */
function floorsOf(machine: Machine): number[] {
  return machine.disk.partitions().filter(partition => {
    const record = machine.disk.pairs(partition)?.get(floorKeysOf(replicas)[0])
    return record !== undefined && decodeFloor(record)?.vector[1] === counters
  })
}

t.test(
  'I12: a host joins with an old disk that has purged records → it drops them, keeps the others, and takes over the floors',
  async t => {
    // Exchanges are off, so that only the join adds and removes records.
    const cluster = stoppedCluster({ seed: 43, hosts: 3, partitions, workBehaviours: {} })
    for (const machine of cluster.machines) {
      placeFloor(machine)
      for (const [index, key] of held.entries()) place(machine, key, recordOf(writer, index + 41), partitions)
    }
    const newcomer = cluster.add()
    for (const [index, key] of purged.entries()) place(newcomer, key, recordOf(writer, index + 1), partitions)
    place(newcomer, held[0]!, recordOf(writer, 1), partitions)
    place(newcomer, newer, recordOf(writer, counters + 1), partitions)
    for (const { name } of cluster.machines) cluster.start(name)
    const { clock, simulation } = cluster
    const standing = (): string | undefined => rowOf(newcomer)?.standing
    t.ok(
      simulation.runUntil(() => standing() === 'up', 120_000, 100),
      'it has joined'
    )
    clock.run(clock.now() + 5_000)

    const taken = floorsOf(newcomer)
    t.ok(taken.length > 0, 'it gained partitions')
    const gained = (key: (typeof purged)[number]): boolean =>
      taken.some(partition => newcomer.disk.pairs(partition)?.has(key) === true)
    t.same(purged.filter(gained), [], 'no purged record is left in its partitions')
    const contents = contentsOf(newcomer)
    for (const [index, key] of held.entries()) {
      if (gained(key)) t.equal(contents.get(key), digestOf(recordOf(writer, index + 41)), 'the record of the owners')
    }
    t.ok(held.some(gained))
    t.ok(contents.has(newer), 'a record above the floor stays')
    const client = new SimulatedClient(cluster, partitions)
    for (const { name } of cluster.machines) {
      t.same(
        purged.filter(key => (client.values(name, key, { level: 'quorum' }) ?? []).length > 0),
        [],
        `${name} returns no purged value`
      )
    }
    t.same(crashesOf(cluster), [])
  }
)

t.test(
  'I5: a host has floors for partitions that it does not own, but no records of them → it gives those floors up',
  async t => {
    const { cluster } = servingCluster({ seed: 44, hosts: 4, partitions, isRepairing: true })
    for (const { name } of cluster.machines) cluster.kill(name, false)
    for (const machine of cluster.machines) placeFloor(machine)
    for (const { name } of cluster.machines) cluster.start(name)
    cluster.clock.advance(60_000)
    t.equal(cluster.machines.flatMap(floorsOf).length, partitions * replicas)
    t.same(crashesOf(cluster), [])
  }
)
