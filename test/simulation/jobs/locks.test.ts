import t from 'tap'
import type { StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { serialIn } from '../../../model/consistent/shown-value.ts'
import { hexOf } from '../../../model/hex-word.ts'
import { keyOfText, lockBucket, partitionOf, positionOf } from '../../../model/key.ts'
import { LockCrew } from '../../../simulation/clients/lock-crew.ts'
import { runScenario } from '../../../simulation/run.ts'
import { drawScenario } from '../../../simulation/scenario.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { backupDirectory, BackupOperator } from '../backup/backup-rig.ts'
import { datacenters } from '../datacenters/datacenters-cluster.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

const partitions = 8
const hosts = ['h1', 'h2', 'h3']
const key = keyOfText(lockBucket, 'leader')
const hourMs = 3_600_000

const take = (client: SimulatedClient, host = 'h1', ttlSeconds = 5) =>
  client.put(host, key, 'me', undefined, {}, { mode: 'create', ttlSeconds })
const fenceOf = (reply: StoreReply | undefined): number => (reply?.kind === 'written' ? serialIn(reply.context) : Number.NaN)
const etagOf = (reply: StoreReply | undefined): string => (reply?.kind === 'written' ? hexOf(reply.digest!) : 'none')
const run = (cluster: SimulatedCluster, ms: number): void => cluster.simulation.run(cluster.clock.now() + ms)
const skewAll = (cluster: SimulatedCluster, ms: number): void => hosts.forEach(host => cluster.host(host).skew(ms))
const isTaken = { fault: { code: 'key_exists' } }

function compete(seed: number, drift: number): LockCrew {
  const { cluster } = servingCluster({ seed, hosts: 3, partitions })
  const crew = new LockCrew(cluster)
  const untilMs = cluster.clock.now() + 60_000
  crew.start({ hosts: () => hosts, threads: cluster.threads, untilMs, drift })
  cluster.simulation.run(untilMs + 10_000)
  return crew
}

t.test('I33: clients are paused and cut off, clocks run 5 % apart → one holder at a time, and fences rise', async t => {
  const { violations, unfreed, counts } = compete(1, 0.05)
  t.same([violations, unfreed], [[], []])
  t.ok(counts.taken > 50 && counts.lost > 0, JSON.stringify(counts))
})

t.test("I33: a client's clock runs at half speed, which the locks do not allow for → the check finds two holders", async t => {
  // Not every run pauses that client at the right moment.
  t.ok([1, 2, 3, 4, 5, 6].some(seed => compete(seed, 0.5).violations.some(({ text }) => text.includes('still held it'))))
})

t.test('I33: hosts are partitioned, paused, killed and skewed, and messages are lost → no violations', async t => {
  const faults = ['partition', 'pause', 'skew', 'kill', 'loss', 'duplication'] as const
  for (const seed of [1, 2]) {
    const scenario = drawScenario({ seed, hosts: 3, minutes: 0.5, faults, workloads: [], isConsistent: false, hasLocks: true })
    t.same(runScenario(scenario).violations, [], `seed ${seed}`)
  }
})

t.test('lock: the wall clocks jump ahead, and then back → it lasts for its ttl, and no longer', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 3, partitions })
  const first = take(client)
  skewAll(cluster, hourMs)
  run(cluster, 4_000)
  const refusal = take(client, 'h2')
  fits(t, refusal, isTaken)
  t.ok(refusal?.kind === 'refused' && refusal.fault.retryAfterMs! > 0 && refusal.fault.retryAfterMs! <= 1_000)
  skewAll(cluster, -hourMs)
  run(cluster, 1_000)
  fits(t, client.put('h1', key, 'me', undefined, {}, { ifMatch: etagOf(first), ttlSeconds: 5 }), {
    fault: { code: 'precondition_failed' }
  })
  t.ok(fenceOf(take(client, 'h3')) > fenceOf(first))
})

t.test(
  'lock: expired by every wall clock → not erased while it lasts; erased and purged, clocks go back → fence rises',
  async t => {
    const floors = { roundMs: 1_000, pauseMsMax: 10_000 }
    const { cluster, client } = servingCluster({ seed: 3, hosts: 3, partitions, isRepairing: true, floors })
    const partition = partitionOf(positionOf(key), partitions)
    const isGone = () => cluster.machines.every(({ disk }) => disk.pairs(partition)?.has(key) !== true)
    skewAll(cluster, -hourMs)
    const first = take(client, 'h1', 30)
    skewAll(cluster, 0)
    run(cluster, 29_000)
    fits(t, take(client), isTaken)
    t.ok(cluster.simulation.runUntil(isGone, 400_000, 1_000), 'no record is left')
    skewAll(cluster, -2 * hourMs)
    t.ok(fenceOf(take(client)) > fenceOf(first))
  }
)

t.test('lock: a backup is restored, here and in a new cluster → no lock comes back, and fences rise', async t => {
  const { cluster, client } = servingCluster({ seed: 4, hosts: 3, partitions })
  take(client, 'h1', 1)
  client.put('h1', keyOfText('b', 'k'), 'v')
  const directory = backupDirectory(t)
  const operator = new BackupOperator(cluster)
  const cut = await operator.backUp(directory)
  run(cluster, 1_000)
  const second = take(client, 'h2', 1)
  fits(t, await operator.restore(directory, cut, { asNew: true }), { failed: 0, minted: 0 })
  run(cluster, 1_000)
  const third = take(client, 'h3')
  t.ok(fenceOf(third) > fenceOf(second))

  const other = servingCluster({ seed: 5, hosts: 3, partitions, uidFirst: 5_000 })
  run(other.cluster, cluster.clock.now())
  fits(t, await new BackupOperator(other.cluster).restore(directory, cut), { failed: 0, bucketsSet: 0, new: 1 })
  t.ok(fenceOf(take(other.client)) > fenceOf(third))
})

t.test('lock: two datacenters, the first request goes to the second → the first decides, and all hosts save that', async t => {
  const { cluster, client, until } = datacenters({ seed: 7 })
  fits(t, take(client, 'h4'), { fault: { code: 'bad_request', detail: /datacenter dc1/ } })
  t.ok(until(() => cluster.machines.every(({ saved }) => saved?.table[lockBucket]?.properties.home === 'dc1'), 10_000))
  t.equal(take(client, 'h1')?.kind, 'written')
  t.same(cluster.crashes, [])
})
