// test: slow
import t from 'tap'
import { readinessOf } from '../../../ops/cluster/readiness.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { HostProbe, probeTerms } from '../../../ops/cluster/host-probe.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { systemKeysEnd } from '../../../model/key.ts'
import type { Log } from '../../../runtime/log.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { fits } from '../../patterns.ts'
import { watchRing } from '../repair/exchange-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

const partitions = 16
const threads = 2
/** Time in which two probes time out, with the pauses before them. */
const knownMsMax = 2 * (probeTerms.getEveryMs + probeTerms.timeoutMs) + 500

/** Three hosts. The first one probes itself, and its log is recorded. */
function probedHost(seed: number) {
  const { cluster } = servingCluster({ seed, hosts: 3, partitions, threads })
  const views = watchRing(cluster)
  const lines: string[] = []
  const note = (_: unknown, text: string) => void lines.push(text)
  const log: Log = { debug() {}, info: note, warn: note, error: note }
  const metrics = new MetricRegistry()
  const clock = cluster.clock.host('h1-door')
  const core = new StoreCore({ bus: cluster.network.bus(threadAddressOf('h1', 'api')), clock, random: () => 0.5 })
  const probe = new HostProbe({ core, host: 'h1', threads, clock, log, metrics })
  const readiness = () => readinessOf(core.view, 'h1', probe)
  probe.start()
  /** Advances virtual time, and lets promises settle between two steps. */
  const until = async (holds: () => boolean, withinMs: number): Promise<boolean> => {
    const endMs = cluster.clock.now() + withinMs
    while (!holds()) {
      if (cluster.clock.now() >= endMs) return false
      cluster.clock.run(cluster.clock.now() + 10)
      const view = views.get('h1')
      if (view !== undefined && view !== core.view) core.setView(view)
      await new Promise(resolve => setImmediate(resolve))
    }
    return true
  }
  const failures = () =>
    metrics
      .snapshot()
      .filter(({ name }) => name.endsWith('probe_failures_total'))
      .flatMap(({ series }) => series.map(({ value }) => value))
      .reduce((sum, value) => sum + value, 0)
  return { cluster, probe, lines, readiness, until, failures }
}

/** From now on a thread of `h1` receives messages but never answers. */
function silence(cluster: SimulatedCluster, thread: string): void {
  const address = threadAddressOf('h1', thread)
  cluster.network.detach(address)
  cluster.network.bus(address).listen({ deliver() {}, delivered() {}, unreachable() {} })
}

t.test(
  'host probe: one of two data threads stops answering → the host is soon unready, and ready again after its restart',
  async t => {
    const { cluster, probe, lines, readiness, until, failures } = probedHost(31)
    t.ok(await until(() => readiness().ready, 1_000), 'ready soon after its start')
    t.notOk(await until(() => !readiness().ready, probeTerms.startMsMax), 'and stays ready')
    t.same(lines, [])
    t.equal(failures(), 0)

    silence(cluster, 'data-1')
    t.ok(await until(() => !readiness().serves, knownMsMax))
    fits(t, readiness(), { ready: false, missing: [/^gets fail on data-1: .*no answer within 2000 ms/] })
    t.ok(await until(() => probe.faults.some(({ operation }) => operation === 'put'), 2 * probeTerms.putEveryMs))
    t.ok(probe.faults.every(({ thread, isOwn, strain }) => thread === 'data-1' && isOwn && strain === 'late'))
    t.ok(failures() >= 4)

    cluster.network.detach(threadAddressOf('h1', 'data-1'))
    cluster.restartThread('h1', 'data-1')
    t.ok(await until(() => readiness().ready, knownMsMax))
    t.same(lines, ['this host does not answer requests properly', 'this host answers requests again'])
    probe.close()
  }
)

t.test('host probe: the other two hosts are down → not ready, with the cause, but this host still serves', async t => {
  const { cluster, probe, readiness, until } = probedHost(32)
  t.ok(await until(() => readiness().ready, 1_000))
  for (const name of ['h2', 'h3']) cluster.kill(name, false)
  t.ok(await until(() => !readiness().ready, 20_000))
  const isReported = () => readiness().missing.some(text => /^puts fail on data-\d: the write needs 2 of 3 replicas/.test(text))
  t.ok(await until(isReported, 2 * probeTerms.putEveryMs))
  fits(t, readiness(), { ready: false, serves: true })
  t.match(readiness().missing[0], /^partition 0 has 1 of 3 reachable owners, but needs 2$/)
  for (const name of ['h2', 'h3']) cluster.start(name)
  t.ok(await until(() => readiness().ready, 20_000))
  probe.close()
})

t.test(
  'host probe: the host starts before the others → logs that it waits; if it still fails once they run, an error',
  async t => {
    const waiting = 'waiting for other hosts: this host will answer requests once enough of them are running'
    for (const isBroken of [false, true]) {
      const { cluster, probe, lines, until } = probedHost(34)
      for (const name of ['h2', 'h3']) cluster.kill(name, false)
      await until(() => false, 3 * probeTerms.startMsMax)
      t.strictSame(lines, [waiting])
      if (isBroken) silence(cluster, 'data-1')
      for (const name of ['h2', 'h3']) cluster.start(name)
      await until(() => false, 3 * probeTerms.startMsMax)
      t.strictSame(lines, [
        waiting,
        isBroken ? 'this host does not answer requests properly' : 'this host answers requests again'
      ])
      probe.close()
    }
  }
)

t.test('host probe: the other hosts die → the log blames this host only if it still fails after their return', async t => {
  for (const isBroken of [false, true]) {
    const { cluster, probe, lines, until } = probedHost(35)
    await until(() => false, probeTerms.startMsMax)
    for (const name of ['h2', 'h3']) cluster.kill(name, false)
    await until(() => false, 2 * probeTerms.startMsMax)
    if (isBroken) silence(cluster, 'data-1')
    for (const name of ['h2', 'h3']) cluster.start(name)
    await until(() => false, 2 * probeTerms.startMsMax)
    t.strictSame(lines, [
      'requests fail, because too many other hosts do not answer',
      isBroken ? 'this host does not answer requests properly' : 'this host answers requests again'
    ])
    probe.close()
  }
})

t.test('host probe: ten minutes on idle hosts → one system record per thread, and no hints', async t => {
  const { cluster, probe, until } = probedHost(33)
  const records = () =>
    cluster.machines.map(({ disk }) =>
      disk.partitions().flatMap(partition => [...(disk.pairs(partition) ?? [])].map(([key, record]) => `${key} ${record.length}`))
    )
  await until(() => false, 60_000)
  const before = records()
  t.ok(before.every(each => each.length === threads && each.every(text => text < systemKeysEnd)))
  await until(() => false, 600_000)
  t.same(records(), before)
  probe.close()
})
