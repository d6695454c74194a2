// test: quick
import t from 'tap'
import { heldIn } from '../../../model/consistent/held.ts'
import { serialIn, timeOfSerial } from '../../../model/consistent/shown-value.ts'
import { type Key, keyOfText, lockBucket, partitionOf, positionOf } from '../../../model/key.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { ConsistentCrew } from '../../../simulation/clients/consistent-crew.ts'
import { LockCrew } from '../../../simulation/clients/lock-crew.ts'
import type { SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const partitions = 8
const lock = keyOfText(lockBucket, 'leader')

/** A cluster that notes what h1 stores under the key. Each intent and each value waits for a flush of its own. */
function watching(key: Key, options: Partial<SimulationOptions> = {}) {
  const stored: string[] = []
  const { cluster, client } = servingCluster({
    ...{ seed: 1, hosts: 1, threads: 1, partitions, isRepairing: true, floors: { roundMs: 1_000, pauseMsMax: 5_000 } },
    onWrite({ machine, key: written, record }) {
      if (machine.name === 'h1' && written === key && record !== undefined)
        stored.push(heldIn(decodeSiblings(record)).isOpen ? 'intent' : 'value')
    },
    ...options
  })
  const create = () => {
    stored.length = 0
    const reply = client.put('h1', key, 'me', undefined, {}, { mode: 'create', ttlSeconds: 1 })
    if (reply?.kind !== 'written') throw new Error(`the create failed: ${JSON.stringify(reply)}`)
    return { serial: serialIn(reply.context), stored: [...stored] }
  }
  const isPurged = () =>
    cluster
      .machine('h1')
      .disk.pairs(partitionOf(positionOf(key), partitions))
      ?.has(key) !== true
  return { cluster, client, create, purge: () => cluster.simulation.runUntil(isPurged, 400_000, 1_000) }
}

t.test('sole owner: a key is created, purged, and created below the floor → one flush each time', async t => {
  const key = keyOfText('names', 'ada')
  const { client, create, purge } = watching(key)
  client.setBucket('names', { type: 'consistent' })
  t.same(create().stored, ['value'])
  client.delete('h1', key)
  t.ok(purge())
  t.same(create().stored, ['value'])
})

t.test('sole owner: the clock goes back, with and without a record of the lock → one flush each, and fences rise', async t => {
  const { cluster, create, purge } = watching(lock)
  const beganMs = Math.floor(cluster.host('h1').wallMs)
  const first = create()
  t.ok(timeOfSerial(first.serial) >= beganMs, 'not below the clock')
  cluster.host('h1').skew(-10_000)
  cluster.simulation.run(cluster.clock.now() + 1_100)
  const second = create()
  t.ok(purge())
  cluster.host('h1').skew(-3_600_000)
  const third = create()
  t.ok(first.serial < second.serial && second.serial < third.serial)
  t.same([first.stored, second.stored, third.stored], [['value'], ['value'], ['value']])
})

t.test('sole owner: a lock changes faster than the clock → fences stay with the clock, and rise even after a purge', async t => {
  const { cluster, client, create, purge } = watching(lock, { weather: { delayMinMs: 0.1, delayMaxMs: 0.1 } })
  const host = cluster.host('h1')
  const [beganMs, wallMs] = [cluster.clock.now(), host.wallMs]
  const serials: number[] = []
  for (let ifMatch = ''; serials.length < 1_200; ) {
    // The simulated disk is too slow for that, so the clock is held back.
    host.skew(beganMs - cluster.clock.now())
    const reply = client.put('h1', lock, 'me', undefined, {}, { mode: ifMatch === '' ? 'create' : 'put', ifMatch, ttlSeconds: 1 })
    if (reply?.kind !== 'written') throw new Error(`the write failed: ${JSON.stringify(reply)}`)
    ifMatch = reply.digest!.toString(16)
    serials.push(serialIn(reply.context))
  }
  const aheadMs = timeOfSerial(serials.at(-1)!) - wallMs
  const record = cluster
    .machine('h1')
    .disk.pairs(partitionOf(positionOf(lock), partitions))!
    .get(lock)!
  t.equal(heldIn(decodeSiblings(record)).ballot.round, timeOfSerial(serials.at(-1)!), 'the next round is above every serial')
  t.ok(aheadMs < 10, `the last fence is ${aheadMs} ms ahead`)
  t.ok(purge())
  host.skew(-3_600_000)
  serials.push(create().serial)
  t.ok(serials.every((serial, at) => at === 0 || serials[at - 1]! < serial))
})

t.test('lock: a second owner, or a second datacenter → the round is announced first', async t => {
  for (const options of [{ hosts: 2 }, { datacenters: 2 }]) t.same(watching(lock, options).create().stored, ['intent', 'value'])
})

t.test('I31, I33: N=1 among several hosts, which lose power while another joins → single copies, and one holder', async t => {
  const { cluster } = servingCluster({
    seed: 2,
    hosts: 2,
    replicas: 1,
    defaults: { n: 1, r: 1, w: 1 },
    threads: 1,
    partitions,
    isRepairing: true
  })
  const run = (ms: number): void => cluster.simulation.run(cluster.clock.now() + ms)
  const [values, locks] = [new ConsistentCrew(cluster), new LockCrew(cluster)]
  const load = { hosts: () => cluster.machines.map(({ name }) => name), threads: 1, untilMs: cluster.clock.now() + 20_000 }
  values.start(load.hosts(), { ...load, pauseMs: 40 })
  locks.start(load)
  for (const host of load.hosts()) {
    run(4_000)
    cluster.kill(host, true)
    cluster.start(host)
  }
  cluster.start(cluster.add().name)
  run(12_000)
  t.same(
    cluster.machine('h3').saved?.members.map(({ standing }) => standing),
    ['up', 'up', 'up']
  )
  run(10_000)
  t.ok(values.answered > 200 && locks.counts.taken > 5)
  for (const key of values.keys) t.equal(values.judge(key).result, 'linearizable')
  t.same([locks.violations, locks.unfreed, cluster.crashes], [[], [], []])
})
