import { answered } from '../../ops/host-questions.ts'
import { KeyHistories } from '../checks/key-histories.ts'
import { disagreements } from '../checks/replica-check.ts'
import type { Violation } from '../checks/violation.ts'
import { treeOf } from '../clients/client-crew.ts'
import { consistentClient } from '../clients/consistent-client.ts'
import { LockCrew } from '../clients/lock-crew.ts'
import type { Machine } from '../cluster/simulated-cluster.ts'
import { ClientProcess } from '../programs/client-process.ts'
import { patienceMs, ProgramWorld } from '../programs/program-world.ts'
import { settle } from '../programs/settling.ts'
import { buckets, Caller, homeDc } from './caller.ts'
import { graceMs, ProgressWatch } from './progress-watch.ts'
import { narrowBytesPerSecond, SlowFaults } from './slow-faults.ts'
import { promised, type SlowScenario } from './slow-scenario.ts'
import { WatchedGroup } from './watched-group.ts'

export interface SlowOutcome {
  readonly seed: number
  /** Messages handled and timers fired. */
  readonly events: number
  /** Acknowledged writes that were read back. */
  readonly writes: number
  readonly calls: number
  /** Calls that failed just after a fault began, or without a healthy quorum. */
  readonly excused: number
  /** The other failures, by kind of call. */
  readonly failed: Readonly<Record<string, number>>
  readonly traceHash: string
  readonly violations: readonly Violation[]
}

/** The load fills it within seconds if the disk hangs. */
const memoryTableBytesMax = 512 * 1024
const diskLoadBytesPerSecond = 100_000
const loadMs = 12_000
/** For each episode, how long rivals compete for consistent keys and locks. */
const rivalryMs = 18_000
const rivals = ['r1', 'r2', 'r3']

/**
 * Runs each kind of call against a cluster with slow disks, hosts and links, and checks both safety and progress.
 * @param onLine gets the history as text: faults, failures and messages
 */
export async function runSlowHosts(scenario: SlowScenario, onLine?: (line: string) => void): Promise<SlowOutcome> {
  const { seed, hosts, datacenters, threads } = scenario
  const options = { seed, hosts, datacenters, threads, memoryTableBytesMax }
  const world = new ProgramWorld({ ...options, placement: scenario.placement }, buckets.followed, onLine)
  const watch = new ProgressWatch(world)
  const run = new SlowRun(world, scenario, watch)
  await world.judge(run.play())
  return {
    seed,
    events: world.cluster.simulation.events,
    writes: run.callers.flatMap(({ written }) => Object.values(written).flat()).length,
    calls: watch.calls,
    excused: watch.excused,
    failed: Object.fromEntries(watch.failed),
    traceHash: world.cluster.traceHash,
    violations: world.violations
  }
}

/** The script of a run: a calm beginning, the episodes, the end of the ill host, and the last checks. */
class SlowRun {
  /** One in each datacenter. */
  readonly callers: Caller[] = []
  readonly #world: ProgramWorld
  readonly #scenario: SlowScenario
  readonly #watch: ProgressWatch
  readonly #faults: SlowFaults
  /** In the datacenter of the ill host. No distance delays its questions. */
  readonly #operator: ClientProcess
  /** The machine that may replace the ill one. */
  readonly #spare: Machine
  readonly #histories: KeyHistories
  readonly #locks: LockCrew
  #isEnding = false

  constructor(world: ProgramWorld, scenario: SlowScenario, watch: ProgressWatch) {
    this.#world = world
    this.#scenario = scenario
    this.#watch = watch
    this.#faults = new SlowFaults(world, watch)
    const { dc } = world.cluster.machine(this.#faults.ill)
    this.#operator = new ClientProcess(world, 'operator', 0, dc)
    this.#spare = world.cluster.add({ dc, asksFirst: true, hasCome: false })
    this.#histories = new KeyHistories(() => world.nowMs)
    this.#locks = new LockCrew(world.cluster)
  }

  async play(): Promise<void> {
    const world = this.#world
    await this.#prepare()
    const calling = Promise.all(this.callers.map(caller => caller.keepCalling()))
    world.spawn(calling)
    world.spawn(this.#keepChecking())
    await world.pause(3_000)
    this.#startRivals()
    for (const episode of this.#scenario.episodes) {
      const bytesPerSecond = episode.fault === 'narrow-link' ? 2 * narrowBytesPerSecond : diskLoadBytesPerSecond
      const loading = this.callers[0]!.load(bytesPerSecond, episode.isLoaded ? loadMs : 0)
      await Promise.all([this.#faults.play(episode), loading])
    }
    if (this.#scenario.ending !== 'stay') await this.#takeOut()
    world.say('the calls end')
    this.#isEnding = true
    for (const caller of this.callers) caller.end()
    await calling
    await this.#checkEnd()
  }

  async #prepare(): Promise<void> {
    const world = this.#world
    const { cluster } = world
    const watch = this.#watch
    for (const host of world.hosts) cluster.start(host)
    await settle(world, this.#operator)
    for (const dc of new Set(cluster.machines.map(each => each.dc))) this.callers.push(new Caller(world, watch, dc))
    const worker = new ClientProcess(world, 'worker', 0, homeDc)
    const consumers = [1, 2].map(number => new ClientProcess(world, `consumer-${number}`, 0, homeDc))
    this.#faults.separate([...cluster.machines, ...this.callers, worker, ...consumers])
    await world.insist('bucket set', () => worker.store.bucket(buckets.voted).configure({ type: 'consistent' }))
    const orders = worker.store.withJobs(buckets.jobs)
    world.spawn(orders.work({ mail: ({ key }) => watch.arrived(`the job of ${key}`) }, { onError() {} }))
    const group = new WatchedGroup(world, watch)
    for (const consumer of consumers) world.spawn(group.consume(consumer))
    await world.pause(3_000)
    world.spawn(group.keepWriting(worker, () => this.#isEnding))
  }

  /** They also ask the ill host, and make other owners decide. Their calls may fail, but must be safe. */
  #startRivals(): void {
    const world = this.#world
    const { threads, episodes, rivalry } = this.#scenario
    const hosts = (): string[] => world.running.filter(name => world.cluster.machine(name).dc === homeDc)
    const terms = { hosts, threads, untilMs: world.nowMs + episodes.length * rivalryMs }
    if (rivalry === 'locks') return this.#locks.start(terms)
    for (const name of rivals) {
      const tree = treeOf(consistentClient, { name, bucket: buckets.voted, histories: this.#histories, pauseMs: 400, ...terms })
      world.cluster.simulation.host(name).thread('client', { tree })
    }
  }

  async #keepChecking(): Promise<void> {
    const world = this.#world
    for (; ; await world.pause(1_000)) {
      this.#watch.checkArrivals()
      for (const host of world.running) world.spawn(this.#checkView(host))
    }
  }

  /** A host is marked only for a fault that it has had. Unless it is the late one, no healthy host considers it down. */
  async #checkView(host: string): Promise<void> {
    const { ill, slowDisks } = this.#faults
    const view = await answered(this.#operator.ringOf(host))
    if (view === undefined) return
    for (const each of [view, ...(view.others ?? [])].flatMap(({ hosts }) => hosts)) {
      if (slowDisks.has(each.name)) continue
      const isLate = each.name === ill && this.#scenario.episodes.some(({ fault }) => fault === 'late-host')
      if (each.degraded !== undefined && !(isLate && each.degraded.cause === 'network_slow'))
        this.#world.report(promised.innocence, undefined, `${host} considers ${each.name} degraded`)
      if (each.state === 'down' && each.name !== ill && host !== ill)
        this.#world.report(promised.innocence, undefined, `${host} considers ${each.name} down`)
    }
  }

  /** The ill host leaves or is replaced, while its disk is slow. */
  async #takeOut(): Promise<void> {
    const world = this.#world
    const { cluster } = world
    const { ill } = this.#faults
    const { store } = this.#operator
    this.#faults.begin('slow-disk')
    await world.pause(graceMs)
    world.say(`${this.#scenario.ending} ${ill}`)
    if (this.#scenario.ending === 'leave') {
      await world.insist(`leave ${ill}`, async () => cluster.isGone(ill) || store.admin('leave', { host: ill }))
    } else {
      const host = this.#spare.name
      cluster.arrive(host)
      await world.insist(`replace ${ill}`, async () => {
        // An attempt without an answer may have staged it, and a second one would be refused.
        const { plan } = await store.admin('plan', { brief: true })
        return plan ?? store.admin('plan.stage', { change: 'replace', host, replaces: ill })
      })
      await world.insist('commit', () => store.admin('plan.commit', {}))
    }
    await settle(world, this.#operator, ill)
  }

  async #checkEnd(): Promise<void> {
    const world = this.#world
    await world.until(() => this.#watch.checkArrivals(), patienceMs)
    await settle(world, this.#operator)
    if (!(await world.until(() => this.#locks.unfreed.length === 0, patienceMs)))
      world.report(promised.locks, undefined, 'a lock has not become free')
    await this.#checkReplicas()
    for (const reader of this.callers) for (const writer of this.callers) await reader.checkWrites(writer)
    for (const { text } of this.#locks.violations) world.report(promised.locks, undefined, text)
    for (const key of this.#histories.keys) {
      const { result, text } = this.#histories.judge(key)
      if (result !== 'linearizable') world.report(promised.votes, undefined, text)
    }
  }

  async #checkReplicas(): Promise<void> {
    const world = this.#world
    const { cluster } = world
    const firsts = this.callers.map(({ dc }) => cluster.present.find(machine => machine.dc === dc)!)
    const views = await Promise.all(firsts.map(({ name }) => this.#operator.ringOf(name)))
    const difference = (): string | undefined => disagreements(cluster, views, views[0]!.replicas)[0]?.text
    if (!(await world.until(() => difference() === undefined, patienceMs, 2_300)))
      world.report(promised.equal, undefined, difference()!)
  }
}
