import { get } from 'node:http'
import { setTimeout as wait } from 'node:timers/promises'
import type { CallerKind, Door, Site } from '../scale/callers.ts'
import { ForkedCallers } from '../scale/forked-callers.ts'
import { type MixedFigures, warmUp } from '../scale/mixed-load.ts'
import { type Shape, type ShapedCluster, type ShapedHost, startShape } from '../scale/shaped-cluster.ts'
import type { TargetSetting } from '../targets/setting.ts'
import type { CallerOrder } from './caller-process.ts'
import { CpuLimits } from './cpu-limits.ts'
import { medianMsOf, type Tally, totalOf } from './offered-load.ts'

export const interfaces: readonly CallerKind[] = ['nats', 'client', 'http']
const quietPerSecond = 20
/** The hosts also have to compile the code that only the quiet callers use. */
const quietWarmUpPerSecond = 300
/** The timeout of the readiness probe in the files for Kubernetes. */
const healthCheckMsMax = 3_000
const recoveredShare = 0.95
const recoverySecondsMax = 60
const takeIntervalMs = 250

export interface TrialTerms {
  /** The kind of caller that makes the load. */
  readonly callers: CallerKind
  /** Cores for each host; undefined for no limit. */
  readonly share: number | undefined
  /** Undefined for the number that fits the cluster. */
  readonly keys: number | undefined
  readonly warmUpSeconds: number
  readonly capacitySeconds: number
  /** A cluster has recovered once it has served its load for this number of consecutive seconds. */
  readonly recoveredSeconds: number
}

/** What was measured in one phase of an event. */
export interface Outcome {
  /** By column. Infinity is a time that exceeded its limit. */
  readonly figures: Readonly<Record<string, number>>
  readonly tallies: readonly Tally[]
}

interface Offer {
  /** Default: the hosts that the cluster started with. */
  readonly doors?: readonly Door[]
  /** Ends the offer early. */
  isOver?(tallies: readonly Tally[]): boolean
}

/** A new cluster with limited CPU, one application that makes the load, and a quiet one for each interface. */
export class Trial {
  readonly cluster: ShapedCluster
  /** Requests a second that the cluster serves at full speed. */
  capacity = 0
  readonly #terms: TrialTerms
  readonly #site: Site
  readonly #limits: CpuLimits | undefined
  readonly #busy: ForkedCallers<CallerOrder>
  readonly #quiet: readonly { readonly kind: CallerKind; readonly process: ForkedCallers<CallerOrder> }[]

  private constructor(cluster: ShapedCluster, terms: TrialTerms) {
    const fork = () => new ForkedCallers<CallerOrder>(new URL('./caller-process.js', import.meta.url), cluster.name)
    this.cluster = cluster
    this.#terms = terms
    this.#site = { ...cluster.site, keys: terms.keys ?? cluster.site.keys }
    this.#limits = terms.share === undefined ? undefined : new CpuLimits(terms.share)
    this.#busy = fork()
    this.#quiet = interfaces
      .filter(kind => cluster.system === 'Carillon' || kind === 'nats')
      .map(kind => ({ kind, process: fork() }))
  }

  /** Starts the cluster, warms it up, limits its CPU and measures its capacity. */
  static async start(shape: Shape, setting: TargetSetting, terms: TrialTerms): Promise<Trial> {
    const trial = new Trial(await startShape(shape, setting), terms)
    setting.atEnd(() => trial.stop())
    await trial.#prepare()
    return trial
  }

  /** Applies the limit to a host that has just been started. @param index its place among the hosts */
  limit(host: ShapedHost, index: number): void {
    this.#limits?.limit(index, host.pids())
  }

  /** Offers a multiple of the capacity, which continues until the next offer. */
  async offer(multiple: number, secondsMax: number, { doors = this.#site.doors, isOver }: Offer = {}): Promise<Outcome> {
    const site = { ...this.#site, doors }
    // The quiet callers start first, so that their tallies are complete when those of the load are.
    await this.#offerQuietly(site, quietPerSecond)
    await this.#busy.order({ kind: 'offer', site, callers: this.#terms.callers, perSecond: multiple * this.capacity })
    const tallies: Tally[] = []
    const isComplete = (): boolean => tallies.length >= secondsMax || isOver?.(tallies) === true
    const checks: Promise<boolean>[] = []
    const checking = setInterval(
      () => checks.push(...doors.flatMap(({ ops }) => (ops === undefined ? [] : [isHealthy(ops)]))),
      1_000
    )
    try {
      do {
        await wait(takeIntervalMs)
        tallies.push(...(await this.#busy.order<Tally[]>({ kind: 'take' })))
      } while (!isComplete())
    } finally {
      clearInterval(checking)
    }
    tallies.splice(secondsMax)
    const capacity = this.capacity * tallies.length
    const figures: Record<string, number> = {
      served_percent: (100 * totalOf(tallies, 'completed')) / Math.min(capacity, totalOf(tallies, 'due')),
      p50_ms: medianMsOf(tallies),
      offered: totalOf(tallies, 'sent') / capacity
    }
    for (const { kind, process } of this.#quiet) {
      const quiet = (await process.order<Tally[]>({ kind: 'take' })).slice(0, tallies.length)
      figures[`quiet_${kind}_percent`] = (100 * totalOf(quiet, 'served')) / totalOf(quiet, 'due')
    }
    if (checks.length > 0) figures['health_percent'] = (100 * (await Promise.all(checks)).filter(Boolean).length) / checks.length
    return { figures, tallies }
  }

  /** Offers a multiple of the capacity until nearly all of it is served. @returns the seconds before that; Infinity if it never is */
  async recover(multiple: number): Promise<number> {
    const { recoveredSeconds } = this.#terms
    const isOver = (tallies: readonly Tally[]): boolean =>
      tallies.length >= recoveredSeconds &&
      tallies.slice(-recoveredSeconds).every(({ served, due }) => served >= recoveredShare * due)
    const { tallies } = await this.offer(multiple, recoverySecondsMax + recoveredSeconds, { isOver })
    return isOver(tallies) ? tallies.length - recoveredSeconds : Infinity
  }

  async stop(): Promise<void> {
    this.#busy.stop()
    for (const { process } of this.#quiet) process.stop()
    await this.cluster.stop()
    await this.#limits?.remove()
  }

  async #prepare(): Promise<void> {
    const { callers, warmUpSeconds, capacitySeconds } = this.#terms
    const saturate = (seconds: number) => this.#busy.order<MixedFigures>({ kind: 'saturate', site: this.#site, callers, seconds })
    await Promise.all([this.#busy.ready, ...this.#quiet.map(({ process }) => process.ready)])
    // With the limit, Node would need several times as long to compile the code.
    await this.#offerQuietly(this.#site, quietWarmUpPerSecond)
    await warmUp(this.cluster.name, warmUpSeconds, saturate)
    await this.#offerQuietly(this.#site, quietPerSecond)
    for (const [index, host] of this.cluster.members.entries()) this.limit(host, index)
    this.capacity = (await saturate(capacitySeconds)).servedPerSecond
    if (this.capacity === 0) throw new Error(`${this.cluster.name}: no request was served, even without overload`)
  }

  async #offerQuietly(site: Site, perSecond: number): Promise<void> {
    await Promise.all(this.#quiet.map(({ kind, process }) => process.order({ kind: 'offer', site, callers: kind, perSecond })))
  }
}

/** Asks on a new connection, as Kubernetes does. */
function isHealthy(url: string): Promise<boolean> {
  return new Promise(resolve => {
    const options = { agent: false, signal: AbortSignal.timeout(healthCheckMsMax) }
    get(`${url}/healthz?ready`, options, reply => resolve(reply.resume().statusCode === 200)).on('error', () => resolve(false))
  })
}
