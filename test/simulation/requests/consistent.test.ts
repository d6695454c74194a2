import t from 'tap'
import type { BucketReply, GossipMessage } from '../../../actors/membership/gossip-protocol.ts'
import type { StoreReply } from '../../../actors/coordinator/coordinator-protocol.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { type CausalContext, emptyContext } from '../../../model/causal-context.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { ConsistentCrew } from '../../../simulation/clients/consistent-crew.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { backupDirectory, BackupOperator } from '../backup/backup-rig.ts'
import { datacenters } from '../datacenters/datacenters-cluster.ts'
import { startPull } from '../feeds/feed-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

const key = keyOfText('locks', 'leader')

function makeConsistent(cluster: SimulatedCluster, bucket: string, more: { readonly home?: string } = {}): void {
  const operator = cluster.simulation.host('operator').thread('main')
  const agent = refTo<GossipMessage>(addressOf(threadAddressOf('h1', 'system'), 'gossip-agent'))
  const replyTo = refTo<BucketReply>(addressOf(threadAddressOf('operator', 'main'), 'nobody'))
  operator.signal<GossipMessage>(agent, { kind: 'set-bucket', bucket, properties: { type: 'consistent', ...more }, replyTo })
  const isKnown = () => cluster.machines.every(({ saved }) => saved?.table[bucket]?.properties.type === 'consistent')
  if (!cluster.simulation.runUntil(isKnown, 10_000)) throw new Error('the hosts do not know that the bucket is consistent')
}

const codeOf = (reply: StoreReply | undefined): string => (reply?.kind === 'refused' ? reply.fault.code : (reply?.kind ?? 'none'))

t.test('consistent bucket: 3 hosts, creates and replacements at any host → one succeeds, and all see it', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions: 8 })
  makeConsistent(cluster, 'locks')
  const create = { mode: 'create' } as const
  t.equal(codeOf(client.put('h1', key, 'a', undefined, {}, create)), 'written')
  t.equal(codeOf(client.put('h2', key, 'b', undefined, {}, create)), 'key_exists')
  for (const host of ['h1', 'h2', 'h3']) t.same(client.values(host, key), ['a'])
  const read = client.get('h3', key)
  const ifMatch = read?.kind === 'got' ? digestOf(read.siblings).toString(16) : 'none'
  t.equal(codeOf(client.put('h2', key, 'c', undefined, {}, { ifMatch })), 'written')
  const outdated = client.put('h3', key, 'd', undefined, {}, { ifMatch })
  t.equal(codeOf(outdated), 'precondition_failed')
  fits(t, outdated, { fault: { etag: /^"[0-9a-f]+"$/, outcome: 'refused' } })
  t.equal(codeOf(client.put('h3', key, 'e')), 'written', 'a put without a condition replaces the value')
  t.same(client.values('h1', key), ['e'])
  t.equal(codeOf(client.delete('h2', key)), 'written')
  t.same(client.values('h3', key), [])
  t.equal(codeOf(client.delete('h1', key)), 'written', 'where there is nothing, too')
  t.equal(codeOf(client.put('h1', key, 'f', undefined, {}, create)), 'written')
})

t.test('consistent bucket: writes with a context → accepted only if the key was not written since', async t => {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 3, partitions: 8 })
  makeConsistent(cluster, 'locks')
  const contextOf = (reply: StoreReply | undefined) => (reply?.kind === 'written' ? reply.context : undefined)
  const put = (value: string, context: CausalContext | undefined, more = {}) => client.put('h2', key, value, context, {}, more)
  const first = contextOf(put('a', undefined, { ttlSeconds: 1 }))
  cluster.simulation.run(cluster.clock.now() + 2_000)
  const renewed = contextOf(put('a', first))
  t.ok(renewed, 'the value had expired, but no other client had written')
  t.equal(codeOf(put('b', first)), 'precondition_failed')
  t.equal(codeOf(put('b', emptyContext)), 'precondition_failed', 'a context that has seen no value')
  const deleted = contextOf(client.delete('h1', key))
  t.equal(codeOf(put('a', renewed)), 'precondition_failed', 'a delete is a write, too')
  t.equal(codeOf(put('c', deleted)), 'written')
  t.same(client.values('h3', key), ['c'])
  const inSession = (more: object) => codeOf(client.put('h3', key, 'd', first, { receipt: true }, more))
  t.equal(inSession({}), 'precondition_failed')
  t.equal(inSession({ isContextImplied: true }), 'written', 'a session of an earlier client adds contexts by itself')
})

t.test('consistent bucket: 3 hosts, one is cut off → it refuses, the others go on, and then it sees what they wrote', async t => {
  const { cluster, client } = servingCluster({ seed: 2, hosts: 3, partitions: 8 })
  makeConsistent(cluster, 'locks')
  client.put('h1', key, 'a')
  const cut = (host: string, change: 'cut' | 'mend') => {
    for (const other of ['h1', 'h2', 'h3'].filter(name => name !== host))
      for (const [from, to] of [
        [host, other],
        [other, host]
      ] as const)
        cluster.network[change](from, to)
  }
  for (const host of ['h1', 'h2', 'h3']) {
    cut(host, 'cut')
    // Until the others are considered down, requests may time out.
    cluster.simulation.run(cluster.clock.now() + 20_000)
    const [other = ''] = ['h1', 'h2', 'h3'].filter(name => name !== host)
    const write = client.put(host, key, 'lost')
    fits(t, write, { kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2 } }, `${host} alone`)
    fits(t, client.get(host, key), { kind: 'refused', fault: { code: 'quorum_unavailable', needed: 2 } })
    t.equal(codeOf(client.put(other, key, `without ${host}`)), 'written')
    cut(host, 'mend')
    cluster.simulation.run(cluster.clock.now() + 20_000)
    t.same(client.values(host, key), [`without ${host}`])
  }
})

t.test('consistent bucket: owners forget their votes → the check of the histories finds it', async t => {
  const { cluster } = servingCluster({ seed: 6, hosts: 3, partitions: 8 })
  const crew = new ConsistentCrew(cluster)
  const untilMs = cluster.clock.now() + 20_000
  const hosts = ['h1', 'h2', 'h3']
  crew.start(hosts, { hosts: () => hosts, threads: cluster.threads, untilMs, pauseMs: 20 })
  cluster.simulation.run(cluster.clock.now() + 5_000)
  while (cluster.clock.now() < untilMs) {
    const backups = ['h1', 'h2'].map(host => [host, cluster.backUp(host)] as const)
    cluster.simulation.run(cluster.clock.now() + 1_000)
    for (const [host, backup] of backups) {
      cluster.kill(host, false)
      cluster.restore(host, backup)
      cluster.start(host)
    }
  }
  cluster.simulation.run(untilMs + 5_000)
  t.ok(crew.answered > 200, `${crew.answered} operations were answered`)
  const wrong = crew.keys.filter(key => crew.judge(key).result === 'violated')
  t.ok(wrong.length > 0, `${wrong.length} of ${crew.keys.length} keys`)
})

t.test('consistent bucket: every host decides, as if it were the first → slower, but still a single copy', async t => {
  const { cluster } = servingCluster({ seed: 4, hosts: 3, partitions: 8 })
  const crew = new ConsistentCrew(cluster)
  const untilMs = cluster.clock.now() + 20_000
  const hosts = ['h1', 'h2', 'h3']
  crew.start(hosts, { hosts: () => hosts, threads: cluster.threads, untilMs, pauseMs: 5, rivalShare: 1 })
  cluster.simulation.run(untilMs + 5_000)
  t.ok(crew.answered > 1_000, `${crew.answered} operations were answered`)
  for (const key of crew.keys) t.equal(crew.judge(key).result, 'linearizable')
})

t.test('consistent bucket: a backup is restored → what owners have voted for stays, all else is back', async t => {
  const source = servingCluster({ seed: 5, hosts: 3, partitions: 8 })
  makeConsistent(source.cluster, 'locks')
  const [old, changed, deleted] = ['old', 'changed', 'deleted'].map(name => keyOfText('locks', name)) as [Key, Key, Key]
  for (const name of ['first', 'second', 'third']) {
    for (const key of [old, changed, deleted]) t.equal(codeOf(source.client.put('h1', key, name)), 'written')
    // Another host takes over, in a higher round.
    source.cluster.kill('h1', false)
    source.cluster.simulation.run(source.cluster.clock.now() + 5_000)
    for (const key of [old, changed, deleted]) t.equal(codeOf(source.client.put('h2', key, name)), 'written')
    source.cluster.start('h1')
    source.cluster.simulation.run(source.cluster.clock.now() + 10_000)
  }
  const directory = backupDirectory(t)
  const operator = new BackupOperator(source.cluster)
  const cut = await operator.backUp(directory)
  source.client.put('h2', changed, 'fourth')
  source.client.delete('h3', deleted)
  fits(t, await operator.restore(directory, cut), { failed: 0 })
  t.same(
    [old, changed, deleted].map(key => source.client.values('h3', key)),
    [['third'], ['fourth'], []]
  )

  const { cluster, client } = servingCluster({ seed: 6, hosts: 3, partitions: 16, uidFirst: 5_000 })
  makeConsistent(cluster, 'locks')
  t.equal(codeOf(client.put('h1', changed, 'own')), 'written')
  const other = new BackupOperator(cluster)
  fits(t, await other.restore(directory, cut, { isDry: true }), { minted: 2, doubtful: 1 })
  fits(t, await other.restore(directory, cut), { minted: 2, doubtful: 1, failed: 0 })
  for (const host of ['h1', 'h2', 'h3']) {
    t.same(client.values(host, changed), ['own'], host)
    t.same(client.values(host, old), ['third'])
  }
  t.equal(codeOf(client.put('h2', old, 'x', undefined, {}, { mode: 'create' })), 'key_exists')
})

t.test('consistent bucket: a backup is restored into a cluster without that bucket → it is created, with its values', async t => {
  const source = servingCluster({ seed: 8, hosts: 3, partitions: 8 })
  const key = keyOfText('locks', 'k')
  makeConsistent(source.cluster, 'locks', { home: 'dc1' })
  t.equal(codeOf(source.client.put('h1', key, 'held')), 'written')
  const directory = backupDirectory(t)
  const cut = await new BackupOperator(source.cluster).backUp(directory)

  const { cluster, client } = servingCluster({ seed: 9, hosts: 3, partitions: 8, uidFirst: 5_000 })
  fits(t, await new BackupOperator(cluster).restore(directory, cut), { bucketsSet: 1, minted: 1, failed: 0 })
  t.same(client.values('h2', key), ['held'])
  t.equal(cluster.machines[0]!.saved?.table['locks']?.properties.type, 'consistent')
})

t.test('consistent bucket: two datacenters → the first decides, even if it is cut off; the other refuses', async t => {
  const { client, cluster, cut, reconnect, run } = datacenters({ seed: 7 })
  makeConsistent(cluster, 'locks', { home: 'dc1' })
  t.equal(codeOf(client.put('h1', key, 'a', undefined, {}, { mode: 'create' })), 'written')
  for (const host of ['h2', 'h3']) t.same(client.values(host, key), ['a'])
  fits(t, client.put('h1', key, 'b', undefined, { level: 'each_quorum' }), {
    fault: { detail: /do not wait for other datacenters/ }
  })
  const refusal = { kind: 'refused', fault: { code: 'bad_request', detail: /datacenter dc1/ } }
  fits(t, client.get('h4', key), refusal)
  fits(t, client.put('h5', key, 'b'), { ...refusal, fault: { ...refusal.fault, outcome: 'refused' } })
  const feeds = [undefined, { group: 'g', member: 'one', seen: 0 }].map(share =>
    startPull(cluster, 'h4', { bucket: 'locks', since: '', waitMs: 100, share })
  )
  run(1_000)
  fits(t, feeds, [[refusal], [refusal]], 'a single feed and a group')
  cut()
  run(20_000)
  t.equal(codeOf(client.put('h2', key, 'c')), 'written')
  fits(t, client.put('h6', key, 'd'), refusal)
  reconnect()
  run(20_000)
  t.same(client.values('h3', key), ['c'])
})
