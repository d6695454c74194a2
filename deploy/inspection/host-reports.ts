import type { HostConnections } from '../../actors/membership/host-protocol.ts'
import { type PeerConnection, worstOfPeers } from '../../model/membership/peer-connection.ts'
import type { HostAudit } from '../../ops/audit/host-audit.ts'
import { LastBackup } from '../../ops/backup/last-backup.ts'
import { BusiestWatch, type BusiestWatchOptions } from '../../ops/busiest/busiest-watch.ts'
import { HostHistory } from '../../ops/history/host-history.ts'
import { totalsOf } from '../../ops/history/total-metrics.ts'
import type { HostLog } from '../../ops/log/host-log.ts'
import { HostProfiler } from '../../ops/profile/host-profiler.ts'
import { summaryOf } from '../../ops/profile/profile-summary.ts'
import { profileThread } from '../../ops/profile/thread-profile.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { lacksRoom } from '../../model/machine-facts.ts'
import { ActorControl } from '../../runtime/inspection/actor-control.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { Log } from '../../runtime/log.ts'
import type { MetricRegistry, MetricSnapshot, Metrics } from '../../runtime/metrics/metrics.ts'
import { prometheusText } from '../../runtime/metrics/prometheus.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { chosenKeptSettings, type HostSettings } from '../configuration/configuration-schema.ts'
import type { DiskWatch } from '../disk/disk-watch.ts'
import { setAsideFacts } from '../disk/set-aside.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import type { TableSpace } from '../disk/table-space.ts'
import type { HostThreads } from '../host-threads.ts'
import { machineFacts } from '../machine/machine-facts.ts'
import type { HostRoutes } from '../nats/host-routes.ts'
import { type Actuator, scaled } from '../scale/actuator.ts'
import { diskUseAt } from '../../storage/directory/disk-space.ts'
import { loadSampleOf } from '../scale/load-sample.ts'
import { version } from '../version.ts'
import { HostActors } from './host-actors.ts'
import type { HostInspection } from './host-inspector.ts'
import { HostRecorder } from './host-recorder.ts'

export interface HostOperationsOptions {
  readonly host: string
  readonly threads: HostThreads
  /** Returns the main thread's actor system. Called when the first order arrives. */
  mainSystem(): ActorSystem
  /** The main thread's part of the supervision tree. */
  describeMain(): readonly ActorDescription[]
  readonly log: Log
  readonly metrics: Metrics
}

/** What an operator can do with the actors of a host. */
export class HostOperations {
  readonly actors: HostActors
  readonly recorder: HostRecorder
  #control: ActorControl | undefined

  constructor({ host, threads, mainSystem, describeMain, log, metrics }: HostOperationsOptions) {
    this.actors = new HostActors({
      host,
      describe: () => threads.describe(describeMain()),
      order: async (thread, order) =>
        thread === 'main' ? (this.#control ??= new ActorControl(mainSystem())).obey(order) : threads.orderActor(thread, order)
    })
    this.recorder = new HostRecorder({
      host,
      release: version,
      threads: () => threads.names.filter(name => name !== 'api'),
      order: (thread, order) => threads.record(thread, order),
      clock: systemClock,
      log,
      metrics
    })
  }

  close(): void {
    this.#control?.close()
    this.recorder.close()
  }
}

export interface ReportedParts {
  readonly settings: HostSettings
  readonly threads: HostThreads
  readonly space: TableSpace
  storageFacts(): Pick<MachineFacts, 'log_damage' | 'table_stall' | 'has_lost_records' | 'damaged_parts' | 'undivided'>
  readonly actuator: Actuator
  readonly audit: HostAudit
  readonly log: HostLog
  readonly metrics: MetricRegistry
  mainSystem(): ActorSystem<HostInspection>
  describeMain(): ActorDescription[]
  readonly clientsAt: BusiestWatchOptions['clientsAt']
  routes(): HostRoutes | undefined
  disk(): DiskWatch | undefined
  certificateExpiresMs(): number | null
  /** Undefined if the host runs no nats-server. */
  readonly natsServerVersion: string | undefined
  /** Called when the host has left its cluster. */
  leave(): void
}

/** What a host measures about itself and offers to the actors of its main thread: load, history, profiles, connections. */
export class HostReports {
  readonly inspection: HostInspection
  readonly #parts: ReportedParts
  readonly #profiles: HostProfiler
  readonly #operations: HostOperations
  readonly #history: HostHistory
  readonly #busiest: BusiestWatch

  constructor(parts: ReportedParts) {
    this.#parts = parts
    const { settings, threads, log, metrics, clientsAt, mainSystem, describeMain } = parts
    const [host, clock] = [settings.name, systemClock]
    this.#profiles = new HostProfiler({
      host,
      threads: () => ['main', ...threads.names],
      profile: async (thread, order) =>
        summaryOf(await (thread === 'main' ? profileThread(order) : threads.profile(thread, order))),
      clock,
      log,
      metrics
    })
    this.#history = new HostHistory(clock, async () => totalsOf(await this.#metrics(), clock.now()), metrics)
    this.#busiest = new BusiestWatch({ clock, collect: () => threads.answers('load'), clientsAt, metrics })
    this.#operations = new HostOperations({ host, threads, mainSystem, describeMain, log, metrics })
    this.inspection = this.#inspection()
  }

  /** Idempotent. */
  close(): void {
    for (const part of [this.#profiles, this.#operations, this.#history, this.#busiest]) part.close()
  }

  async #metrics(): Promise<readonly (readonly MetricSnapshot[])[]> {
    const { threads, metrics } = this.#parts
    return [...(await threads.metrics()), metrics.snapshot()]
  }

  #inspection(): HostInspection {
    const { settings, threads, space, actuator, audit, log, describeMain, routes, disk, certificateExpiresMs, leave } =
      this.#parts
    const { data } = settings
    const history = this.#history
    const startedMs = systemClock.now()
    const lastBackup = new LastBackup(data, systemClock, log, this.#parts.metrics)
    return {
      profiles: this.#profiles,
      space,
      audit,
      log: query => log.find(query),
      logLevels: ({ levels, forMs }) => log.changeLevels({ levels, forMs }),
      actors: this.#operations.actors,
      recorder: this.#operations.recorder,
      describe: reply => void threads.describe(describeMain()).then(reply),
      metrics: () => this.#metrics().then(prometheusText),
      history: (samplesMax, isLive, reply) => void history.read(samplesMax, isLive, disk()?.isOver).then(reply),
      busiest: () => this.#busiest.shown(),
      connections: (includesAll, reply) => void connectionsOf(threads, routes(), includesAll).then(reply),
      readiness: reply => void threads.readiness().then(reply),
      crashLoops: () => threads.crashLoops(),
      lacksRoom() {
        const { bytes, used } = diskUseAt(data)
        return disk()?.wasOverLately === true || lacksRoom({ bytes, used_bytes: used })
      },
      blocksPuts: () => disk()?.blocksPuts === true,
      uptimeSeconds: () => Math.floor((systemClock.now() - startedMs) / 1_000),
      machine: () => ({
        settings: chosenKeptSettings(settings),
        ...machineFacts(
          data,
          history.diskFullSeconds,
          certificateExpiresMs(),
          disk()?.isOver,
          {
            growth: history.diskGrowth,
            table_bytes: space.tableBytes,
            ...setAsideFacts(data),
            ...space.bytes()
          },
          space.reclaimableBytes
        ),
        ...this.#parts.storageFacts(),
        nats_server_version: this.#parts.natsServerVersion
      }),
      load: reply => void threads.metrics().then(snapshots => reply(loadSampleOf(snapshots, data, systemClock.now()))),
      scale: (order, reply) => void scaled(actuator, order).then(reply),
      noteBackup: beganMs => lastBackup.note(beganMs),
      left: leave
    }
  }
}

/**
 * How this host is connected to the others: by routes between the nats-servers, and by direct links between threads.
 * @param includesOpen if false, only missing connections are returned
 */
async function connectionsOf(
  threads: HostThreads,
  routes: HostRoutes | undefined,
  includesOpen: boolean
): Promise<HostConnections> {
  const shown = (connections: readonly PeerConnection[]) => connections.filter(({ isOpen }) => includesOpen || !isOpen)
  const [routed, links] = await Promise.all([routes?.connections().catch(() => undefined), threads.answers('links')])
  return { routes: routed === undefined ? null : shown(routed), links: shown(worstOfPeers(links.flat())) }
}
