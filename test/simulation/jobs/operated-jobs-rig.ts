import type { Test } from 'tap'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { envelopeOf } from '../../../model/jobs/envelope.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { StoreCluster } from '../../../cli/connection/store-cluster.ts'
import { type Access, fullAccess } from '../../../model/access/access.ts'
import { parkedPrefix, pointerAt } from '../../../model/jobs/job-pointer.ts'
import { emptyRecord, type JobRecord } from '../../../model/jobs/job-record.ts'
import { Admin } from '../../../ops/admin.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import { backupDefaults, BackupRun } from '../../../ops/backup/backup-run.ts'
import { type RestoreOptions, RestoreRun } from '../../../ops/backup/restore-run.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { SimulatedCluster, type SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'
import { chunksOf, run, TestTerminal } from '../../cli/test-terminal.ts'
import { backupDirectory } from '../backup/backup-rig.ts'

const pace = { inFlightMax: 1, bytesPerSecond: 1e9, bucket: undefined }
export const signal: AbortSignal = new AbortController().signal
type Backup = Awaited<ReturnType<JobRig['backUp']>>

/** A simulated cluster without workers, whose records of jobs are written directly. */
export class JobRig extends Site {
  /** The bucket and the host that the methods use. */
  bucket = 'orders'
  host = 'h1'
  readonly #core: StoreCore
  #ids = 0

  constructor(seed: number, options: Partial<SimulationOptions> = {}) {
    const weather = { delayMinMs: 0.1, delayMaxMs: 2 }
    super(new SimulatedCluster({ seed, uidFirst: 10 * seed, hosts: 3, threads: 1, partitions: 8, weather, ...options }))
    const bus = this.cluster.network.bus(threadAddressOf('door', 'api'))
    this.#core = new StoreCore({ bus, clock: this.cluster.clock.host('door'), random: () => 0.5 })
    for (const name of this.hosts) this.cluster.start(name)
    this.untilUp()
  }

  untilUp(): void {
    const up = () => this.cluster.machine('h1').saved?.members.filter(({ standing }) => standing === 'up').length
    if (!this.cluster.simulation.runUntil(() => up() === this.hosts.length, 120_000, 100)) throw new Error('hosts are not up')
    this.wait(5_000)
  }

  async setUp(properties: Record<string, unknown> = { type: 'consistent', jobs: 'on' }): Promise<this> {
    await this.admin(this.host, 'bucket-set', { bucket: this.bucket, properties })
    return this
  }

  /** A record with the job `mail`. */
  record(state: 'waiting' | 'due' | 'late' | 'running' | 'abandoned' | 'parked'): JobRecord {
    const [id, nowMs] = [`j${this.#ids++}`, Math.floor(this.clock.wallMs())]
    const time = pointerAt(nowMs + (state === 'waiting' ? 3_600_000 : state === 'due' ? -1_000 : -120_000), id)
    const job = { name: 'mail', data: null, id, pointer: time, attempt: 0 }
    const parked = { ...job, pointer: parkedPrefix + time, attempt: 5, error: 'no such mailbox' }
    const lease = { job: 'mail', pointer: time, token: id, untilMs: nowMs + (state === 'running' ? 60_000 : -1), isLast: false }
    const isLeased = state === 'running' || state === 'abandoned'
    return { value: '1', jobs: [state === 'parked' ? parked : job], lease: isLeased ? lease : undefined }
  }

  /** Writes no pointers. */
  async put(key: string, record = emptyRecord): Promise<void> {
    await this.during(this.store.bucket(this.bucket).set(key, JSON.parse(Buffer.from(envelopeOf(record)).toString())))
  }

  /** Gives each key a job in the state that it is named after, with its pointer. */
  async add(...states: Parameters<JobRig['record']>[0][]): Promise<this> {
    for (const state of states) {
      const record = this.record(state)
      await this.point(state, record)
      await this.put(state, record)
    }
    return this
  }

  async point(key: string, { jobs }: JobRecord, etag = ''): Promise<void> {
    await this.during(this.store.bucket(`_jobs-${this.bucket}`).set(jobs[0]!.pointer, { key, job: 'mail', etag }))
  }

  /** The keys that have records, and the key of each pointer's record. */
  stored(): Promise<{ records: string[]; pointed: string[] }> {
    const list = async () => {
      const [records, pointed]: [string[], string[]] = [[], []]
      const options = { consistency: 'quorum' } as const
      for await (const { key } of this.store.bucket(this.bucket).entries(options)) records.push(key)
      for await (const { value } of this.store.bucket<{ key: string }>(`_jobs-${this.bucket}`).entries(options))
        pointed.push(value.key)
      return { records, pointed: pointed.sort() }
    }
    return this.during(list())
  }

  async carillon(line: string, access: Access = fullAccess, input = '') {
    const admin = async (name: string, request: object): Promise<unknown> =>
      JSON.parse(await adminAnswer(await this.#admin(), name, Buffer.from(JSON.stringify(request)), undefined, access))
    const cluster = new StoreCluster({ silent: [], admin, store: async () => this.store, close: async () => {} })
    // The store outlives the command.
    cluster.close = async () => {}
    const terminal = Object.assign(new TestTerminal(cluster, chunksOf(input)), { clock: this.cluster.clock.host('door') })
    // Modules load in real time, and virtual time must not run ahead meanwhile.
    await Promise.all([run(new TestTerminal(), line.split(' ')[0]!, '--help'), import('cli-table3')])
    return { status: await this.during(run(terminal, ...line.split(' '))), out: terminal.out, err: terminal.err }
  }

  async metrics(access: Access = fullAccess): Promise<string[]> {
    const text = await this.during((await this.#admin()).jobs.metrics(access))
    return [...(text.match(/(?<=^carillon_jobs_)(late|parked|unmeasured).*/gm) ?? [])].sort()
  }

  async backUp(t: Test) {
    const [directory, options] = [backupDirectory(t), { ...backupDefaults, ...pace, withUsers: false }]
    const cut = await new BackupRun(this.cutRequests(this.host), directory, this.clock, options, () => {}).run(signal)
    return { directory, cut }
  }

  restorer({ directory }: Backup, options: Partial<RestoreOptions> = {}, requests = this.cutRequests(this.host)): RestoreRun {
    const all = { ...pace, isDry: false, asNew: false, staysOpen: false, ...options }
    return new RestoreRun(requests, directory, this.clock, all, () => {})
  }

  async restore(backup: Backup, options: Partial<RestoreOptions> = {}) {
    const restore = this.restorer(backup, options)
    await restore.run(backup.cut, signal)
    return restore.figures
  }

  async #admin(): Promise<Admin> {
    this.#core.setView((await this.describe(this.host)).view)
    return new Admin({ core: this.#core, host: this.host })
  }
}
