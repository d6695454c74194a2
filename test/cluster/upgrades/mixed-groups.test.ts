// test: slow, seconds 600
import { join } from 'node:path'
import t from 'tap'
import { connect } from '../../../api/client/client.ts'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import type { TargetHost } from '../../../bench/targets/target-host.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { pauseLoad, temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, libraryOf, unlessInHistory } from './earlier-build.ts'
import { GroupCopy, patient } from '../feeds/group-copy.ts'

/** Release 0.9.0, the last one whose hosts serve a group without a lease. */
const withoutLease = '42eca5dd'
const changesBetween = 10

await t.test(
  'group: hosts and consumers of 0.9.0 and of this build, a rolling upgrade under writes, moves in both directions → the copy equals the bucket',
  { skip: await unlessInHistory(withoutLease) },
  async t => {
    const earlier = await buildOf(withoutLease)
    const data = join(temporaryDirectory(t), 'data')
    const cluster = await TargetCluster.start(data, 3, undefined, earlier, '', { CARILLON_PARTITIONS: '32' })
    t.teardown(() => cluster.stop())
    const access = { servers: cluster.servers, ...patient }
    const stores = { earlier: await (await libraryOf(withoutLease)).connect(access), current: await connect(access) }
    t.teardown(() => Promise.all([stores.earlier.close(), stores.current.close()]))
    const copy = new GroupCopy(stores.current, 'stock')
    for (const [consumer, store] of Object.entries(stores)) await copy.follow(consumer, store, pauseLoad)

    const stop = new AbortController()
    t.teardown(() => stop.abort())
    const load = (async () => {
      // Each key is written in two nearby turns and then never again, so that a missed or overtaken change stays wrong.
      for (let turn = 0; !stop.signal.aborted; turn++, await pauseLoad())
        await copy.write(turn % 3 === 0 ? stores.earlier : stores.current, `item-${turn % 2 === 0 ? turn : turn - 9}`, turn)
    })()
    const untilMoreChanges = async (): Promise<void> => {
      for (const consumer of Object.keys(stores)) {
        const from = copy.handledBy(consumer)
        await until(`the ${consumer} consumer continues`, () => copy.handledBy(consumer) >= from + changesBetween, 60_000)
      }
    }
    const serving = async (former?: string): Promise<TargetHost> => {
      const name = await copy.host(former)
      return cluster.hosts.find(host => host.name === name)!
    }
    const startWith = async (host: TargetHost, program: string): Promise<void> => {
      host.program = program
      host.start()
      await cluster.ready()
      await untilMoreChanges()
    }
    /** Gives the other two hosts a program, and stops the group's host. @returns that host */
    const moveTo = async (program: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<TargetHost> => {
      const host = await serving()
      for (const other of cluster.hosts.filter(each => each !== host && each.program !== program)) {
        await other.stop()
        await startWith(other, program)
      }
      t.not((await serving()).program, program, 'the group stays at its host while others restart')
      await host.stop(signal)
      await untilMoreChanges()
      const release = program === earlier ? '0.9.0' : 'this build'
      t.equal((await serving(host.name)).program, program, `after ${signal}, a host of ${release} takes over`)
      return host
    }

    await untilMoreChanges()
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      await startWith(await moveTo(carillonPath, signal), earlier)
      await startWith(await moveTo(earlier, signal), carillonPath)
    }
    await startWith(await moveTo(carillonPath, 'SIGTERM'), carillonPath)
    stop.abort()
    await load
    await copy.check(t, 2)
  }
)
