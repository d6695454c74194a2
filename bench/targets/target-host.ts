import type { ChildProcess } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { allProcesses, readStat, withDescendants } from '../peers/process-cpu.ts'
import type { DevHost } from '../../deploy/dev.ts'
import { carillonPath, endProcess, isRunning, launchHost } from '../../deploy/host-process.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { cpuUs, inheritedEnvironment } from './processes.ts'
import { until } from './waiting.ts'

/** With the slow clocks of a large cluster, a join takes minutes. */
const readyMsMax = 600_000
const stopMsMax = 30_000
/** A dozen hosts that start on two cores answer slowly. */
const askMsMax = 20_000

export interface ClusterShown {
  readonly hosts: readonly { readonly name: string; readonly state: string; readonly pid: number; readonly partitions: number }[]
}

/** A host in its own process, which the benchmark can start, stop and kill. */
export class TargetHost {
  readonly place: DevHost
  readonly #join: readonly string[]
  /** Program for the next start. Set it to `deploy/carillon.js` of another build to mix versions. */
  program = carillonPath
  /** More variables for the next start. */
  environment: NodeJS.ProcessEnv = {}
  /** Words before the command of the next start. The last program has to replace itself by the host. */
  launcher: readonly string[] = []
  /** Token of the cluster; '' if it needs none. */
  readonly #token: string
  #child: ChildProcess | undefined
  #startedMs = 0
  /** Time from the last start until the host was ready, in ms. */
  readyMs = Number.NaN
  /** CPU that the host and its child processes used until it was ready, in µs. */
  readyCpuUs = Number.NaN

  /** @param join route addresses of the other hosts; if there are none, the host founds a cluster */
  constructor(place: DevHost, join: readonly string[], token = '') {
    this.place = place
    this.#join = join
    this.#token = token
  }

  get name(): string {
    return this.place.name
  }

  get nats(): string {
    return `nats://127.0.0.1:${this.place.natsPort}`
  }

  /** Address for probes, metrics and admin requests: the port for operations, if the host has one. */
  get ops(): string {
    return `http://127.0.0.1:${this.environment['CARILLON_OPS_PORT'] ?? this.place.httpPort}`
  }

  start(): void {
    this.#startedMs = performance.now()
    this.#child = launchHost(this.place, {
      join: this.#join,
      flags: { threads: this.environment['CARILLON_THREADS'] ?? 1, 'log-level': 'error' },
      environment: {
        ...inheritedEnvironment(),
        ...this.environment,
        ...(this.#token === '' ? {} : { CARILLON_TOKEN: this.#token })
      },
      output: process.stderr.fd,
      command: [...this.launcher, process.execPath, this.program]
    })
  }

  /** Waits until the host reports that it is ready. @throws {Error} if it exits or takes too long */
  async ready(): Promise<void> {
    await until(
      `${this.name} is ready`,
      async () => {
        this.assertRunning()
        return (await this.#answers()) && (await this.cluster()).hosts.some(host => host.pid === this.#child?.pid)
      },
      readyMsMax
    )
    this.readyMs = performance.now() - this.#startedMs
    this.readyCpuUs = cpuUs(this.pids)
  }

  /** @throws {Error} if its process has exited */
  assertRunning(): void {
    const child = this.#child
    if (!isRunning(child))
      throw new Error(`${this.name} exited before it was ready (${child?.signalCode ?? child?.exitCode}): see its output above`)
  }

  async #answers(): Promise<boolean> {
    try {
      const response = await this.ask('/readyz')
      await response.arrayBuffer()
      return response.status === 200
    } catch {
      // The host may not accept connections yet.
      return false
    }
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    const child = this.#child
    this.#child = undefined
    if (child === undefined || !isRunning(child)) return
    const tree = this.#tree(child.pid!)
    await endProcess(child, signal)
    // After a kill, its nats-server takes a moment to notice and exit.
    await until(`all processes of ${this.name} have exited`, () => tree.every(pid => !isAlive(pid)), stopMsMax)
  }

  /** Process ids of the host and its child processes. */
  get pids(): number[] {
    return this.#child === undefined ? [] : this.#tree(this.#child.pid!)
  }

  #tree(pid: number): number[] {
    return withDescendants([pid], allProcesses()).map(each => each.pid)
  }

  async cluster(): Promise<ClusterShown> {
    const response = await this.ask('/api/v1/cluster')
    return (await response.json()) as ClusterShown
  }

  /** Starts a repair: replicas are compared now, and differences repaired. */
  async repair(): Promise<WorkShown> {
    const response = await this.ask('/api/v1/repair', { method: 'POST' })
    if (response.status !== 202) throw new Error(`${this.name} refused to start a repair: HTTP status ${response.status}`)
    return (await response.json()) as WorkShown
  }

  /** The repair work of all hosts. */
  async work(): Promise<WorkShown> {
    return (await (await this.ask('/api/v1/work')).json()) as WorkShown
  }

  /** Sum of a metric over all threads of this host. @param name a prefix of `name{labels}` */
  async metric(name: string): Promise<number> {
    return metricIn(await (await this.ask('/metrics')).text(), name)
  }

  /** Sends a request over HTTP, with the cluster's token unless there is another one in the headers. */
  ask(path: string, request: { method?: string; body?: string; headers?: Record<string, string> } = {}): Promise<Response> {
    const headers = { ...(this.#token === '' ? {} : { authorization: `Bearer ${this.#token}` }), ...request.headers }
    return fetch(this.ops + path, { ...request, headers, signal: AbortSignal.timeout(askMsMax) })
  }
}

/** Sum of a metric in the text of `/metrics`. @param name a prefix of `name{labels}` */
export function metricIn(text: string, name: string): number {
  const lines = text.split('\n').filter(line => line.startsWith(`carillon_${name}`))
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' ') + 1)), 0)
}

function isAlive(pid: number): boolean {
  return readStat(pid) !== undefined && !/^State:\s+Z/m.test(statusOf(pid))
}

function statusOf(pid: number): string {
  const file = `/proc/${pid}/status`
  return existsSync(file) ? readFileSync(file, 'utf8') : 'State: Z'
}
