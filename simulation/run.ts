import { periodDefaults, type Periods } from '../actors/ring/periods.ts'
import type { RingView } from '../actors/ring/ring-view.ts'
import type { WorkMessage } from '../actors/repair/work/work-protocol.ts'
import { addressOf, threadAddressOf } from '../bus/bus.ts'
import { BrokenInvariant } from '../model/assertion.ts'
import { type Key, keyText } from '../model/key.ts'
import { playCalmPhase } from './calm-phase.ts'
import { ClearCrew } from './clients/clear-crew.ts'
import { startCrew, treeOf } from './clients/client-crew.ts'
import { ConsistentCrew } from './clients/consistent-crew.ts'
import { checkElements } from './clients/elements.ts'
import { CountAmounts } from './clients/count-amounts.ts'
import { ExpiryCrew } from './clients/expiry-crew.ts'
import { FaultInjector, type Loss } from './faults/fault-injector.ts'
import { FeedCrew } from './clients/feed-crew.ts'
import { StrandedWrites } from './checks/stranded-writes.ts'
import { DeadlineWatch } from './checks/deadline-watch.ts'
import { finalReader } from './checks/final-reader.ts'
import { checkHints, hintsOnDisk } from './checks/hint-check.ts'
import { LockCrew } from './clients/lock-crew.ts'
import { OldCopies } from './checks/old-copies.ts'
import { playOperatorPhase } from './operator/operator-phase.ts'
import { checkOwed, owedOnDisk } from './checks/owed-check.ts'
import { ReadCheck } from './checks/read-check.ts'
import { type Disagreement, disagreements, resizingBuckets, straysAt, wrongSummaries } from './checks/replica-check.ts'
import { checkRings } from './checks/ring-check.ts'
import { ringObserver, type RingViews } from './cluster/ring-observer.ts'
import { RingWatch } from './checks/ring-watch.ts'
import { type CourseOutcome, ResizeOperator } from './faults/resize-course.ts'
import type { Scenario } from './scenario.ts'
import { SetCrew } from './clients/set-crew.ts'
import { SimulatedCluster, type SimulationOptions } from './cluster/simulated-cluster.ts'
import { fillerPairs, killExchanges, missingFiller, placeFiller } from './faults/slow-scans.ts'
import { NeverRests } from './simulation.ts'
import { SteadyTimes } from './checks/steady-times.ts'
import { StoreCheck } from './checks/store-check.ts'
import { TallyCrew } from './clients/tally-crew.ts'
import type { Violation } from './checks/violation.ts'
import type { SeenMessage } from './cluster/watched-system.ts'
import { checkWinners } from './checks/winner-check.ts'
import { workloads } from './clients/workload.ts'
import { WriteHistory } from './checks/write-history.ts'
import { WrongClocks } from './checks/wrong-clocks.ts'

/** Result of a run. */
export interface Outcome {
  readonly seed: number
  /** Messages handled and timers fired. */
  readonly events: number
  readonly traceHash: string
  /** Writes that clients started, plus the answered operations on the consistent bucket. */
  readonly operations: number
  readonly acknowledged: number
  readonly refused: number
  readonly indeterminate: number
  /** Time from healing until all replicas were equal and no hints remained; Infinity if that took too long. */
  readonly healedMs: number
  readonly violations: readonly Violation[]
  /** Number of keys of the consistent bucket whose histories allow too many orders to check them all. */
  readonly undecided: number
  /** Progress of the course, if there was one. */
  readonly course?: CourseOutcome & {
    /** Whether it completed while clients worked and faults occurred, not only after healing. */
    readonly wasUnderLoad: boolean
  }
}

/** Observes a run while it happens. */
export interface RunObserver {
  readonly onMessage?: (seen: SeenMessage) => void
  readonly onFault?: (atMs: number, text: string) => void
  readonly onCluster?: (cluster: SimulatedCluster) => void
}

/** Time between turns in a run with bursts. */
const hostTurnMs = 2
const clientTurnMs = 32
const settleMs = 5_000
const pollMs = 1_000
const silenceMs = 10_000
/** Usual time in which a host gives records that it no longer owns to all owners, and then deletes them. */
const straysMsMax = 60_000
/** In one of this many runs, each save of the members takes `slowSaveMs`. */
const slowSavingShare = 3
const slowSaveMs = 150
/** Once replicas are equal, a delayed exchange may still transfer records that have already arrived by another path. */
const lateMs = 25_000
const readersMsMax = 30_000
const crashesShown = 3
/** First key of a datacenter's own range, for clients that expect to read every write acknowledged there. */
const strictKeys = 100_000
/** How long clients work during an operator's act, and how much later their last request has ended. */
const loadMs = 1_500
const lastRequestMs = 2_500
const uidsPerCluster = 1_000

/** Runs a scenario, from founding the cluster to the final checks, without its acts. */
export function runScenario(scenario: Scenario, observer: RunObserver = {}): Outcome {
  return new Run(scenario, observer).run().outcome()
}

/** Runs a scenario with its acts. Their backups are real files, so this takes turns of the event loop. */
export async function runWithOperator(scenario: Scenario, observer: RunObserver = {}): Promise<Outcome> {
  const run = new Run(scenario, observer).run()
  await run.operate()
  return run.outcome()
}

const nobody = { address: addressOf(threadAddressOf('operator', 'main'), 'nobody'), correlation: 0, incarnation: 0 }

class Run {
  readonly #scenario: Scenario
  readonly #observer: RunObserver
  /** The hosts read these as they go, so a change applies at once. */
  readonly #periods: Periods
  #cluster: SimulatedCluster
  /** Number of events in each cluster that the operator has abandoned. */
  readonly #abandonedEvents: number[] = []
  #healedMs = Number.POSITIVE_INFINITY
  #loads = 0
  readonly #history = new WriteHistory(() => this.#cluster.clock.now())
  readonly #check: ReadCheck
  readonly #storeCheck: StoreCheck
  readonly #injector: FaultInjector
  readonly #course: ResizeOperator | undefined
  readonly #views: RingViews = new Map()
  readonly #steady: SteadyTimes
  readonly #oldCopies: OldCopies
  readonly #tallies: TallyCrew
  readonly #consistent: ConsistentCrew
  readonly #sets = new SetCrew()
  readonly #feeds = new FeedCrew()
  readonly #stranded = new StrandedWrites()
  readonly #expiry: ExpiryCrew
  readonly #locks: LockCrew
  readonly #clears: ClearCrew
  readonly #rings: RingWatch

  constructor(scenario: Scenario, observer: RunObserver) {
    this.#scenario = scenario
    this.#observer = observer
    this.#periods = { ...(scenario.periods ?? periodDefaults) }
    const { weather } = scenario
    this.#steady = new SteadyTimes(scenario.faults, weather.loss + (weather.rerouting ?? 0) > 0 ? scenario.untilMs : 0)
    this.#check = new ReadCheck(this.#history, () => this.#cluster.clock.now())
    this.#storeCheck = new StoreCheck(this.#check)
    this.#cluster = this.#clusterOf(scenario, {
      healAfterMs: scenario.faults.find(fault => fault.kind === 'outage')?.healAfterMs ?? 0
    })
    if (scenario.hasBursts === true) this.#cluster.clock.turnMsOf = name => (/^h\d/.test(name) ? hostTurnMs : clientTurnMs)
    this.#consistent = new ConsistentCrew(this.#cluster)
    this.#oldCopies = new OldCopies(this.#cluster)
    const { mayBeStale } = this.#oldCopies
    const clocks = new WrongClocks(scenario.faults)
    this.#tallies = new TallyCrew(mayBeStale)
    this.#expiry = new ExpiryCrew(this.#cluster, this.#check, mayBeStale, clocks)
    this.#locks = new LockCrew(this.#cluster)
    this.#clears = new ClearCrew(this.#cluster, this.#check, mayBeStale, clocks)
    const onFault = (text: string): void => observer.onFault?.(this.#cluster.clock.now(), text)
    this.#injector = new FaultInjector(this.#cluster, onFault, loss => this.#lose(loss))
    this.#course = this.#courseOf(scenario)
    observer.onCluster?.(this.#cluster)
    this.#rings = new RingWatch(this.#cluster, (invariant, text) => {
      if (!this.#oldCopies.hasServedOldRing) this.#check.report(invariant, undefined, text)
    })
    const deadlines = new DeadlineWatch(scenario.encodes, (key, text) => this.#check.report('I59', key, text))
    this.#cluster.simulation.watch(seen => {
      if (!this.#storeCheck.allowsRewrites) deadlines.see(seen)
      this.#oldCopies.see(seen)
      this.#rings.see(seen)
      observer.onMessage?.(seen)
    })
  }

  #lose({ machine, key, snapshot }: Loss): void {
    this.#stranded.lose(machine, key)
    if (snapshot === undefined) return
    this.#oldCopies.putBack(machine, snapshot)
    this.#rings.putBack(machine.name)
  }

  #clusterOf(scenario: Scenario, more: Partial<SimulationOptions> = {}): SimulatedCluster {
    const { seed, hosts, datacenters = 1, threads, partitions, weather, encodes, pairBytesMax, mixesForms = false } = scenario
    return new SimulatedCluster({
      seed,
      hosts,
      datacenters,
      threads,
      partitions,
      placement: scenario.placement ?? 'spread',
      periods: this.#periods,
      weather,
      encode: encodes,
      mixesForms,
      saveMs: seed % slowSavingShare === 0 ? slowSaveMs : 0,
      isCold: scenario.isCold === true,
      scanRecordMs: scenario.slowScans && scenario.slowScans.scanMs / fillerPairs,
      ...(pairBytesMax === undefined ? {} : { pairBytesMax }),
      onWrite: write => {
        this.#storeCheck.wrote(write)
        this.#expiry.wrote(write)
        this.#stranded.wrote(write)
        this.#oldCopies.wrote(write)
        this.#tallies.wrote(write)
      },
      ...more
    })
  }

  run(): this {
    try {
      this.#healedMs = this.#play()
    } catch (error) {
      this.#brokeOff(error)
    }
    return this
  }

  /** Plays the scenario's acts, unless the run has failed already. */
  async operate(): Promise<void> {
    const { acts = [] } = this.#scenario
    if (acts.length === 0 || this.#check.violations.length > 0) return
    this.#storeCheck.allowsRewrites = true
    // The operator loses majorities on purpose, and has a model of its own for what must remain.
    this.#rings.end()
    // Observers and consumers of feeds would poll for ever.
    const { simulation, machines } = this.#cluster
    for (const host of simulation.hosts.values()) if (machines.every(({ name }) => name !== host.name)) host.kill()
    await playOperatorPhase(this.#cluster, acts, this.#keys(), {
      check: this.#check,
      say: text => {
        this.#cluster.simulation.note(text)
        this.#observer.onFault?.(this.#cluster.clock.now(), text)
      },
      newCluster: hosts => this.#moveOn(hosts),
      startLoad: hosts => this.#startLoad(hosts)
    }).catch(error => this.#brokeOff(error))
    this.#checkCrashes()
  }

  #brokeOff(error: unknown): void {
    if (!(error instanceof NeverRests || error instanceof BrokenInvariant)) throw error
    this.#check.report(error instanceof NeverRests ? 'it comes to rest' : 'assertions hold', undefined, error.message)
  }

  /** Abandons the cluster for an empty one, which continues its time and its history. */
  #moveOn(hosts: number): SimulatedCluster {
    this.#checkCrashes()
    const { random, clock, simulation, traceHash } = this.#cluster
    this.#abandonedEvents.push(simulation.events)
    const dice = random.fork('successor')
    const shape = { hosts, seed: dice.below(2 ** 32), partitions: 8 << dice.below(2), weather: this.#healedWeather }
    this.#cluster = this.#clusterOf(this.#scenario, { ...shape, uidFirst: uidsPerCluster * (1 + this.#abandonedEvents.length) })
    this.#cluster.clock.run(clock.now())
    this.#cluster.simulation.note(traceHash)
    this.#cluster.simulation.watch(this.#observer.onMessage)
    return this.#cluster
  }

  #startLoad(hosts: readonly string[]): () => void {
    const { simulation, clock, pairBytesMax } = this.#cluster
    const { clients, threads, pauseMs, operationsMax } = this.#scenario
    const [history, check, load] = [this.#history, this.#check, ++this.#loads]
    const known = history.keys.size
    const untilMs = clock.now() + loadMs
    const terms = { hosts: () => hosts, threads, history, check, untilMs, pauseMs, operationsMax, pairBytesMax }
    for (const name of new Set(clients.filter(each => workloads[each].lanes === 1))) {
      const own = { name: `load${load}-${name}`, workload: workloads[name], firstKey: load * strictKeys }
      startCrew(simulation, { ...terms, ...own })
    }
    return () => {
      simulation.run(untilMs + lastRequestMs)
      this.#readAll([...history.keys.keys()].slice(known), (key, values) => this.#checkHistory(key, values))
    }
  }

  /** Runs everything up to the checks. @returns see `Outcome.healedMs` */
  #play(): number {
    const { fromMs, untilMs, faults } = this.#scenario
    const cluster = this.#cluster
    const { simulation } = cluster
    for (const { name } of cluster.machines) cluster.start(name)
    this.#startObserver()
    this.#beginSlowScans()
    simulation.run(fromMs)
    this.#startClients()
    this.#injector.schedule(faults, this.#scenario.clients)
    this.#course?.begin()
    simulation.run(untilMs)
    this.#heal()
    const healedMs = this.#awaitCourse() ? this.#awaitAgreement(cluster.clock.now()) : Number.POSITIVE_INFINITY
    if (Number.isFinite(healedMs)) {
      this.#playCalmPhase()
      this.#awaitSilence()
      this.#checkFiller()
    }
    for (const text of checkHints(cluster, this.#names(), Number.isFinite(healedMs))) {
      this.#check.report('I13', undefined, text)
    }
    for (const text of checkOwed(cluster, this.#names(), Number.isFinite(healedMs))) {
      this.#check.report('I13', undefined, text)
    }
    this.#injector.postponeHealing()
    this.#readAll(this.#keys(), (key, values) => this.#final(key, values))
    this.#checkWinners()
    this.#checkLocks()
    this.#checkCrashes()
    return healedMs
  }

  #beginSlowScans(): void {
    const { slowScans, fromMs, weather } = this.#scenario
    if (slowScans === undefined) return
    const cluster = this.#cluster
    // Each lost message would delay a join by seconds.
    cluster.network.setWeather(this.#healedWeather)
    cluster.simulation.run(fromMs / 2)
    // A join would miss the filler, which then had only the founder's copy.
    const isFormed = (): boolean =>
      this.#ringViews().flatMap(({ hosts }) => hosts.filter(({ standing }) => standing === 'up')).length === this.#names().length
    if (!cluster.simulation.runUntil(isFormed, fromMs / 2))
      this.#check.report('I16', undefined, 'the cluster does not form in time')
    cluster.network.setWeather(weather)
    placeFiller(cluster, this.#ringViews(), slowScans)
    for (const atMs of slowScans.killsMs)
      cluster.simulation.at(atMs, () => {
        const killed = killExchanges(cluster)
        this.#observer.onFault?.(atMs, `${killed} workers of exchanges are killed`)
      })
  }

  #checkFiller(): void {
    const { slowScans } = this.#scenario
    if (slowScans === undefined) return
    const [key, ...others] = this.#ringViews().flatMap(view => missingFiller(this.#cluster, view, slowScans))
    if (key !== undefined) this.#check.report('I5', key, `${keyText(key)} and ${others.length} other filler records are lost`)
  }

  get #scanMs(): number {
    return this.#scenario.slowScans?.scanMs ?? 0
  }

  /** A look at all disks is costly with the filler. */
  get #pollMs(): number {
    return pollMs + this.#scanMs / 10
  }

  #checkCrashes(): void {
    for (const { actor, error } of this.#cluster.crashes.slice(0, crashesShown)) {
      this.#check.report('no actor crashes', undefined, `${actor} crashed: ${error}`)
    }
  }

  outcome(): Outcome {
    const cluster = this.#cluster
    const { attempts, acknowledged, refused, indeterminate } = this.#history
    const { answered, undecided } = this.#consistent
    return {
      seed: this.#scenario.seed,
      events: this.#abandonedEvents.reduce((sum, events) => sum + events, cluster.simulation.events),
      traceHash: cluster.traceHash,
      operations: attempts + answered,
      acknowledged: acknowledged + answered,
      refused,
      indeterminate,
      healedMs: this.#healedMs,
      violations: this.#check.violations,
      undecided,
      ...this.#courseOutcome()
    }
  }

  #courseOutcome(): Pick<Outcome, 'course'> {
    if (this.#course === undefined) return {}
    const { outcome } = this.#course
    const { shrunkMs = Number.POSITIVE_INFINITY } = outcome
    return { course: { ...outcome, wasUnderLoad: shrunkMs < this.#scenario.untilMs } }
  }

  #courseOf({ course }: Scenario): ResizeOperator | undefined {
    if (course === undefined) return undefined
    const newcomers = Array.from({ length: course.leaving.length }, () =>
      this.#cluster.add({ asksFirst: course.asksFirst, hasCome: false })
    )
    return new ResizeOperator(this.#cluster, course, newcomers, (host, message) => this.#injector.order(host, message))
  }

  /** Changes that faults delayed have to complete after healing. @returns false if they do not */
  #awaitCourse(): boolean {
    const course = this.#course
    if (course === undefined || this.#cluster.simulation.runUntil(() => course.isOver, this.#scenario.healMsMax, pollMs))
      return true
    const { grownMs } = course.outcome
    const what = grownMs === undefined ? 'the new hosts have not joined' : 'the hosts have not left'
    this.#check.report('I16', undefined, `${what} ${this.#scenario.healMsMax / 1000} s after all faults were healed`)
    return false
  }

  /** Whether there are no faults at all. Then no request may fail, even while hosts join or leave. */
  get #isCalm(): boolean {
    const { faults, weather } = this.#scenario
    const { loss, duplication, reordering, rerouting = 0 } = weather
    return faults.length === 0 && loss + duplication + reordering + rerouting === 0
  }

  #startObserver(): void {
    const hosts = (): string[] => this.#names()
    const onView = (host: string, view: RingView): void => this.#steady.saw(host, view, this.#cluster.clock.now())
    const tree = treeOf(ringObserver, { hosts, views: this.#views, onView })
    this.#cluster.simulation.host('observer').thread('client', { tree })
  }

  #startClients(): void {
    const { clients, hosts, datacenters = 1, threads, untilMs, pauseMs, operationsMax } = this.#scenario
    const names = this.#cluster.machines.slice(0, hosts * datacenters).map(machine => machine.name)
    const { mayBeStale } = this.#oldCopies
    for (const [index, workload] of clients.entries()) {
      const home = index % datacenters
      const own = names.slice(home * hosts, (home + 1) * hosts)
      const args = {
        name: `c${index + 1}`,
        workload: workloads[workload],
        hosts: () => this.#course?.members ?? own,
        firstKey: workloads[workload].isStrict || workloads[workload].isConditional ? home * strictKeys : 0,
        threads,
        history: this.#history,
        check: this.#check,
        untilMs,
        pauseMs,
        operationsMax,
        mayBeStale,
        pairBytesMax: this.#cluster.pairBytesMax,
        ...(this.#isCalm ? { onFailure: (key: Key, text: string) => this.#check.report('no request fails', key, text) } : {})
      }
      startCrew(this.#cluster.simulation, args)
    }
    const own = names.slice(0, hosts)
    // A single host may be replaced, which would leave the clients without any.
    const known = (): readonly string[] => (datacenters === 1 && own.length === 1 ? this.#names() : own)
    const common = { hosts: () => this.#course?.members ?? known(), threads, untilMs, pauseMs }
    if (this.#scenario.hasTallies === true) this.#tallies.start(this.#cluster.simulation, common, this.#check)
    const amounts = this.#scenario.hasCounts === true ? new CountAmounts(this.#cluster.random.fork('counts')) : undefined
    if (this.#scenario.isConsistent === true && datacenters === 1) this.#consistent.start(own, { ...common, amounts })
    if (this.#scenario.hasLocks === true) this.#locks.start(common)
    if (this.#scenario.hasSets === true) this.#sets.start(this.#cluster.simulation, { ...common, mayBeStale, check: this.#check })
    if (this.#scenario.hasFeeds === true)
      this.#feeds.start(this.#cluster.simulation, [...clients, 'decided'], common, this.#check)
    if (this.#scenario.hasClears === true) this.#clears.start(common, this.#scenario.isConsistent === true && datacenters === 1)
    if (this.#scenario.hasExpiry === true) this.#expiry.start(common, this.#scenario.isConsistent === true && datacenters === 1)
  }

  #heal(): void {
    this.#injector.heal()
    // The time that healing may take is promised for the product's periods.
    Object.assign(this.#periods, periodDefaults)
    this.#cluster.network.setWeather(this.#healedWeather)
  }

  get #healedWeather(): Scenario['weather'] {
    return { ...this.#scenario.weather, loss: 0, duplication: 0, rerouting: 0 }
  }

  /** Verifies all records, as an operator in doubt would. Records that no client reads are otherwise verified only once a day. */
  #scrub(): void {
    const { system } = this.#cluster.simulation.host('operator').threads.get('main') ?? {}
    const operator = system ?? this.#cluster.simulation.host('operator').thread('main')
    for (const host of this.#names()) {
      const to = { address: addressOf(threadAddressOf(host, 'system'), 'work-keeper'), correlation: 0, incarnation: 0 }
      operator.signal<WorkMessage>(to, { kind: 'run', kinds: ['scrub'], replyTo: nobody })
    }
  }

  #names(): string[] {
    return this.#cluster.present.map(machine => machine.name)
  }

  /** @returns the time until agreement, without any client traffic */
  #awaitAgreement(healedAtMs: number): number {
    this.#cluster.simulation.run(healedAtMs + settleMs)
    if (this.#scenario.faults.some(fault => fault.kind === 'corrupt')) this.#scrub()
    return this.#awaitEquality() ? this.#cluster.clock.now() - healedAtMs : Number.POSITIVE_INFINITY
  }

  /** @returns false if replicas still differ, or hints remain, after the allowed time */
  #awaitEquality(): boolean {
    const cluster = this.#cluster
    let rings: string[] = []
    let differing: Disagreement[] = []
    const isQuiet = (): boolean => {
      rings = this.#datacenters().flatMap(names => checkRings(this.#views, names))
      rings.push(...resizingBuckets(cluster).map(bucket => `the n of bucket ${bucket} is still changing`))
      const views = this.#ringViews()
      differing = views.length === 0 ? [] : disagreements(cluster, views, views[0]!.replicas)
      const isNothingKept = (name: string): boolean => hintsOnDisk(cluster, name) === 0 && owedOnDisk(cluster, name) === 0
      return rings.length === 0 && differing.length === 0 && this.#names().every(isNothingKept)
    }
    for (const text of wrongSummaries(cluster)) this.#check.report('I15', undefined, text)
    if (cluster.simulation.runUntil(isQuiet, this.#scenario.healMsMax, this.#pollMs)) return true
    for (const text of rings) this.#check.report('I16', undefined, text)
    for (const { key, text } of differing) this.#check.report('I9', key, text)
    return false
  }

  #playCalmPhase(): void {
    const [hosts = []] = this.#datacenters()
    const isPlayed = playCalmPhase({
      scenario: this.#scenario,
      cluster: this.#cluster,
      hosts,
      history: this.#history,
      check: this.#check
    })
    if (isPlayed) this.#awaitEquality()
  }

  #checkLocks(): void {
    for (const { key, text } of this.#locks.violations) if (!this.#oldCopies.mayBeStale(key)) this.#check.report('I33', key, text)
    for (const key of this.#locks.unfreed) this.#check.report('I33', key, 'the lock cannot be taken after healing')
  }

  #checkWinners(): void {
    const present = this.#names()
    this.#steady.forget(this.#cluster.machines.map(({ name }) => name).filter(name => !present.includes(name)))
    checkWinners(this.#history, this.#steady, this.#check)
  }

  /** Once all replicas are equal, repair has nothing to do, so no records of users may be written. */
  #awaitSilence(): void {
    const { clock, simulation } = this.#cluster
    simulation.run(clock.now() + lateMs)
    const keepsNone = (): boolean => this.#names().every(name => straysAt(this.#cluster, this.#ringViews(), name).length === 0)
    simulation.runUntil(keepsNone, straysMsMax + 2 * this.#scanMs, this.#pollMs)
    this.#expiry.awaitErasure(silenceMs)
    const before = this.#storeCheck.writes
    simulation.run(clock.now() + silenceMs)
    const writes = this.#storeCheck.writes - before
    if (writes > 0)
      this.#check.report('I15', undefined, `${writes} records were written in ${silenceMs} ms with nothing to repair`)
  }

  /** One view for each datacenter. */
  #ringViews(): RingView[] {
    return this.#datacenters().flatMap(([name = '']) => this.#views.get(name) ?? [])
  }

  /** Host names of each datacenter. */
  #datacenters(): string[][] {
    const names = new Map<string, string[]>()
    for (const { dc, name } of this.#cluster.present) names.set(dc, [...(names.get(dc) ?? []), name])
    return [...names.values()]
  }

  #keys(): Key[] {
    return [
      ...this.#history.keys.keys(),
      ...this.#tallies.keys,
      ...this.#consistent.keys,
      ...this.#expiry.keys,
      ...this.#sets.keys,
      ...this.#clears.keys
    ]
  }

  /** Reads the keys at R = N. */
  #readAll(keys: readonly Key[], check: (key: Key, values: readonly string[]) => void): void {
    const cluster = this.#cluster
    const finals = new Map<Key, string[]>()
    const tree = treeOf(finalReader, { hosts: this.#names(), keys, level: 'all', finals })
    cluster.simulation.host('reader').thread('client', { tree })
    cluster.simulation.runUntil(() => finals.size === keys.length, readersMsMax)
    cluster.simulation.host('reader').kill()
    for (const key of keys) {
      const values = finals.get(key)
      if (values === undefined) this.#check.report('I5', key, `${key} cannot be read after healing`)
      else check(key, values)
    }
  }

  /** Consensus needs owners that remember their votes. */
  #checkConsistent(key: Key, values: readonly string[]): void {
    if (this.#oldCopies.mayBeStale(key)) return
    this.#consistent.check(key, values, this.#check)
    this.#feeds.check(key, values, this.#check)
  }

  #final(key: Key, values: readonly string[]): void {
    if (this.#tallies.keys.includes(key)) return this.#tallies.check(key, values, this.#check)
    if (this.#consistent.keys.includes(key)) return this.#checkConsistent(key, values)
    if (this.#sets.has(key)) return this.#sets.check(key, values, this.#check)
    if (this.#expiry.has(key)) return this.#expiry.check(key, values)
    if (this.#clears.keys.includes(key)) return this.#clears.check(key, values)
    this.#checkHistory(key, values)
    this.#feeds.check(key, values, this.#check, record => this.#stranded.areIn(this.#cluster, key, record))
  }

  #checkHistory(key: Key, values: readonly string[]): void {
    const { acknowledged } = this.#history.of(key)
    this.#check.read(key, values, { acknowledged, isFinal: true }, 'the last read')
    checkElements(this.#history.of(key), values, this.#check)
  }
}
