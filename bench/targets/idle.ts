import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { median } from '../peers/figures.ts'
import { atMost, judged } from './judgement.ts'
import { cpuUs, memoryMb } from './processes.ts'
import { askTargets, say } from './setting.ts'
import { TargetCluster } from './target-cluster.ts'

/* `node build/bench/targets/idle.js [--quick] [--rounds 3] [--json]` runs real hosts without data, each with its nats-server. */
const idleMs = 5_000
const idleQuickMs = 500

await askTargets('How soon is an empty host ready, and how much memory does an idle one take?', async (bench, setting) => {
  const starts: number[] = []
  const cpu: number[] = []
  for (let round = 1; round <= setting.rounds; round++) {
    say(`starting an empty host, round ${round} of ${setting.rounds}`)
    const alone = await TargetCluster.start(join(setting.data, `empty-${round}`), 1)
    starts.push(alone.hosts[0]!.readyMs)
    cpu.push(alone.hosts[0]!.readyCpuUs / 1e6)
    await alone.stop()
  }
  bench.row(judged('time to start an empty host', median(starts) / 1_000, atMost(2, 's'), { cpu_s: median(cpu) }))
  const cluster = await TargetCluster.start(join(setting.data, 'idle'), 3)
  setting.atEnd(() => cluster.stop())
  const waitMs = setting.isQuick ? idleQuickMs : idleMs
  await wait(waitMs)
  const each = cluster.hosts.map(host => memoryMb(host.pids, 'Pss') ?? Number.NaN)
  const fromUs = cpuUs(cluster.pids)
  await wait(waitMs)
  const hostCpuMs = (cpuUs(cluster.pids) - fromUs) / 1_000 / cluster.hosts.length
  bench.row(
    judged('memory of an idle host in a cluster of three, with its nats-server', Math.max(...each), atMost(150, 'MB'), {
      least_mb: Math.min(...each),
      percent_of_a_core: (100 * hostCpuMs) / waitMs
    })
  )
})
