import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import type { Bucket } from '../../api/client/bucket.ts'
import { connect } from '../../api/client/client.ts'
import { keysOf, valuesOf } from '../peers/workload.ts'
import type { Row } from '../question.ts'
import { PacedLoad } from '../targets/paced-load.ts'
import { valueBytes } from '../targets/pairs.ts'
import { inheritedEnvironment, memoryMb } from '../targets/processes.ts'
import type { TargetSetting } from '../targets/setting.ts'
import { TargetCluster } from '../targets/target-cluster.ts'
import { applyLogs, bucketName, fillTables, partitions } from './tables.ts'

const hostCount = 3
const heapEveryMs = 2_000

/** The cells of a row. A step adds each one as soon as it is known, so that a failure keeps them. */
export type Cells = Record<string, Row[string]>

export interface DenseOptions {
  readonly pairs: number
  /** Requests a second of the steady load. */
  readonly rate: number
  /** `deploy/carillon.js` of the build that runs the hosts and the commands. */
  readonly program: string
}

/** Three hosts with few, large partitions. The load uses the odd keys and the steps the even ones, so no read repairs those. */
export class DenseCluster {
  readonly cluster: TargetCluster
  readonly folder: string
  readonly keys: readonly string[]
  readonly value = valuesOf(valueBytes, Math.random)
  readonly #options: DenseOptions

  private constructor(cluster: TargetCluster, folder: string, options: DenseOptions) {
    this.cluster = cluster
    this.folder = folder
    this.keys = keysOf(options.pairs)
    this.#options = options
  }

  /** Founds the cluster, and leaves its hosts stopped and filled. */
  static async fill(setting: TargetSetting, options: DenseOptions): Promise<DenseCluster> {
    mkdirSync(setting.data, { recursive: true })
    const folder = mkdtempSync(join(setting.data, 'dense-'))
    const environment = { CARILLON_PARTITIONS: String(partitions) }
    const cluster = await TargetCluster.start(folder, hostCount, undefined, options.program, '', environment)
    setting.atEnd(() => cluster.stop())
    const store = await connect({ servers: cluster.servers })
    setting.atEnd(() => store.close())
    await store.admin('bucket-set', { bucket: bucketName, properties: { resolver: 'last-write-wins' } })
    await store.close()
    const dense = new DenseCluster(cluster, folder, options)
    await dense.stop()
    await fillTables(dense.directories, dense.keys, dense.value)
    return dense
  }

  get directories(): string[] {
    return this.cluster.hosts.map(host => host.place.data)
  }

  /** Keys that the load leaves alone, spread over the whole range. */
  quietKeys(count: number): string[] {
    return Array.from({ length: count }, (_, at) => this.keys[2 * Math.floor(((at + 0.5) * this.keys.length) / 2 / count)]!)
  }

  /** Starts the hosts that are stopped. */
  async start(): Promise<void> {
    for (const host of this.cluster.hosts) if (host.pids.length === 0) host.start()
    await this.cluster.ready()
  }

  /** Afterwards, the tables hold all writes. */
  async stop(): Promise<void> {
    await this.cluster.stop()
    await applyLogs(this.directories)
  }

  async withBucket(use: (bucket: Bucket<Uint8Array>) => Promise<void>): Promise<void> {
    const store = await connect({ servers: this.cluster.servers })
    try {
      await use(store.bucket<Uint8Array>(bucketName))
    } finally {
      await store.close()
    }
  }

  /** Runs `event` under the steady load. Notes its time, the requests, and a host's peak memory without and with garbage. */
  underLoad(cells: Cells, event: () => Promise<unknown>): Promise<void> {
    return this.withBucket(async bucket => {
      const key = (): string => this.keys[2 * Math.floor(Math.random() * Math.floor(this.keys.length / 2)) + 1]!
      const load = new PacedLoad(
        () => (Math.random() < 0.5 ? bucket.put(key(), this.value()) : bucket.get(key())),
        this.#options.rate
      )
      let heapBytes = 0
      let anonymousMb = 0
      const sample = async (): Promise<void> => {
        // A host that joins does not answer at first.
        const heaps = await Promise.all(this.cluster.hosts.map(host => host.metric('heap_bytes').catch(() => 0)))
        heapBytes = Math.max(heapBytes, ...heaps)
        anonymousMb = Math.max(anonymousMb, ...this.cluster.hosts.map(host => memoryMb(host.pids, 'Pss_Anon') || 0))
      }
      const sampler = setInterval(() => void sample(), heapEveryMs)
      const startMs = performance.now()
      try {
        await event()
      } finally {
        const seconds = (performance.now() - startMs) / 1_000
        clearInterval(sampler)
        const { operations, p99Ms, failed, failures } = await load.end()
        await sample()
        Object.assign(cells, {
          seconds,
          peak_heap_mb: heapBytes / 2 ** 20,
          peak_anonymous_mb: anonymousMb,
          requests: operations + failed,
          failed,
          failures,
          p99_ms: p99Ms
        })
      }
    })
  }

  /** Runs a command of `carillon` against the cluster. @returns the JSON that it prints */
  async command(words: readonly string[], signal: AbortSignal): Promise<Cells> {
    const args = [this.#options.program, ...words, '--json', '--servers', this.cluster.servers.join(',')]
    const output = await new Promise<string>((resolve, reject) => {
      execFile(process.execPath, args, { signal, env: inheritedEnvironment() }, (error, stdout, stderr) => {
        if (error === null) resolve(stdout)
        else reject(signal.reason ?? new Error(stderr.trim().split('\n').at(-1) || error.message))
      })
    })
    return JSON.parse(output) as Cells
  }
}
