import { answered } from '../../ops/host-questions.ts'
import { DeadEnd } from '../operator/way-back.ts'
import type { Violation } from '../checks/violation.ts'
import { CallCheck } from './call-check.ts'
import { ClientProcess } from '../programs/client-process.ts'
import { ClusterActs } from './cluster-acts.ts'
import { Consumer } from './consumer.ts'
import { type ConsumerScenario, type EventKind, heals } from './consumer-scenario.ts'
import { ConsumerWorld, followedBucket, promised } from './consumer-world.ts'
import { Follower, versionsOf } from './follower.ts'
import { flood, overflow, pausePastPurge, rush, whilePaused, withBacklog } from './load-acts.ts'
import { ProgressCheck } from './progress-check.ts'
import { startFromSnapshots } from './snapshot-act.ts'
import { WriteLedger } from './write-ledger.ts'
import { inBatches, keysOf, otherBucket, ttlSecondsMax, Writer } from './writer.ts'

export interface ConsumerOutcome {
  readonly seed: number
  /** Messages handled and timers fired. */
  readonly events: number
  readonly writes: number
  /** Calls of handlers. */
  readonly calls: number
  readonly gaps: number
  readonly traceHash: string
  readonly violations: readonly Violation[]
}

export interface ConsumerObserver {
  /** Gets the history as text: events, writes, calls and messages. */
  readonly onLine?: (line: string) => void
  /** Called before the run begins. */
  readonly onStart?: (world: ConsumerWorld, followers: readonly Follower[]) => void
}

const restMsMax = 20_000
const groupsEveryMs = 4_000
/** At the end, a wrong copy is reported once no handler was called for this long. Failed changes wait for up to a minute. */
const silenceMsMax = 90_000
const endingMsMax = 150_000
/** A right copy has to stay right for this long. It outlasts the time of a dead consumer. */
const quietMs = 12_000

/** Runs real consumers against a simulated cluster, and checks what is promised to them. */
export async function runConsumers(scenario: ConsumerScenario, observer: ConsumerObserver = {}): Promise<ConsumerOutcome> {
  const world = new ConsumerWorld(scenario, observer.onLine)
  const { cluster } = world
  const run = new ConsumerRun(world)
  observer.onStart?.(world, run.followers)
  await world.judge(run.play())
  return {
    seed: scenario.seed,
    events: cluster.simulation.events,
    writes: run.ledger.count,
    calls: run.followers.flatMap(({ calls }) => [...calls.values()]).flat().length,
    gaps: run.followers.reduce((sum, { gaps }) => sum + gaps, 0),
    traceHash: cluster.traceHash,
    violations: world.violations
  }
}

/** The script of a run: old keys, consumers, events under a steady load, and a quiet end. */
class ConsumerRun {
  readonly ledger = new WriteLedger()
  readonly followers: readonly Follower[]
  readonly #world: ConsumerWorld
  readonly #operator: ClientProcess
  readonly #writer: Writer
  readonly #acts: ClusterActs
  readonly #checks: ProgressCheck[] = []

  constructor(world: ConsumerWorld) {
    this.#world = world
    this.followers = world.scenario.followers.map(plan => new Follower(plan))
    this.#operator = new ClientProcess(world, 'operator')
    this.#writer = new Writer(world, this.ledger)
    this.#acts = new ClusterActs(world, this.#operator, this.ledger, this.followers)
  }

  async play(): Promise<void> {
    const world = this.#world
    const { dice } = this.#operator
    await this.#prepare()
    for (const follower of this.followers) this.#follow(follower)
    if (!(await world.until(() => this.followers.every(({ hasBegun }) => hasBegun), restMsMax)))
      throw new DeadEnd(`a feed has not begun after ${restMsMax / 1000} s`)
    world.spawn(this.#writer.keepWriting())
    world.spawn(this.#watchProgress())
    world.spawn(this.#watchGroups())
    for (const kind of world.scenario.events) {
      await world.pause(dice.next() * restMsMax)
      world.say(`event: ${kind}`)
      await this.#plays[kind]()
    }
    await world.pause(dice.next() * restMsMax)
    await this.#end()
  }

  readonly #plays: Readonly<Record<EventKind, () => Promise<void>>> = {
    restart: () => this.#acts.restart(false),
    'restart-all': () => this.#acts.restart(true),
    kill: () => this.#acts.kill(false, false),
    'kill-all': () => this.#acts.kill(true, false),
    power: () => this.#acts.power(),
    join: () => this.#acts.join(),
    leave: () => this.#acts.leave(),
    heal: () => this.#acts.heal(),
    wipe: () => this.#acts.wipe(),
    'replace-all': () => whilePaused(this.#world, 'away', () => this.#acts.replaceAll()),
    partition: () => this.#acts.partition(),
    freeze: () => withBacklog(this.#world, this.#writer, rewrite => this.#acts.freeze(rewrite)),
    'cut-off': () => withBacklog(this.#world, this.#writer, rewrite => this.#acts.cutOff(rewrite)),
    'cut-off-heal': () => withBacklog(this.#world, this.#writer, rewrite => this.#acts.healCutOff(rewrite)),
    purge: () => pausePastPurge(this.#world, this.#writer),
    rush: () => rush(this.#world, this.#writer),
    overflow: () => overflow(this.#world, this.#writer, this.#acts),
    snapshots: () =>
      startFromSnapshots(this.#world, {
        acts: this.#acts,
        operator: this.#operator,
        writer: this.#writer,
        followers: this.followers
      }),
    flood: () => whilePaused(this.#world, 'away', () => flood(this.#world, this.#writer))
  }

  async #prepare(): Promise<void> {
    const world = this.#world
    const { kind, n, limits, oldKeys, events } = world.scenario
    for (const host of world.hosts) world.cluster.start(host)
    await this.#acts.settle()
    const properties = {
      n,
      ...limits,
      ...(kind === 'consistent' && { type: kind }),
      ...(kind === 'last-write-wins' && { resolver: kind }),
      // Only flushed writes are promised to survive a loss of power.
      ...(events.includes('power') && { durability: 'flushed' as const })
    }
    await world.insist('bucket set', () => this.#operator.store.bucket(followedBucket).configure(properties))
    // One replica makes a flood cheap, but would block healing.
    const other = { n: heals(world.scenario) ? 2 : 1 }
    await world.insist('bucket set', () => this.#operator.store.bucket(otherBucket).configure(other))
    await this.#acts.settle()
    await this.#writer.process.core.ready()
    await inBatches(keysOf('old', oldKeys), key => this.#writer.write(key, 'set'))
    await world.pause(3_000)
  }

  #follow(follower: Follower): void {
    const { plan, copy } = follower
    const [world, ledger] = [this.#world, this.ledger]
    // A follower that begins now has got the old keys in another way.
    if (plan.start === 'now') for (const key of ledger.keys.keys()) if (ledger.last(key) !== undefined) copy.set(key, [1])
    const checks = { calls: new CallCheck(world, ledger, follower), progress: new ProgressCheck(world, ledger, follower) }
    this.#checks.push(checks.progress)
    for (const index of plan.consumers.keys()) world.spawn(new Consumer(world, follower, checks, index).live())
  }

  async #watchProgress(): Promise<void> {
    for (;;) {
      await this.#world.pause(1_000)
      for (const check of this.#checks) check.tick()
    }
  }

  async #watchGroups(): Promise<void> {
    for (;;) {
      await this.#world.pause(groupsEveryMs)
      await this.#groupsBehind()
    }
  }

  /** Asks how far the groups are behind, and checks each 0. @returns the groups that are not known to be up to date */
  async #groupsBehind(): Promise<string[]> {
    const askedMs = this.#world.nowMs
    const reply = await answered(this.#operator.store.admin('groups', {}))
    const behind: string[] = []
    for (const check of this.#checks) {
      const { name, isGroup } = check.follower.plan
      const shown = reply?.groups.find(({ group }) => group === name)
      if (shown?.behind === 0 && !shown.starts_over) check.notBehind(askedMs)
      else if (isGroup) behind.push(`${name} (${shown === undefined ? 'not listed' : `${shown.behind} behind`})`)
    }
    return behind
  }

  async #end(): Promise<void> {
    const world = this.#world
    world.say('the writes end')
    world.phase = 'ending'
    await this.#writer.cure()
    await world.pause((ttlSecondsMax + 2) * 1_000)
    // A read repairs replicas, which might bring a change that was missed. So the consumers come first.
    const lastCallMs = (): number => Math.max(...this.followers.map(follower => follower.lastCallMs))
    await world.until(() => world.nowMs - lastCallMs() > 3_000, endingMsMax)
    const bucket = await this.#readAll()
    const readMs = world.nowMs
    const isIdle = ({ processes, plan, startsOver }: Follower): boolean =>
      !startsOver &&
      processes.size === plan.consumers.length &&
      [...processes.values()].flat().every(({ end }) => end !== undefined)
    const isRight = (): boolean => this.#checks.every(check => isIdle(check.follower) && check.differences(bucket).length === 0)
    const isOver = (): boolean => world.nowMs - Math.max(readMs, lastCallMs()) > (isRight() ? quietMs : silenceMsMax)
    if (!(await world.until(isOver, endingMsMax, 1_000)))
      world.report(promised.repetition, undefined, `handlers are still called ${endingMsMax / 1000} s after the last write`)
    for (const check of this.#checks) check.checkCopy(bucket)
    let behind: string[] = []
    if (!(await world.until(async () => (behind = await this.#groupsBehind()).length === 0, silenceMsMax, groupsEveryMs)))
      world.report(
        promised.behind,
        undefined,
        `the writes have ended, but these consumers have not caught up: ${behind.join(', ')}`
      )
  }

  /** The versions of every key that was ever written, from all its replicas. */
  async #readAll(): Promise<Map<string, number[]>> {
    const bucket = new Map<string, number[]>([...this.ledger.keys.keys()].map(key => [key, []]))
    const options = this.#world.scenario.kind === 'consistent' ? {} : ({ consistency: 'all' } as const)
    await inBatches([...bucket.keys()], async key => {
      const found = await this.#world.insist(`a read of ${key}`, () => this.#writer.bucket.get(key, options))
      bucket.set(key, versionsOf(found?.siblings ?? []))
    })
    return bucket
  }
}
