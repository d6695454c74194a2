// test: soak, seconds 400
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { connect } from '../../../api/client/client.ts'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import type { TargetHost } from '../../../bench/targets/target-host.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { type Key, partitionOf, positionOf } from '../../../model/key.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, unlessInHistory } from './earlier-build.ts'

/** 0.4.0, whose exchanges compare a partition at once. */
const withoutWindows = '92f3f40d'
const partitions = 8
/** About 6,000 keys of one partition: more than a window holds, in a tree of several levels. */
const keys = Array.from({ length: 48_000 }, (_, at) => `k${at}`).filter(
  key => partitionOf(positionOf(`parts\0${key}` as Key), partitions) === 0
)

async function write(host: TargetHost, names: readonly string[], w: number): Promise<void> {
  await using store = await connect({ servers: [host.nats] })
  const bucket = store.bucket<string>('parts')
  for (let at = 0; at < names.length; at += 200)
    await Promise.all(names.slice(at, at + 200).map(key => bucket.put(key, key, { w, timeoutMs: 30_000 })))
}

async function isOnBoth(host: TargetHost, key: string): Promise<boolean> {
  const reply = await host.ask(`/api/v1/explain/parts/${key}`)
  const { agree, preference } = (await reply.json()) as { agree: boolean; preference: { found: boolean }[] }
  return agree && preference.filter(({ found }) => found).length === 2
}

for (const role of ['leader', 'peer'] as const) {
  const title = `2 hosts of ${withoutWindows} have each missed writes, and the exchange’s ${role} is upgraded → repair --wait brings them to both`
  await t.test(title, { skip: await unlessInHistory(withoutWindows) }, async t => {
    const [data, earlier] = [join(temporaryDirectory(t), 'data'), await buildOf(withoutWindows)]
    // With two hosts there is neither a fallback with hints, nor a third replica to repair from.
    const cluster = await TargetCluster.start(data, 2, undefined, earlier, '', { CARILLON_PARTITIONS: `${partitions}` })
    t.teardown(() => cluster.stop())
    const leading = (await cluster.hosts[0]!.work()).hosts.find(({ items }) => items.some(({ kind }) => kind === 'exchange'))!
    const leader = cluster.hosts.find(({ name }) => name === leading.host)!
    const peer = cluster.hosts.find(host => host !== leader)!
    const shared = keys.filter((_, at) => at % 200 > 1)
    const atLeader = keys.filter((_, at) => at % 200 === 0)
    const atPeer = keys.filter((_, at) => at % 200 === 1)
    await write(leader, shared, 2)
    await peer.stop()
    await write(leader, atLeader, 1)
    await leader.stop()
    peer.start()
    await until(
      'the peer knows its ring',
      () =>
        peer
          .work()
          .then(({ hosts }) => hosts.length === 2)
          .catch(() => false),
      120_000
    )
    await write(peer, atPeer, 1)
    // After a restart neither knows which keys it wrote last, so only a descent finds them.
    await peer.stop()
    const upgraded = role === 'leader' ? leader : peer
    upgraded.program = carillonPath
    for (const host of cluster.hosts) host.start()
    await cluster.ready()
    const areConnected = async () =>
      (await leader.work()).hosts.every(({ items }) => items.length > 0 && items.every(({ ready }) => ready))
    await until('the hosts reach each other', areConnected, 60_000)

    await promisify(execFile)(process.execPath, [carillonPath, 'repair', '--wait', '--within', '90', '--servers', leader.nats])
    const moved = (direction: string) => leader.metric(`exchange_keys_repaired_total{direction="${direction}"`)
    t.same([await moved('in'), await moved('out')], [atPeer.length, atLeader.length], 'the exchange has moved just those')
    for (const key of [...atLeader, ...atPeer]) t.ok(await isOnBoth(upgraded, key), key)
  })
}
