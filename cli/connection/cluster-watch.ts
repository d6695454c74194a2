import type { HistoryFigure } from '../../model/history/host-totals.ts'
import type { BusiestOfHosts } from '../../ops/busiest/busiest.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import type { Finding } from '../../ops/findings/finding.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import type { Cluster } from './cluster.ts'
import { describeCluster, askAdmin } from './cluster-shapes.ts'

/** If a host has not answered for this long, it counts as silent and its figures as outdated. */
const silentMs = 5_000
/** A refresh waits this long for slow hosts; then the last figures are shown. */
const refreshMsMax = 1_000
/** Hosts count clients in intervals of 10 seconds. */
const busiestEveryMs = 5_000
/** Findings change slowly. This is also their timeout, since they include a count of jobs. */
const findingsEveryMs = 10_000

export type HostFigures = Readonly<Record<HistoryFigure, number | null>> & { readonly disk_full_seconds: number | null }

export interface HostNow {
  readonly about: HostShown
  /** Undefined if the host is down, silent, or runs a release that keeps no history. */
  readonly figures: HostFigures | undefined
  /** Whether the host is considered up, but does not answer. */
  readonly isSilent: boolean
}

export interface ClusterNow {
  readonly about: ClusterShown
  readonly hosts: readonly HostNow[]
  /** What the doctor finds in a healthy cluster; undefined if it is not healthy, or they are not known. */
  readonly findings: readonly Finding[] | undefined
  /** What causes most of the load; undefined unless requested. */
  readonly busiest: BusiestOfHosts | undefined
}

/** The latest answer to a repeated query. */
class Polled<T> {
  value: T | undefined
  /** Time of the last answer. */
  heardMs: number | undefined
  /** Resolves when the query in flight has succeeded or failed. */
  ended: Promise<void> | undefined
  hasFailed = false
  error: unknown

  /** Asks again, unless the previous query is still in flight. */
  ask(clock: Clock, query: () => Promise<T>): void {
    this.ended ??= query()
      .then(
        value => {
          this.value = value
          this.heardMs = clock.now()
          this.hasFailed = false
        },
        (error: unknown) => {
          this.hasFailed = true
          this.error = error
        }
      )
      .finally(() => {
        this.ended = undefined
      })
  }
}

/** Polls all hosts for their figures. A host that hangs never delays the others. */
export class ClusterWatch {
  readonly #cluster: Cluster
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #about = new Polled<ClusterShown>()
  readonly #busiest = new Polled<BusiestOfHosts>()
  readonly #findings = new Polled<{ readonly findings: readonly Finding[] }>()
  #findingsDueMs = 0
  readonly #hosts = new Map<string, Polled<HostFigures>>()

  constructor(cluster: Cluster, clock: Clock, timeoutMs: number) {
    this.#cluster = cluster
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  /**
   * Fetches the current figures.
   * @param isPatient waits for every host until its timeout
   * @param wantsBusiest also asks what causes most of the load
   * @throws {StoreError} no host describes the cluster any more
   */
  async refresh(isPatient: boolean, wantsBusiest = false): Promise<ClusterNow> {
    this.#about.ask(this.#clock, () => describeCluster(this.#cluster, this.#timeoutMs))
    // The cluster description rarely changes, and takes longer to fetch if a host hangs.
    if (this.#about.value === undefined || isPatient) await this.#about.ended
    const about = this.#about.value
    if (about === undefined || (this.#about.hasFailed && this.#isStale(this.#about))) throw this.#about.error
    const asked = about.hosts.filter(({ state }) => state !== 'down' && state !== 'removed' && state !== 'left')
    const answers = asked.map(({ name }) => this.#ask(name, isPatient))
    // In an unhealthy cluster the reasons come first, and the checks might wait for a host that hangs.
    if (about.health.healthy) answers.push(this.#askFindings())
    await (isPatient ? Promise.all(answers) : this.#waitAtMost(refreshMsMax, Promise.all(answers)))
    const busiest = wantsBusiest ? await this.#askBusiest() : undefined
    const findings = about.health.healthy && !this.#findings.hasFailed ? this.#findings.value?.findings : undefined
    return { about, findings, hosts: about.hosts.map(host => this.#currentState(host, asked.includes(host))), busiest }
  }

  async #askFindings(): Promise<void> {
    if (this.#clock.now() < this.#findingsDueMs) return
    this.#findingsDueMs = this.#clock.now() + findingsEveryMs
    this.#findings.ask(this.#clock, () => askAdmin(this.#cluster, 'findings', {}, findingsEveryMs, 'findings'))
    await this.#findings.ended
  }

  /** @throws {StoreError} the first query failed, for example because the hosts run an earlier release */
  async #askBusiest(): Promise<BusiestOfHosts> {
    const polled = this.#busiest
    if (polled.heardMs === undefined || this.#clock.now() - polled.heardMs >= busiestEveryMs)
      polled.ask(this.#clock, () => askAdmin(this.#cluster, 'busiest', {}, this.#timeoutMs, 'clients'))
    if (polled.value === undefined) await polled.ended
    if (polled.value === undefined) throw polled.error
    return polled.value
  }

  /** Resolves immediately if the host did not answer the previous query, unless `isPatient` is set. */
  async #ask(host: string, isPatient: boolean): Promise<void> {
    let polled = this.#hosts.get(host)
    if (polled === undefined) this.#hosts.set(host, (polled = new Polled()))
    const isWaitedFor = isPatient || (polled.ended === undefined && !polled.hasFailed)
    polled.ask(this.#clock, async () => {
      return latestOf(await askAdmin(this.#cluster, 'history', { host, live: true }, this.#timeoutMs, 'figures'))
    })
    if (isWaitedFor) await polled.ended
  }

  #currentState(about: HostShown, isAsked: boolean): HostNow {
    const polled = this.#hosts.get(about.name)
    if (!isAsked || polled === undefined) return { about, figures: undefined, isSilent: false }
    const isStale = this.#isStale(polled)
    // Hosts on an earlier release have no history, but report that they are ready. At the first refresh, a slow host may still
    // answer.
    const isSilent = isStale && about.ready !== true && (polled.heardMs !== undefined || polled.hasFailed)
    return { about, figures: isStale ? undefined : polled.value, isSilent }
  }

  #isStale({ heardMs }: Polled<unknown>): boolean {
    return heardMs === undefined || this.#clock.now() - heardMs > silentMs
  }

  async #waitAtMost(ms: number, work: Promise<unknown>): Promise<void> {
    let timer: Cancellable | undefined
    const pause = new Promise<void>(resolve => {
      timer = this.#clock.after(ms, resolve)
    })
    await Promise.race([work, pause])
    timer?.cancel()
  }
}

function latestOf({ figures, disk_full_seconds }: HostHistoryShown): HostFigures {
  const latest = Object.entries(figures).map(([name, values]) => [name, values.at(-1) ?? null])
  return { ...(Object.fromEntries(latest) as Record<HistoryFigure, number | null>), disk_full_seconds }
}
