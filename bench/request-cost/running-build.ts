import { type ChildProcess, fork } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { endProcess } from '../../deploy/host-process.ts'
import { Failures } from '../failures.ts'
import { readStat, threadStats } from '../peers/process-cpu.ts'
import { diskBytes, inheritedEnvironment, memoryMb } from '../targets/processes.ts'
import { probesBytesMax, TargetCluster } from '../targets/target-cluster.ts'
import { metricIn } from '../targets/target-host.ts'
import { until } from '../targets/waiting.ts'
import type { Build } from './builds.ts'
import type { Shape } from './bursts.ts'
import type { CallerOrder, Turn } from './caller-process.ts'
import { type Cpu, type Outcome, threadKinds } from './comparison.ts'
import type { Case } from './plan.ts'

const hostCount = 3
const bucketName = 'bench'

/** One build with its caller: three hosts, or an embedded store in the caller's process. */
export class RunningBuild {
  readonly #build: Build
  readonly #case: Case
  readonly #data = mkdtempSync(join(tmpdir(), 'carillon-request-cost-'))
  #cluster: TargetCluster | undefined
  #caller: ChildProcess | undefined
  /** The processes that count. A caller counts only if it runs the build's own code. */
  #pids: readonly number[] = []
  /** Since the last outcome, so those of the warm-up count with the first load. */
  #failures = new Failures()

  constructor(build: Build, measured: Case) {
    this.#build = build
    this.#case = measured
  }

  /** Call `stop` afterwards, even if this fails. @param seed of the requests */
  async start(seed: number): Promise<void> {
    const { program } = this.#build
    const { door, bucket } = this.#case
    if (door !== 'embedded') {
      this.#cluster = await TargetCluster.start(this.#data, hostCount, undefined, program)
      if (bucket !== 'plain') await setResolver(this.#cluster, bucket)
    }
    // Detached, so that Ctrl-C reaches only this process.
    this.#caller = fork(new URL('./caller-process.js', import.meta.url), { env: inheritedEnvironment(), detached: true })
    await this.#ask()
    const hosts = (this.#cluster?.hosts ?? []).map(({ name, nats, place }) => ({
      name,
      nats,
      http: `http://127.0.0.1:${place.httpPort}`
    }))
    await this.#ask({ kind: 'open', opening: { ...this.#case, program, seed, bucketName, data: this.#data, hosts } })
    this.#pids = [...(this.#cluster?.pids ?? []), ...(door === 'client' || door === 'embedded' ? [this.#caller.pid!] : [])]
  }

  /** Sends bursts one after the other. @returns the time of each, in ms */
  async turn(shape: Shape, count: number): Promise<readonly number[]> {
    const { burstsMs, failures } = (await this.#ask({ kind: 'turn', shape, count })) as Turn
    for (const code of failures) this.#failures.add({ code })
    return burstsMs
  }

  /** Whether all writes have moved from the logs to the tables. Asking costs the build CPU. */
  async isSettled(): Promise<boolean> {
    const name = 'memory_table_bytes'
    const bytes = (await this.#cluster?.metric(name)) ?? metricIn(String(await this.#ask({ kind: 'metrics' })), name)
    return bytes < probesBytesMax
  }

  /** CPU so far, in µs. @throws {Error} a process has exited */
  cpu(): Cpu {
    const cpu = Object.fromEntries([...threadKinds, 'all'].map(kind => [kind, 0])) as Cpu
    for (const pid of this.#pids) {
      const stat = readStat(pid)
      if (stat === undefined) throw new Error(`a process of ${this.#build.name} has exited: see its output above`)
      const isCaller = pid === this.#caller!.pid
      // Unlike the sum of the threads, this includes those that have ended.
      cpu.all += stat.cpuMicroseconds
      if (stat.command.startsWith('nats')) cpu.nats += stat.cpuMicroseconds
      else if (isCaller && this.#cluster !== undefined) cpu.client += stat.cpuMicroseconds
      else
        for (const thread of threadStats(pid)) {
          const kind = thread.pid === pid ? (isCaller ? 'client' : 'main') : kindOf(thread.command)
          if (kind !== undefined) cpu[kind] += thread.cpuMicroseconds
        }
    }
    return cpu
  }

  /** The state after a load. */
  outcome(): Pick<Outcome, 'build' | 'rssMb' | 'diskBytes' | 'failed'> {
    const failed = this.#failures.text
    this.#failures = new Failures()
    return { build: this.#build.name, rssMb: memoryMb(this.#pids, 'Rss') ?? Number.NaN, diskBytes: diskBytes(this.#data), failed }
  }

  async stop(): Promise<void> {
    await endProcess(this.#caller, 'SIGKILL')
    await this.#cluster?.stop()
    rmSync(this.#data, { recursive: true, force: true })
  }

  /** @param order none, to wait until the caller listens */
  #ask(order?: CallerOrder): Promise<unknown> {
    const caller = this.#caller!
    return new Promise((resolve, reject) => {
      const ended = (): void => reject(new Error(`the caller of ${this.#build.name} has ended: see its output above`))
      caller.once('exit', ended).once('message', reply => {
        caller.off('exit', ended)
        resolve(reply)
      })
      if (order !== undefined) caller.send(order, error => error !== null && ended())
    })
  }
}

/** `carillon` is the thread of an embedded store that does the work of a host's main thread. */
function kindOf(threadName: string): 'data' | 'api' | 'main' | 'v8' | undefined {
  if (threadName.startsWith('data-')) return 'data'
  if (threadName.startsWith('V8')) return 'v8'
  return threadName === 'api' ? 'api' : threadName === 'carillon' ? 'main' : undefined
}

/** Waits until all hosts know it, since an earlier put would leave siblings. */
async function setResolver({ hosts }: TargetCluster, resolver: string): Promise<void> {
  const path = `/api/v1/buckets/${bucketName}`
  const headers = { 'content-type': 'application/json' }
  const response = await hosts[0]!.ask(path, { method: 'PUT', headers, body: JSON.stringify({ resolver }) })
  if (!response.ok) throw new Error(`the bucket was refused: ${await response.text()}`)
  for (const host of hosts)
    await until(`${host.name} knows the bucket`, async () => (await (await host.ask(path)).text()).includes(`"${resolver}"`))
}
