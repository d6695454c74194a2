import type { Store } from '../api/client/store.ts'
import { wait } from '../bus/real-time.ts'
import type { User } from '../model/access/user-table.ts'
import type { AuditNote } from '../model/audit/audit-note.ts'
import type { NodeLaunch } from '../model/node-launch.ts'
import { type Bus, threadAddressOf } from '../bus/bus.ts'
import type { NatsServer } from '../bus/server/nats-server.ts'
import { hostPort } from '../bus/nats/nats-tls.ts'
import { ActorSystem } from '../runtime/actor-system.ts'
import type { ActorDescription } from '../runtime/actor.ts'
import { MetricRegistry } from '../runtime/metrics/metrics.ts'
import { systemRandom } from '../runtime/random.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import { incarnationsFrom } from '../runtime/threads/thread-group.ts'
import type { DirectoryLock } from '../storage/directory/directory-lock.ts'
import type { HostIdentity } from '../storage/directory/host-identity.ts'
import { busCredentialsOf } from './nats/bus-servers.ts'
import { HostAudit } from '../ops/audit/host-audit.ts'
import type { HostSettings } from './configuration/configuration-schema.ts'
import { addressOfHost } from './configuration/configuration-security.ts'
import type { FaultMessage } from './threads/fault-injection.ts'
import type { BusiestWatchOptions } from '../ops/busiest/busiest-watch.ts'
import { type DiskWatch, watchDisk } from './disk/disk-watch.ts'
import { HostEncryption } from './disk/host-encryption.ts'
import { HostCertificate } from './security/host-certificate.ts'
import { gatewayOf } from './nats/host-gateway.ts'
import { type HostInspection, mainTree } from './inspection/host-inspector.ts'
import { HostReports } from './inspection/host-reports.ts'
import { dataThreadsOf } from './disk/host-room.ts'
import { ServerLives, startHostNats } from './nats/host-nats.ts'
import { HostRoutes } from './nats/host-routes.ts'
import { HostStartError, under } from './host-start-error.ts'
import { withCertificates } from './security/host-secrets.ts'
import { HostStore } from './host-store.ts'
import { HostFiles } from './disk/host-files.ts'
import { LostParts } from './disk/lost-parts.ts'
import { LostRecords } from './disk/lost-records.ts'
import { LogDamage } from './disk/log-damage.ts'
import { HostTable } from './disk/host-table.ts'
import { type HostThreadEvents, HostThreads } from './host-threads.ts'
import { HostUsers } from './security/host-users.ts'
import type { HostLog } from '../ops/log/host-log.ts'
import { logOf } from '../ops/log/log-parts.ts'
import { actuatorOf } from './scale/actuators.ts'
import type { HostTls } from './security/host-tls.ts'
import { MonitorDoor } from './inspection/monitor-door.ts'
import { threadBus } from './threads/thread-bus.ts'
import { ProcessFigures } from './machine/process-figures.ts'
import { mayResumeEpochs, restateVersion } from './disk/cluster-file.ts'
import type { CommonSettings, Embedding } from './threads/thread-settings.ts'
import { logStartProgress } from './start-progress.ts'
import { version } from './version.ts'

export interface Host extends AsyncDisposable {
  readonly name: string
  /** URL of the HTTP door: `http://HOST:PORT`, or `https:` with TLS. */
  readonly http: string
  /** URL for NATS clients: `nats://HOST:PORT`, or `tls:` with TLS. */
  readonly nats: string
  /** Address for hosts that join: `HOST:PORT`. */
  readonly route: string
  /**
   * Resolves when the host has ended: with undefined after `stop` or after it left its cluster, otherwise with the error that
   * ended it.
   */
  readonly ended: Promise<Error | undefined>
  /**
   * The cluster's data, for the embedding program. The client connects to this host's own nats-server with the host's
   * credentials, and asks this host first for the keys that it owns. Each call returns the same store until it is closed; `stop`
   * closes it. So does a host that joins again after healing took it out: call this again then.
   * @throws {Unavailable} the host has ended
   */
  store(): Promise<Store>
  /**
   * Reloads the TLS files and the encryption keys for records now. The host also rereads files every few seconds. Unusable files
   * change nothing, and the log gives the reason.
   */
  renewCertificate(): Promise<void>
  /** Fails the readiness probes for `httpDrainMs`, completes requests in flight, flushes everything and closes. Idempotent. */
  stop(): Promise<void>
}

/**
 * Time between the announcement of the stop and the stop itself. Clients and coordinators move to other hosts while this one
 * still serves them.
 */
const stopNoticeMs = 1_000
const testHaste = 5

/** One host of the ring: a process with its threads and its nats-server. An embedded host has only threads. */
export class RunningHost implements Host {
  readonly #settings: HostSettings
  readonly #certificate: HostCertificate | undefined
  readonly #log: HostLog
  readonly #lock: DirectoryLock
  readonly #identity: HostIdentity
  /** How its threads start; undefined: with all flags of the process. */
  readonly #launch: NodeLaunch | undefined
  /** The bus of an embedded host, instead of NATS. */
  readonly #embedding: Embedding | undefined
  readonly #incarnations = incarnationsFrom(systemClock)
  readonly #metrics = new MetricRegistry()
  readonly #store: HostStore
  readonly #users: HostUsers
  readonly #audit: HostAudit
  readonly #logDamage: LogDamage
  readonly #lostRecords: LostRecords
  readonly #lostParts: LostParts
  readonly #natsLives = new ServerLives()
  #nats: NatsServer | undefined
  #monitor: MonitorDoor | undefined
  #routes: HostRoutes | undefined
  #table: HostTable | undefined
  #files: HostFiles | undefined
  #encryption: HostEncryption | undefined
  #threads: HostThreads | undefined
  #bus: Bus | undefined
  #process: ProcessFigures | undefined
  #disk: DiskWatch | undefined
  #system: ActorSystem<HostInspection> | undefined
  #reports: HostReports | undefined
  #hasStarted = false
  /** A failure of one part while others were still starting. The host ends when all have started, so that none is left open. */
  #earlyFailure: Error | undefined
  #stopping: Promise<void> | undefined
  #end: (error: Error | undefined) => void = () => {}
  readonly #clientsAt: BusiestWatchOptions['clientsAt'] = async inboxes => (await this.#routes?.clientsAt(inboxes)) ?? new Map()
  readonly ended: Promise<Error | undefined>

  constructor(
    settings: HostSettings,
    tls: HostTls | undefined,
    log: HostLog,
    lock: DirectoryLock,
    identity: HostIdentity,
    launch: NodeLaunch | undefined,
    embedding?: Embedding
  ) {
    this.#launch = launch
    this.#embedding = embedding
    this.#settings = settings
    this.#certificate = tls === undefined ? undefined : new HostCertificate(settings, tls, log, this.#metrics)
    this.#log = log
    this.#metrics.observe('log_lines_dropped_total', 'Lines that could not be written to standard error', () => log.lostLines)
    const conceal = (text: string): string => log.withoutSecrets(text)
    const common = { clock: systemClock, log, metrics: this.#metrics }
    this.#audit = new HostAudit({ ...common, data: settings.data, conceal, clientsAt: this.#clientsAt })
    const reload = (users: readonly User[]) => this.#nats?.reload({ users: withCertificates(settings, users) })
    const use = (users: readonly User[]) => Promise.all([this.#threads?.renewUsers(users), reload(users)])
    this.#users = new HostUsers({ ...common, settings, use, accepted: async table => this.#threads?.confirmUsers(table) })
    const renew = (): void => this.#threads!.renew('damaged-log')
    const losses = { data: settings.data, log: logOf(log, 'storage'), metrics: this.#metrics, renew }
    this.#logDamage = new LogDamage({ ...losses, warn: text => embedding?.warn('CARILLON_LOG_DAMAGED', text) })
    this.#lostParts = new LostParts({ ...losses, warn: text => embedding?.warn('CARILLON_PARTS_LOST', text) })
    this.#lostRecords = new LostRecords(settings.data, text => embedding?.warn('CARILLON_RECORDS_LOST', text))
    this.#lock = lock
    this.#identity = identity
    this.#store = new HostStore(settings, () => ({
      servers: this.#nats === undefined ? settings.busServers : [this.#nats.url],
      credentials: this.#nats === undefined ? busCredentialsOf(settings) : this.#nats.application,
      tls: this.#certificate?.material
    }))
    this.ended = new Promise(resolve => {
      this.#end = resolve
    })
  }

  get name(): string {
    return this.#settings.name
  }

  get http(): string {
    if (this.#embedding !== undefined) return ''
    const port = this.#threads?.httpPort ?? this.#settings.httpPort
    return `${this.#certificate === undefined ? 'http' : 'https'}://${hostPort(addressOfHost(this.#settings), port)}`
  }

  get nats(): string {
    return this.#nats?.publicUrl ?? this.#settings.busServers[0] ?? ''
  }

  get route(): string {
    return this.#embedding ? '' : hostPort(addressOfHost(this.#settings), this.#nats?.ports.route ?? 0)
  }

  async start(): Promise<void> {
    await this.#start()
    await this.#threads?.standAside(false)
    this.#hasStarted = true
    if (this.#earlyFailure !== undefined) this.#fail(this.#earlyFailure)
  }

  async #start(): Promise<void> {
    let waitsFor = (): string => 'nats-server'
    const progress = logStartProgress(systemClock, this.#log, () => waitsFor())
    try {
      this.#process = new ProcessFigures(this.#metrics)
      await under('data_refused', () => this.#users.load())
      const threads = (this.#threads = this.#newThreads())
      threads.prepare()
      if (this.#settings.busServers.length === 0 && this.#embedding === undefined)
        this.#nats = await under('nats_unusable', () => this.#startNats())
      waitsFor = () => 'a connection to nats-server'
      this.#monitor = await this.#openMonitor()
      if (this.#nats !== undefined)
        this.#routes = await HostRoutes.watch(this.#nats, this.#settings, this.#certificate?.material, logOf(this.#log, 'bus'))
      const { data } = this.#settings
      waitsFor = () => 'the storage keys'
      const encryption = await under('data_refused', () =>
        HostEncryption.open(this.#settings, systemClock, logOf(this.#log, 'storage'), this.#metrics)
      )
      this.#encryption = encryption
      waitsFor = () => 'the table and the recovery of its log'
      const table = await under('data_refused', () =>
        HostTable.open({
          settings: this.#settings,
          generation: this.#identity.generation,
          cipher: encryption?.cipher,
          log: this.#log,
          metrics: this.#metrics,
          onDamage: this.#logDamage,
          partLosses: this.#lostParts,
          restateVersion: () => threads.restateVersion()
        })
      )
      this.#table = table
      this.#files = this.#watchFiles(table)
      await under('data_refused', () => restateVersion(data))
      const common = this.#common()
      waitsFor = () => (threads.awaited === undefined ? 'the bus' : `the thread ${threads.awaited}`)
      await threads.start({ common, table, recordKeys: () => encryption?.keys ?? [], route: this.route, nats: this.nats })
      const busPort = this.#embedding?.exchange.attach(threadAddressOf(this.name, 'main'))
      const bus = await threadBus({ ...common, busPort }, 'main', 'a', this.#log)
      this.#bus = bus
      this.#system = new ActorSystem<HostInspection>({
        host: this.name,
        thread: 'main',
        clock: systemClock,
        random: systemRandom(),
        bus,
        resources: this.#openReports(threads),
        log: this.#log,
        metrics: this.#metrics,
        incarnationBase: this.#incarnations()
      })
      await bus.ready()
      this.#system.start(mainTree)
      this.#certificate?.follow(threads, this.#nats)
      this.#users.start()
      encryption?.follow(threads, table)
      table.beginUpkeep()
      this.#disk = await watchDisk(this.#settings, table, threads, this.#log, this.#metrics)
    } catch (error) {
      progress.cancel()
      await this.#closeParts().catch(() => {})
      throw error
    }
    progress.cancel()
    const { generation, wasClean } = this.#identity
    // Scripts wait for this line, so its text must not change.
    this.#log.info({ http: this.http, nats: this.nats, generation, wasClean }, 'the host runs')
  }

  #watchFiles(table: HostTable): HostFiles {
    return new HostFiles(this.#settings.data, this.#lock.held, {
      table,
      clock: systemClock,
      log: logOf(this.#log, 'storage'),
      metrics: this.#metrics,
      onStall: why => this.#threads?.tellStall(why),
      warn: (code, text) => this.#embedding?.warn(code, text)
    })
  }

  #startNats(): Promise<NatsServer> {
    return startHostNats({
      settings: this.#settings,
      certificate: this.#certificate,
      log: this.#log,
      metrics: this.#metrics,
      audit: this.#audit,
      users: this.#users.current,
      lives: this.#natsLives,
      fail: error => this.#fail(error)
    })
  }

  #newThreads(): HostThreads {
    const events: HostThreadEvents = {
      fail: error => this.#fail(error),
      noted: note => this.note(note),
      lost: key => this.#lostRecords.add(key),
      usersChanged: table => this.#users.take(table)
    }
    const settings = this.#settings
    return new HostThreads(
      settings,
      dataThreadsOf(settings),
      this.#identity,
      this.#log,
      this.#incarnations,
      events,
      this.#launch,
      this.#embedding
    )
  }

  /** See `StoreSettings.opening`. */
  get opening(): string | undefined {
    return this.#threads?.opening
  }

  /** Makes an embedded host serve the stores of other processes. @throws {HostStartError} */
  async share(): Promise<void> {
    await this.#threads?.takeGuests(true).catch((cause: Error) => {
      throw new HostStartError('data_unusable', `a socket cannot be created in ${this.#settings.data}: ${cause.message}`, {
        cause
      })
    })
  }

  /** Adds an entry to the audit. */
  note(note: AuditNote): void {
    this.#audit.note(note)
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop().finally(() => this.#end(undefined))
    return this.#stopping
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  store(): Promise<Store> {
    return this.#store.open()
  }

  async renewCertificate(): Promise<void> {
    await Promise.all([this.#certificate?.readNow(), this.#encryption?.readNow()])
  }

  /** For tests. Refused unless the host was started to accept faults. */
  inject({ thread, fault }: FaultMessage): void {
    this.#threads?.inject(thread, fault)
  }

  async #stop(): Promise<void> {
    this.#log.info({}, 'the host is stopping')
    await Promise.all([this.#threads?.drainHttp(), this.#announceStop()])
    await this.#store.close()
    this.#reports?.close()
    await this.#certificate?.stop()
    await this.#encryption?.stop()
    await this.#system?.stop()
    const lasts = await this.#threads?.stop()
    await this.#closeParts()
    try {
      if (lasts !== undefined) this.#identity.close(mayResumeEpochs(this.#settings) ? lasts : new Map())
    } catch (error) {
      // All acknowledged writes are in the log, so a full disk or a lack of descriptors loses nothing here.
      this.#log.warn({ error: String(error) }, 'the clean shutdown could not be recorded: the next start will run crash recovery')
    }
    this.#lock.release()
    this.#log.info({}, 'the host has stopped')
  }

  async #announceStop(): Promise<void> {
    await this.#threads?.takeGuests(false).catch(() => {})
    if (this.#nats === undefined) return
    // After the announcement, nats-server accepts no clients, although a load balancer may still send some during the drain.
    await wait(Math.max(0, this.#settings.httpDrainMs - stopNoticeMs))
    await this.#threads?.standAside(true)
    this.#nats.announceEnd()
    await wait(stopNoticeMs)
  }

  /** Ends the host after an error that it cannot recover from. Its supervisor restarts it, with its data from disk. */
  #fail(error: Error): void {
    if (!this.#hasStarted) this.#earlyFailure ??= error
    if (!this.#hasStarted || this.#stopping !== undefined) return
    this.#log.error({ error: error.message }, 'the host cannot continue')
    this.#stopping = this.#closeParts()
      .catch(() => {})
      .then(() => {
        this.#lock.release()
        this.#end(error)
      })
  }

  async #closeParts(): Promise<void> {
    await this.#store.close()
    this.#reports?.close()
    this.#disk?.close()
    this.#process?.close()
    await this.#certificate?.stop()
    await this.#users.close()
    await this.#encryption?.stop()
    await this.#threads?.abandon()
    this.#files?.close()
    await this.#table?.close()
    await this.#bus?.close()
    await this.#monitor?.close()
    await this.#routes?.close()
    await this.#nats?.stop()
    await this.#certificate?.removeCopies()
    await this.#audit.close()
    this.#log.close()
  }

  /** nats-server's own monitor requires no credentials. If there is a token, this monitor replaces it. */
  async #openMonitor(): Promise<MonitorDoor | undefined> {
    const { token, monitorPort } = this.#settings
    if (this.#nats === undefined || token === '') return undefined
    const { url, system } = this.#nats
    return await MonitorDoor.open({
      port: monitorPort,
      gate: this.#users.gate,
      server: url,
      credentials: system,
      tls: this.#certificate?.material,
      audit: this.#audit.trail
    })
  }

  #common(): CommonSettings {
    const { busServers } = this.#settings
    return {
      host: this.#settings,
      natsServers: this.#nats === undefined ? busServers : [this.#nats.url],
      internal: this.#nats?.internal ?? busCredentialsOf(this.#settings),
      door: this.#nats?.door ?? busCredentialsOf(this.#settings),
      users: this.#users.current,
      // Servers in other datacenters do not report their subscriptions.
      leaf: gatewayOf(this.#settings) === undefined ? this.#nats?.leaf : undefined,
      tls: this.#certificate?.material,
      asksClients: this.#certificate?.asksClients === true,
      version,
      takesFaults: process.env['CARILLON_FAULTS'] === 'on',
      haste: process.env['CARILLON_TEST_HASTE'] === 'on' ? testHaste : 1,
      pid: process.pid,
      threads: dataThreadsOf(this.#settings)
    }
  }

  #openReports(threads: HostThreads): HostInspection {
    this.#reports = new HostReports({
      settings: this.#settings,
      threads,
      space: this.#table!.space,
      actuator: actuatorOf(this.#common(), this.#log),
      audit: this.#audit,
      log: this.#log,
      metrics: this.#metrics,
      mainSystem: () => this.#system!,
      describeMain: () => this.#mainTree(),
      clientsAt: this.#clientsAt,
      routes: () => this.#routes,
      disk: () => this.#disk,
      certificateExpiresMs: () => this.#certificate?.expiresMs ?? null,
      storageFacts: () => ({
        log_damage: this.#logDamage.facts(),
        table_stall: this.#files?.stall,
        has_lost_records: this.#lostRecords.hasAny,
        damaged_parts: this.#lostParts.kept || undefined,
        undivided: this.#table?.undivided
      }),
      natsServerVersion: this.#nats?.version,
      leave: () => void this.stop()
    })
    return this.#reports.inspection
  }

  #mainTree(): ActorDescription[] {
    const nats = this.#nats && this.#natsLives.describe(this.name, this.#nats.pid)
    return [nats, this.#system?.describe()].filter(each => each !== undefined)
  }
}
