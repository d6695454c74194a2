import { isStable, ownersOfAll } from '../../actors/ring/floor-owners.ts'
import { periodDefaults, type Periods } from '../../actors/ring/periods.ts'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import { hostsOfAll } from '../../actors/ring/ring-view.ts'
import { gossipDefaults } from '../../actors/ring/system-resources.ts'
import { hostOf, refTo } from '../../bus/bus.ts'
import { BrokenInvariant } from '../../model/assertion.ts'
import { bucketDefaults } from '../../model/bucket-properties.ts'
import { bucketOf, type Key, keyOfText, keyText, lockBucket, partitionOf, positionOf, systemKeysEnd } from '../../model/key.ts'
import { type BranchCounts, countBranches } from '../../model/rare-branches.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { DeadlineWatch } from '../checks/deadline-watch.ts'
import { finalReader } from '../checks/final-reader.ts'
import { hintsOnDisk } from '../checks/hint-check.ts'
import { owedOnDisk } from '../checks/owed-check.ts'
import { disagreements } from '../checks/replica-check.ts'
import type { Violation } from '../checks/violation.ts'
import { treeOf } from '../clients/client-crew.ts'
import { CountAmounts } from '../clients/count-amounts.ts'
import { type Machine, SimulatedCluster, type StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { FaultInjector, nobody } from '../faults/fault-injector.ts'
import type { PlannedFault } from '../faults/fault-plan.ts'
import { NeverRests } from '../simulation.ts'
import { CountedKeys } from './counted-keys.ts'
import { denseClient, type DenseClientArguments, replyMsMax } from './dense-client.ts'
import { DenseFeed } from './dense-feed.ts'
import { type DenseKind, type DenseScenario, type DenseSeed, drawDenseScenario } from './dense-scenario.ts'
import { type DenseCall, type DenseSubject, type DenseWorld, recordOn, usersKeyOf } from './dense-subject.ts'
import { messageLine, recordText } from './dense-trace.ts'
import { LateMessages } from './late-messages.ts'
import { LongLocks } from './long-locks.ts'
import { MergeableKeys } from './mergeable-keys.ts'
import { PlainKeys } from './plain-keys.ts'
import { VotedKeys } from './voted-keys.ts'

export interface DenseOutcome extends DenseSeed {
  readonly events: number
  readonly calls: number
  readonly traceHash: string
  /** The first violation of each invariant. */
  readonly violations: readonly Violation[]
  readonly branches: BranchCounts
}

const subjects: Readonly<Record<DenseKind, (world: DenseWorld) => DenseSubject>> = {
  consistent: world => new VotedKeys(world),
  plain: world => new PlainKeys(world, 'siblings'),
  'last-write-wins': world => new PlainKeys(world, 'last-write-wins'),
  mergeable: world => new MergeableKeys(world),
  'consistent-counts': world => new VotedKeys(world, new CountAmounts(world.dice)),
  'plain-counts': world => new CountedKeys(world)
}

/** One run, on a thread of the job pool. */
export function runDenseSeed({ seed, kind }: DenseSeed): DenseOutcome {
  return runDense(drawDenseScenario(seed, kind))
}

/** @param onLine gets the calls, the messages about keys, the writes to disks and the faults */
export function runDense(scenario: DenseScenario, onLine?: (line: string) => void): DenseOutcome {
  return new DenseRun(scenario, onLine).play()
}

/** Before and after the load, periods as short as its own would only cost time. */
const calmPeriods: Periods = {
  ...periodDefaults,
  floors: { roundMs: 250, pauseMsMax: 500 },
  haste: 20,
  eraserMs: 250,
  graceMs: 500
}
const quickProbes = { periodMs: 25, probeTimeoutMs: 10 }
const formMsMax = 60_000
const healMsMax = 120_000
/** Until the other hosts have told a host that its disk is old, its ring may still look stable. */
const noticeMs = 1_000
const readMsMax = 30_000
/** A store refuses writes, or takes them, for this long at a time. */
const busyMs = 25
/** How long a host may stay away that was killed during a purge. */
const killedMsMax = 300

class DenseRun implements DenseWorld {
  readonly scenario: DenseScenario
  readonly cluster: SimulatedCluster
  readonly bucket = 'dense'
  readonly dice: DenseWorld['dice']
  readonly say: DenseWorld['say']
  readonly #periods = { ...calmPeriods }
  readonly #gossip = { ...gossipDefaults }
  readonly #injector: FaultInjector
  readonly #late: LateMessages
  readonly #subject: DenseSubject
  /** The ring that each host has last told its actors. */
  readonly #rings = new Map<string, RingNews>()
  /** The revision that each coordinator was last told. After its ring keeper restarts, it hears nothing until it subscribes again. */
  readonly #toldRevisions = new Map<string, string>()
  readonly #keys = new Set<Key>()
  readonly #violations: Violation[] = []
  /** The disks that go back, each with the keys whose changes that undoes. */
  readonly #restores: readonly (Extract<PlannedFault, { kind: 'restore' }> & { readonly undone: Set<Key> })[]
  readonly #killDice: DenseWorld['dice']
  #nextKillMs = 0
  #feed: DenseFeed | undefined
  #locks: LongLocks | undefined
  #loadFromMs = Number.POSITIVE_INFINITY
  #calls = 0

  constructor(scenario: DenseScenario, onLine: ((line: string) => void) | undefined) {
    const { seed, hosts, datacenters, partitions, isCold, encodes, creditBytesMax, delayMaxMs } = scenario
    this.scenario = scenario
    this.#restores = scenario.faults.flatMap(fault => (fault.kind === 'restore' ? { ...fault, undone: new Set<Key>() } : []))
    this.say = onLine && (line => onLine(`${(this.cluster.clock.now() / 1000).toFixed(4)} ${line}`))
    this.cluster = new SimulatedCluster({
      ...{ seed, hosts, datacenters, partitions, isCold, creditBytesMax, threads: 1, placement: 'teams', encode: encodes },
      weather: { delayMinMs: 0.1, delayMaxMs },
      periods: this.#periods,
      gossip: this.#gossip,
      onWrite: write => (write.record === write.before ? undefined : this.#wrote(write))
    })
    // A change may wait behind a slow flush, and so miss a snapshot that was taken long after its store had it.
    for (const { host } of this.#restores)
      this.cluster.machine(host).disk.onWritten = changes => {
        for (const { key } of changes) this.#noteUndone(host, key)
      }
    this.cluster.clock.hasWholeWallMs = scenario.bucketKind !== 'consistent'
    this.dice = this.cluster.random.fork('subject')
    this.#killDice = this.cluster.random.fork('purge kills')
    this.#injector = new FaultInjector(this.cluster, text => this.say?.(`==== ${text}`))
    this.#late = new LateMessages(this.cluster.simulation, scenario.rules, this.say)
    this.#subject = subjects[scenario.kind](this)
    const deadlines = new DeadlineWatch(encodes, (key, text) => this.report('I59', key, text))
    this.cluster.simulation.watch(seen => {
      if (!seen.isArrival) this.#saw(seen)
      deadlines.see(seen)
    })
  }

  play(): DenseOutcome {
    const branches = countBranches(() => {
      try {
        if (this.#form()) this.#load()
        if (this.#violations.length === 0 && this.#heal()) this.#readAll()
      } catch (error) {
        if (!(error instanceof NeverRests || error instanceof BrokenInvariant)) throw error
        this.report(error instanceof NeverRests ? 'it comes to rest' : 'assertions hold', undefined, error.message)
      }
    })
    const { crashes, simulation, traceHash } = this.cluster
    for (const { actor, error } of crashes) this.report('no actor crashes', undefined, `${actor} crashed: ${error}`)
    const { seed, kind } = this.scenario
    return { seed, kind, events: simulation.events, calls: this.#calls, traceHash, violations: this.#violations, branches }
  }

  report(invariant: string, key: Key | undefined, text: string): void {
    if (this.#violations.some(each => each.invariant === invariant)) return
    this.#violations.push({ invariant, atMs: this.cluster.clock.now(), key, text })
    this.say?.(`!!!! ${invariant}: ${text}`)
  }

  ownersOf(key: Key): readonly Machine[] | undefined {
    const views = this.#stableRings()
    if (views === undefined) return undefined
    const { view } = views[0]!
    return ownersOfAll(view, partitionOf(positionOf(key), view.partitions), this.scenario.n).map(({ name }) =>
      this.cluster.machine(name)
    )
  }

  /** Clients are spread over the datacenters, unless one of them decides all keys. */
  datacenterOf(client: string): string {
    return `dc${this.scenario.bucketKind === 'consistent' ? 1 : 1 + (Number(client.slice(1)) % this.scenario.datacenters)}`
  }

  isRolledBack(key: Key, machine?: Machine, byMs = Number.POSITIVE_INFINITY): boolean {
    const untilMs = Math.min(byMs, this.cluster.clock.now()) - this.#loadFromMs
    return this.#restores.some(({ host, atMs, undone }) => atMs <= untilMs && (machine?.name ?? host) === host && undone.has(key))
  }

  expiresIn(ms: number): void {
    this.cluster.clock.after(ms, () => this.#late.happened('expiry'))
  }

  /** @returns the ring of each datacenter; undefined unless all hosts are up and have the same members */
  #stableRings(): readonly RingNews[] | undefined {
    const byDatacenter = new Map<string, RingNews>()
    const { present } = this.cluster
    for (const { name, dc } of present) {
      const news = this.#rings.get(name)
      if (news === undefined || !isStable(news.view) || hostsOfAll(news.view).length !== present.length) return undefined
      if (news.table[this.bucket]?.resize !== undefined) return undefined
      if ((byDatacenter.get(dc) ?? news).view.epoch !== news.view.epoch) return undefined
      byDatacenter.set(dc, news)
    }
    return [...byDatacenter.values()]
  }

  #wrote(write: StoreWrite): void {
    const { machine, record } = write
    const key = usersKeyOf(write.key)
    if (bucketOf(key) === this.bucket)
      this.say?.(`  ${key === write.key ? 'disk' : 'hint'} ${machine.name} ${keyText(key)} ${recordText(record)}`)
    this.#noteUndone(machine.name, write.key)
    if (write.key <= systemKeysEnd) return this.#subject.noted?.(write)
    if (bucketOf(key) !== this.bucket) return
    this.#late.happened(record === undefined ? 'purge' : 'write')
    if (record === undefined) this.#interruptPurge(key, machine)
    this.#subject.wrote(write)
  }

  /** Notes a change that a store or its disk takes between a snapshot and its restore. */
  #noteUndone(name: string, stored: Key): void {
    const sinceMs = this.cluster.clock.now() - this.#loadFromMs
    for (const { host, atMs, ageMs, undone } of this.#restores)
      if (host === name && sinceMs >= atMs - ageMs && sinceMs <= atMs) undone.add(usersKeyOf(stored))
  }

  /** Sometimes kills an owner that has yet to purge this key, so that it returns with a tombstone that the others lack. */
  #interruptPurge(key: Key, first: Machine): void {
    const { purgeKillShare, partitions, loadMs } = this.scenario
    const atMs = this.cluster.clock.now()
    if (atMs < this.#nextKillMs || atMs + killedMsMax > this.#loadFromMs + loadMs) return
    const late = this.ownersOf(key)?.find(owner => owner !== first && recordOn(owner, key, partitions) !== undefined)
    if (late === undefined || this.#killDice.next() >= purgeKillShare) return
    this.#nextKillMs = atMs + killedMsMax
    this.#injector.schedule([{ kind: 'kill', host: late.name, atMs, lastsMs: this.#killDice.below(killedMsMax) }])
  }

  #saw(seen: SeenMessage): void {
    const { from, to, message } = seen
    if (message.kind === 'ring' && from?.endsWith('.ring-keeper') === true) {
      const news = message as RingNews
      if (this.#rings.get(hostOf(from))?.view.revision !== news.view.revision) this.#late.happened('ring')
      this.#rings.set(hostOf(from), news)
      if (to.address.endsWith('.coordinator')) this.#toldRevisions.set(hostOf(from), news.view.revision)
    } else if (message.kind === 'raise-floor') this.#late.happened('floor')
    else if (message.kind === 'records-pushed') this.#late.happened('repair')
    const line = this.say && messageLine(seen)
    if (line !== undefined) this.say!(line)
    const isOfLock = this.#locks !== undefined && 'key' in message && String(message.key).startsWith(lockBucket)
    if (!isOfLock) this.#subject.saw(seen)
  }

  /** Starts the hosts, and gives the bucket its properties. */
  #form(): boolean {
    const { cluster, bucket } = this
    for (const { name } of cluster.machines) cluster.start(name)
    const isKnown = (): boolean =>
      cluster.machines.every(({ name }) => this.#rings.get(name)?.table[bucket] !== undefined) &&
      this.#stableRings() !== undefined
    const { n } = this.scenario
    const properties = { ...this.#subject.properties, ...(n !== bucketDefaults.n && { n }) }
    if (cluster.simulation.runUntil(() => this.#stableRings() !== undefined, formMsMax, 50)) {
      this.#injector.order('h1', { kind: 'set-bucket', bucket, properties, replyTo: refTo(nobody.address) })
      if (cluster.simulation.runUntil(isKnown, formMsMax, 50)) return true
    }
    this.report('I16', undefined, `the cluster has not formed within ${formMsMax / 1000} s`)
    return false
  }

  #load(): void {
    const { cluster, scenario } = this
    const { simulation, clock } = cluster
    Object.assign(this.#periods, scenario.periods)
    if (scenario.hasQuickProbes) Object.assign(this.#gossip, quickProbes)
    // The timers of the calm periods run out, and the data threads learn of the bucket.
    const fromMs = clock.now() + (scenario.hasQuickProbes ? gossipDefaults.periodMs : calmPeriods.floors.roundMs)
    if (scenario.isFollowed) this.#feed = new DenseFeed(this, () => this.#hostsFor('c0'))
    simulation.run(fromMs)
    this.#loadFromMs = fromMs
    this.#late.begin(name => cluster.machines.some(machine => machine.name === name))
    this.#injector.schedule(scenario.faults.map(fault => ({ ...fault, atMs: fromMs + fault.atMs })))
    const { pauseMs, requestMs, patienceMs, rivalShare, loadMs } = scenario
    const isOver = (): boolean => clock.now() - fromMs >= loadMs
    for (let number = 1; number <= scenario.clients; number++) {
      const name = `c${number}`
      const [hosts, nextCall] = [() => this.#hostsFor(name), () => this.#nextCall(name, clock.now() - fromMs)]
      const args: DenseClientArguments = { pauseMs, requestMs, patienceMs, rivalShare, hosts, nextCall, isOver }
      simulation.host(name).thread('client', { tree: treeOf(denseClient, args) })
    }
    this.#subject.begin?.()
    if (scenario.hasLocks === true) this.#locks = new LongLocks(this, () => this.#hostsFor('c0'), isOver)
    const dice = cluster.random.fork('busy stores')
    while (clock.now() < fromMs + loadMs) {
      for (const { disk } of cluster.machines) {
        disk.isBusy = dice.next() < scenario.busyShare
        disk.slowMs = dice.next() < scenario.slowShare ? requestMs : 0
      }
      simulation.run(clock.now() + busyMs)
    }
    for (const { disk } of cluster.machines) Object.assign(disk, { isBusy: false, slowMs: 0 })
    this.#late.end()
    this.#injector.heal()
    simulation.run(clock.now() + requestMs + replyMsMax)
    Object.assign(this.#periods, calmPeriods)
    Object.assign(this.#gossip, gossipDefaults)
    for (const { host, atMs } of this.#restores.filter(({ atMs }) => atMs > loadMs)) {
      simulation.run(fromMs + atMs)
      // A host with an old disk is silent until it rejoins, and the others may take seconds to suspect it.
      this.#rings.delete(host)
      simulation.run(fromMs + atMs + noticeMs)
    }
  }

  #hostsFor(client: string): readonly string[] {
    const dc = this.datacenterOf(client)
    return this.cluster.machines.filter(machine => machine.dc === dc && !machine.hasLeft).map(({ name }) => name)
  }

  #nextCall(client: string, sinceMs: number): DenseCall | undefined {
    const { keys, keyMs } = this.scenario
    // The keys are left one after the other.
    const place = this.dice.below(keys)
    const key = keyOfText(this.bucket, `k${place}-${Math.floor(sinceMs / keyMs + place / keys)}`)
    this.#keys.add(key)
    const call = this.#subject.call(client, key)
    if (call !== undefined) this.#calls += 1 + (call.others?.length ?? 0)
    return call
  }

  /** Before any read can repair them, the replicas have to become equal, and to lose what is deleted. */
  #heal(): boolean {
    const { cluster } = this
    const isQuiet = cluster.simulation.runUntil(() => this.#unrest() === undefined, healMsMax, 100)
    if (!isQuiet) this.report(...this.#unrest()!)
    return isQuiet
  }

  #unrest(): Parameters<DenseWorld['report']> | undefined {
    const { cluster } = this
    const views = this.#stableRings()?.map(({ view }) => view)
    if (views === undefined) return ['I16', undefined, 'the hosts do not agree on a ring in which all are up']
    const behind = cluster.present.find(({ name }) => this.#toldRevisions.get(name) !== this.#rings.get(name)!.view.revision)
    if (behind !== undefined) return ['I16', undefined, `the coordinator of ${behind.name} does not get the current ring`]
    if (this.#subject.isBusy === true) return ['I34', undefined, 'a clear does not end']
    if (this.#locks?.isBusy === true) return ['it comes to rest', undefined, 'the release of a lock does not end']
    const [differing] = disagreements(cluster, views, views[0]!.replicas)
    if (differing !== undefined) return ['I9', differing.key, differing.text]
    const keeper = cluster.present.find(({ name }) => hintsOnDisk(cluster, name) + owedOnDisk(cluster, name) > 0)
    if (keeper !== undefined) return ['I13', undefined, `${keeper.name} keeps writes for other hosts`]
    for (const key of this.#keys) {
      const record = recordOn(this.ownersOf(key)![0]!, key, views[0]!.partitions)
      const leftover = record && this.#subject.leftoverIn(decodeSiblings(record))
      if (leftover !== undefined) return ['I39', key, `${keyText(key)} keeps ${leftover}: ${recordText(record)}`]
    }
    return undefined
  }

  #readAll(): void {
    const { simulation, clock } = this.cluster
    const [keys, finals, readMs] = [[...this.#keys, ...(this.#locks?.released ?? [])], new Map<Key, string[]>(), clock.now()]
    simulation
      .host('reader')
      .thread('client', { tree: treeOf(finalReader, { hosts: this.#hostsFor('c0'), keys, level: 'all', finals }) })
    simulation.runUntil(() => finals.size === keys.length, readMsMax)
    for (const key of keys) {
      const values = finals.get(key)
      if (values === undefined) this.report('I5', key, `${keyText(key)} cannot be read after healing`)
      else if (this.#keys.has(key)) this.#subject.check(key, values, readMs)
      else this.#locks!.check(key, values)
    }
    this.#feed?.check(new Map([...finals].filter(([key]) => this.#keys.has(key))))
  }
}
