// test: soak, seconds 400
import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { claimBasePort } from '../../../bench/peers/free-ports.ts'
import { TargetHost } from '../../../bench/targets/target-host.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { devHosts } from '../../../deploy/dev.ts'
import { clusterFileIn } from '../../../deploy/disk/cluster-file.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import type { RingShown } from '../../../ops/cluster/cluster.ts'
import { mateCountsOf } from '../../model/random-clusters.ts'
import { rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, checksumsIn, libraryOf, unlessInHistory } from './earlier-build.ts'

/** 0.5.0, the last release without teams. */
const beforeTeams = '06064cdf'
const skip = await unlessInHistory(beforeTeams)
const patienceMs = 120_000
const keys = Array.from({ length: 30 }, (_, at) => `k${at}`)

/** Hosts that do not run yet. The first one founds the cluster. With N = 2, few hosts are enough for a placement to matter. */
async function hostsOf(t: Test, count: number): Promise<TargetHost[]> {
  const places = devHosts({ hosts: count, data: temporaryDirectory(t), basePort: await claimBasePort(count) })
  const hosts = places.map((place, at) => new TargetHost(place, at === 0 ? [] : [`127.0.0.1:${places[0]!.routePort}`]))
  for (const host of hosts) host.environment = { CARILLON_PARTITIONS: '16', CARILLON_REPLICAS: '2' }
  t.teardown(() => Promise.all(hosts.map(host => host.stop('SIGKILL'))))
  return hosts
}

async function startAs(program: string, hosts: readonly TargetHost[]): Promise<void> {
  await Promise.all(hosts.map(host => host.stop()))
  for (const host of hosts) Object.assign(host, { program }).start()
}

/** Waits until all these hosts are up, and show the same ring. */
async function agreedRing(hosts: readonly TargetHost[]): Promise<Pick<RingShown, 'epoch' | 'owners'>> {
  const ringAt = async (host: TargetHost) => {
    const isWhole = (await host.cluster()).hosts.map(({ state }) => state).join() === hosts.map(() => 'up').join()
    const { epoch, owners } = (await (await host.ask('/api/v1/ring')).json()) as RingShown
    return isWhole ? { epoch, owners } : undefined
  }
  let rings: Awaited<ReturnType<typeof ringAt>>[] = []
  const isAgreed = async (): Promise<boolean> => {
    rings = await Promise.all(hosts.map(host => ringAt(host).catch(() => undefined)))
    return rings.every(ring => ring !== undefined && JSON.stringify(ring) === JSON.stringify(rings[0]))
  }
  await until(`${hosts.length} hosts have the same ring`, isAgreed, patienceMs)
  return rings[0]!
}

/** Calls for each key with a client of 0.5.0. @returns the values that it reads */
async function byEarlierClient(host: TargetHost, writes: boolean): Promise<unknown[]> {
  await host.ready()
  await using store = await (await libraryOf(beforeTeams)).connect({ servers: host.nats })
  const [bucket, patient] = [store.bucket('b'), { timeoutMs: 30_000 }]
  if (writes) await Promise.all(keys.map(key => bucket.set(key, key, patient)))
  return await Promise.all(keys.map(async key => (await bucket.get(key, patient))?.value))
}

await t.test(
  'a cluster of 0.5.0 → keeps its ring through an upgrade and the loss of its founder, and grows',
  { skip },
  async t => {
    const hosts = await hostsOf(t, 5)
    const [founder, three, four] = [hosts[0]!, hosts.slice(0, 3), hosts.slice(0, 4)]
    await startAs(await buildOf(beforeTeams), three)
    await agreedRing(three)
    await byEarlierClient(founder, true)
    await startAs(carillonPath, [hosts[3]!])
    const before = await agreedRing(four)
    await startAs(carillonPath, three)
    t.strictSame(await agreedRing(four), before, 'the upgrade changes neither owners nor epoch')

    await founder.stop()
    rmSync(founder.place.data, { recursive: true })
    founder.start()
    t.strictSame((await agreedRing(four)).owners, before.owners, 'the empty founder gives up its own teams')
    await startAs(carillonPath, [hosts[4]!])
    t.equal(new Set((await agreedRing(hosts)).owners.flat()).size, 5)
    t.strictSame(await byEarlierClient(hosts[4]!, false), keys)
  }
)

await t.test(
  'a new cluster → has teams, and serves clients of 0.5.0; hosts of 0.5.0 cannot join or open it',
  { skip },
  async t => {
    const [hosts, earlier] = [await hostsOf(t, 5), await buildOf(beforeTeams)]
    const [founder, four, stranger] = [hosts[0]!, hosts.slice(0, 4), hosts[4]!]
    await startAs(carillonPath, four)
    const ring = await agreedRing(four)
    t.strictSame(mateCountsOf(ring.owners), [1, 1, 1, 1])
    t.strictSame(await byEarlierClient(founder, true), keys)

    await startAs(earlier, [stranger])
    const isRefused = async () => /gossip_refused_total.*wire-version/.test(await (await founder.ask('/metrics')).text())
    await until('the host of 0.5.0 is refused', isRefused, patienceMs)
    t.strictSame(await agreedRing(four), ring)
    t.equal(clusterFileIn(stranger.place.data).load(), undefined)

    await Promise.all(hosts.map(host => host.stop()))
    const { data, name } = founder.place
    const [files, message] = [checksumsIn(data), /has version 3.*use the release that wrote it/]
    await rejectsWith(
      t,
      promisify(execFile)(process.execPath, [earlier, 'host', '--name', name, '--data', data], { timeout: 60_000 }),
      { message }
    )
    await rejectsWith(t, (await libraryOf(beforeTeams)).openStore({ data }), { message })
    t.strictSame(checksumsIn(data), files)
  }
)
