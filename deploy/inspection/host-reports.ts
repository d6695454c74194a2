import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import type { MetricRegistry, MetricSnapshot } from '../../runtime/metrics.ts'
import { prometheusText } from '../../runtime/prometheus.ts'
import { systemClock } from '../../runtime/system-clock.ts'
import type { HostAudit } from '../../ops/audit/host-audit.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import type { DiskWatch } from '../disk/disk-watch.ts'
import { BusiestWatch, type BusiestWatchOptions } from '../../ops/busiest/busiest-watch.ts'
import { HostHistory } from '../../ops/history/host-history.ts'
import { totalsOf } from '../../ops/history/total-metrics.ts'
import { connectionsOf } from '../nats/host-connections.ts'
import type { HostInspection } from './host-inspector.ts'
import { HostOperations } from './host-operations.ts'
import { HostProfiler } from '../../ops/profile/host-profiler.ts'
import type { HostRoutes } from '../nats/host-routes.ts'
import type { HostThreads } from '../host-threads.ts'
import type { HostLog } from '../../ops/log/host-log.ts'
import { machineFacts } from '../machine/machine-facts.ts'
import { summaryOf } from '../../ops/profile/profile-summary.ts'
import { type Actuator, scaled } from '../scale/actuator.ts'
import { loadSampleOf } from '../scale/load-sample.ts'
import { profileThread } from '../../ops/profile/thread-profile.ts'

export interface ReportedParts {
  readonly settings: HostSettings
  readonly threads: HostThreads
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
    const { settings, threads, actuator, audit, log, describeMain, routes, disk, certificateExpiresMs, leave } = this.#parts
    const { data } = settings
    const history = this.#history
    return {
      profiles: this.#profiles,
      audit,
      log: query => log.find(query),
      logLevels: ({ levels, forMs }) => log.changeLevels({ levels, forMs }),
      actors: this.#operations.actors,
      recorder: this.#operations.recorder,
      describe: reply => void threads.describe(describeMain()).then(reply),
      metrics: reply => void this.#metrics().then(prometheusText).then(reply),
      history: (samplesMax, isLive, reply) => void history.read(samplesMax, isLive, disk()?.isOver).then(reply),
      busiest: () => this.#busiest.shown(),
      connections: (includesAll, reply) => void connectionsOf(threads, routes(), includesAll).then(reply),
      readiness: reply => void threads.readiness().then(reply),
      machine: () => machineFacts(data, history.diskFullSeconds, certificateExpiresMs(), disk()?.isOver),
      load: reply => void threads.metrics().then(snapshots => reply(loadSampleOf(snapshots, data, systemClock.now()))),
      scale: (order, reply) => void scaled(actuator, order).then(reply),
      left: leave
    }
  }
}
