import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism, constants, setPriority } from 'node:os'
import { setTimeout as wait } from 'node:timers/promises'
import { threadStats } from '../peers/process-cpu.ts'
import { cpuUs } from '../targets/processes.ts'
import type { TargetSetting } from '../targets/setting.ts'
import type { CallerOrder } from './caller-process.ts'
import type { CallerKind } from './callers.ts'
import { ForkedCallers } from './forked-callers.ts'
import type { MixedFigures } from './mixed-load.ts'
import { dataThreadsOf, type Shape, type ShapedCluster, slowClocks, startShape } from './shaped-cluster.ts'

/** The callers take the rest. */
const hostsShareOfCores = 0.75
/** Only root may change the priorities of sessions more often. */
const groupChangeMs = 120
const counters = {
  batches: 'bus_batches_out_total',
  client_batches: 'bus_client_batches_out_total',
  via_server: 'bus_batches_via_server_total',
  flushes: 'store_flushes_total'
}

export type Totals = Readonly<Record<string, number>>

/** A cluster with the process of its callers. */
export class LoadedCluster {
  readonly cluster: ShapedCluster
  readonly #callers: ForkedCallers<CallerOrder>
  /** Seconds that one second of the hosts and callers lasts. */
  readonly #slowness: number

  private constructor(cluster: ShapedCluster, callers: ForkedCallers<CallerOrder>, slowness: number) {
    this.cluster = cluster
    this.#callers = callers
    this.#slowness = slowness
  }

  /** @param isModelled whether the hosts behave as if they had cores of their own */
  static async start(shape: Shape, setting: TargetSetting, isModelled: boolean): Promise<LoadedCluster> {
    // A host with a quarter of a core gossips, hedges and ends its turns a quarter as often. This matters most with many hosts.
    const slowness = isModelled ? Math.max(1, dataThreadsOf(shape) / (hostsShareOfCores * availableParallelism())) : 1
    const variables = isModelled ? slowClocks(slowness) : {}
    const cluster = await startShape(shape, setting, variables)
    const callers = new ForkedCallers<CallerOrder>(new URL('./caller-process.js', import.meta.url), cluster.name, variables)
    const loaded = new LoadedCluster(cluster, callers, slowness)
    setting.atEnd(() => loaded.stop())
    await callers.ready
    // The callers stand for many machines. With the share of one thread, most requests would wait in their process.
    for (const pid of cluster.site.pids) await lowerPriority(pid)
    // With SCHED_BATCH, a thread that wakes up does not interrupt the one that runs. See sched(7).
    for (const pid of isModelled ? [...cluster.site.pids, callers.pid] : [])
      execFileSync('chrt', ['--all-tasks', '--batch', '--pid', '0', String(pid)])
    return loaded
  }

  async open(callers: CallerKind): Promise<void> {
    await this.#callers.order({ kind: 'open', site: this.cluster.site, callers })
  }

  /** @param seconds by the real clock */
  load(seconds: number): Promise<MixedFigures> {
    return this.#callers.order({ kind: 'load', site: this.cluster.site, seconds: seconds / this.#slowness })
  }

  /** What the hosts have counted so far. Asking costs them CPU. */
  async counts(): Promise<Totals> {
    return (await this.cluster.metrics?.(counters)) ?? {}
  }

  /** What the system has counted so far. `writes` are the system calls of hosts and nats-servers, to sockets and files alike. */
  usage(): Totals {
    const { pids } = this.cluster.site
    const writesOf = (pid: number): number => Number(/^syscw: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))![1])
    const apiThreads = pids.flatMap(threadStats).filter(({ command }) => command === 'api')
    return {
      cost_us: cpuUs(pids),
      api_thread_us: apiThreads.reduce((sum, stat) => sum + stat.cpuMicroseconds, 0),
      callers_us: cpuUs([this.#callers.pid]),
      writes: pids.reduce((sum, pid) => sum + writesOf(pid), 0)
    }
  }

  async stop(): Promise<void> {
    this.#callers.stop()
    await this.cluster.stop()
  }
}

async function lowerPriority(pid: number): Promise<void> {
  const nice = constants.priority.PRIORITY_LOW
  for (const task of tasksOf(pid)) setPriority(task, nice)
  // Linux may first divide the CPU among sessions, and each host has its own. See sched(7), The autogroup feature.
  const group = `/proc/${pid}/autogroup`
  if (!existsSync(group) || readFileSync(group, 'latin1') === readFileSync('/proc/self/autogroup', 'latin1')) return
  writeFileSync(group, String(nice))
  await wait(groupChangeMs)
}

function tasksOf(pid: number): number[] {
  return readdirSync(`/proc/${pid}/task`).map(Number)
}
