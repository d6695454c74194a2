import { bucketsMax } from '../../actors/ring/bucket-table.ts'
import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import { autoscaler } from '../../actors/moves/autoscaler.ts'
import type { ScaleSettings } from '../../actors/moves/autoscaler-protocol.ts'
import type { WorkBehaviours } from '../../actors/repair/work/work-keeper.ts'
import { type FloorSettings, periodDefaults, type Periods } from '../../actors/ring/periods.ts'
import type { GossipSettings, RunPort, SystemResources } from '../../actors/ring/system-resources.ts'
import { dataTree, systemTree, workBehaviours } from '../../actors/tree.ts'
import { type ThreadResources, storeResources } from '../../actors/vnode/shared/store-resources.ts'
import { ampleRoom, type HostRoom } from '../../model/load/room-gauge.ts'
import { wireCodecs } from '../../actors/wire.ts'
import { codecRegistry } from '../../bus/codec.ts'
import type { LinkWeather, MemoryNetwork } from '../../bus/memory/memory-bus.ts'
import { bucketDefaults, type BucketProperties } from '../../model/bucket-properties.ts'
import { type HostRun, type RunHistory, withRun, withTick } from '../../model/membership/host-run.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { type UseMemory, useMemory } from '../../model/load/use-table.ts'
import { isGone } from '../../model/membership/membership.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import type { SupervisorSpec } from '../../runtime/actor.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { CrashReport } from '../../runtime/supervision/crash.ts'
import type { SeededRandom } from '../../runtime/random.ts'
import type { HostClock, VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { CountingDotClock, type Epoch } from '../../storage/dot-clock.ts'
import { HostIdentity, type IdentityFile } from '../../storage/directory/host-identity.ts'
import { MemoryStore } from '../../storage/simulated/memory-store.ts'
import { type DiskSnapshot, VirtualDisk } from '../../storage/simulated/virtual-disk.ts'
import { memoryMembership, memorySettings } from './memory-host.ts'
import { type SaveOptions, simulatedClusterFile } from './simulated-cluster-file.ts'
import type { SimulatedHost } from './simulated-host.ts'
import { inspectorTree, SizedDisk } from './sized-disk.ts'
import { Simulation } from '../simulation.ts'
import { storedForm } from '../clients/stored-forms.ts'
import type { Placement } from '../../model/ring/teams.ts'

export interface SimulationOptions extends SaveOptions<Machine> {
  readonly seed: number
  /** Number of hosts in each datacenter. */
  readonly hosts: number
  /** Default 1. */
  readonly datacenters?: number
  readonly threads?: number
  readonly partitions?: number
  /** Number of owners of each key; default 3. */
  readonly replicas?: number
  /** Default `teams`, as in the product. */
  readonly placement?: Placement | undefined
  readonly weather?: Partial<LinkWeather>
  /** Whether messages are encoded and decoded; default true. */
  readonly encode?: boolean
  /** See `WorldOptions`. */
  readonly creditBytesMax?: number | undefined
  readonly defaults?: Partial<BucketProperties>
  /** Size limit of a key and its value in bytes; default 10,240, as in the product. */
  readonly pairBytesMax?: number
  /** Whether machines store the same versions in different forms, as real ones do; default false. */
  readonly mixesForms?: boolean
  /** Whether records have to be prefetched; default false. */
  readonly isCold?: boolean
  /** How long a scan takes for each record of a user; default: no time. */
  readonly scanRecordMs?: number | undefined
  /** Of each data thread; default: the product's own. A small one soon fills while the disk hangs. */
  readonly memoryTableBytesMax?: number | undefined
  /** Called for each record written to a store, with the host, the previous record and the new one. */
  readonly onWrite?: (write: StoreWrite) => void
  /** Behaviours for the kinds of repair work; default: the product's own. */
  readonly workBehaviours?: WorkBehaviours
  /** Default: the product's own. Hosts read each member whenever they need it, so a run may change them. */
  readonly periods?: Periods | undefined
  /** Default: the product's own. Like `periods`, a run may change them. */
  readonly gossip?: GossipSettings
  /** Short for `periods` that differ from the product's only in these. */
  readonly floors?: FloorSettings
  /** See `StoreSettings`. With a small budget, few keys overflow the lists. */
  readonly keyListBytes?: number
  /**
   * Uid of the first host; the others follow. Clusters that exchange data, such as by a backup, need different uids. Default
   * 1,000.
   */
  readonly uidFirst?: number
  /** Omitted: the cluster is not scaled. New hosts are started by an actor `HOST.main.host` of the simulation. */
  readonly autoscale?: ScaleSettings
  /** Default 0: the cluster does not heal. */
  readonly healAfterMs?: number
  /** Default false. */
  readonly healToTwo?: boolean
  /** Setting `storage.highWater`; 0: the product's default. Omitted: hosts do not watch their disks, and have no main thread. */
  readonly diskHighWater?: number
  /** The actors of each system thread; default: the product's own. */
  readonly systemTree?: SupervisorSpec
}

export interface StoreWrite {
  readonly machine: Machine
  readonly partition: number
  readonly key: Key
  /** Undefined if there was no record, or it cannot be read. */
  readonly before: Uint8Array | undefined
  /** Undefined if the record was deleted. */
  readonly record: Uint8Array | undefined
}

/** State of a host that outlives its process. */
export interface Machine {
  readonly name: string
  readonly dc: string
  /** Whether it is the first of its datacenter, which creates the ring there. */
  readonly founds: boolean
  /** Changes with each empty disk that the machine gets, and whenever its disk turns out to be an old copy. */
  uid: number
  readonly disk: VirtualDisk
  /** What the host's data threads know of its disk's high-water mark. */
  readonly room: HostRoom
  /** See `SimulationOptions.diskHighWater`. Change it only while its host does not run. */
  highWater: number | undefined
  saved: ClusterState | undefined
  identity: IdentityFile | undefined
  runs: RunHistory
  witnessed: readonly HostRun[]
  /** Number of epochs that its threads have taken. */
  epochs: number
  isRunning: boolean
  /** Whether its host has left the cluster for good. */
  hasLeft: boolean
  /** False if the machine arrives later: see `arrive`. */
  hasCome: boolean
  /** Whether its host waits until a plan that includes it is committed. */
  readonly asksFirst: boolean
  /** Release and wire versions that its host announces when it starts; default: those of this build. */
  version?: string | undefined
  /** Its host's settings; default: those of the cluster. */
  healAfterMs?: number
  healToTwo?: boolean
  /** The setting `replaces`. */
  replaces?: string | undefined
  /** Change them only while its host does not run. */
  settings?: MachineSettings
}

/** Settings in which a host differs from the simulation's. */
export interface MachineSettings {
  /** A mistake: the machine is in `Machine.dc` all the same. */
  readonly dc?: string
  readonly zone?: string
  readonly weight?: number
  readonly partitions?: number
  readonly threads?: number
  readonly defaults?: Partial<BucketProperties>
}

export interface MachineOptions {
  readonly asksFirst?: boolean
  readonly dc?: string
  readonly hasCome?: boolean
}

/** A copy of a machine's whole state, as in a backup. */
export interface MachineSnapshot {
  readonly disk: DiskSnapshot
  readonly saved: ClusterState | undefined
  readonly uid: number
  readonly identity: IdentityFile | undefined
  readonly runs: RunHistory
  readonly witnessed: readonly HostRun[]
}

/** The process of a running host. */
interface Process {
  readonly identity: HostIdentity
  readonly use: UseMemory
  /** The current life of each data thread. */
  readonly threads: Map<number, { readonly resources: ThreadResources; readonly dots: CountingDotClock }>
}

const uidFirstDefault = 1000
/** Higher than all uids of initial disks. */
const uidAfterWipe = 100_000

/** Hosts with the real actors, on virtual time, network and disks. The same seed gives the same history. */
export class SimulatedCluster {
  readonly simulation: Simulation
  readonly machines: Machine[] = []
  readonly #options: SimulationOptions
  readonly #periods: Periods
  readonly #processes = new Map<Machine, Process>()
  /** The highest uid that each machine has had, since a disk that is put back brings an earlier one. */
  readonly #lastUids = new Map<Machine, number>()
  /** Machines whose disks were put back, until their hosts take a new identity. */
  readonly #outdated = new Set<Machine>()
  #hasServedOutdated = false
  #starts = 0

  constructor(options: SimulationOptions) {
    this.#options = options
    const { seed, weather = {}, encode = true, creditBytesMax, floors = periodDefaults.floors } = options
    this.#periods = options.periods ?? { ...periodDefaults, floors }
    this.simulation = new Simulation({ seed, codec: codecRegistry(wireCodecs), encode, creditBytesMax, weather })
    for (let index = 0; index < options.hosts * (options.datacenters ?? 1); index++)
      this.add({ dc: `dc${1 + Math.floor(index / options.hosts)}` })
  }

  get clock(): VirtualClock {
    return this.simulation.clock
  }

  get network(): MemoryNetwork {
    return this.simulation.network
  }

  get random(): SeededRandom {
    return this.simulation.random
  }

  get crashes(): readonly CrashReport[] {
    return this.simulation.crashes
  }

  /** A hash of every message ever sent, and its time. */
  get traceHash(): string {
    return this.simulation.traceHash
  }

  get threads(): number {
    return this.#options.threads ?? 2
  }

  get pairBytesMax(): number {
    return this.#options.pairBytesMax ?? limits.pairBytesDefault
  }

  /** Adds an empty machine that is not running. Its host joins the others when it is started. */
  add({ asksFirst = false, dc = 'dc1', hasCome = true }: MachineOptions = {}): Machine {
    const index = this.machines.length
    const machine: Machine = {
      name: `h${index + 1}`,
      dc,
      founds: this.machines.every(other => other.dc !== dc),
      uid: (this.#options.uidFirst ?? uidFirstDefault) + index,
      disk: this.#options.mixesForms === true ? new VirtualDisk(storedForm(index)) : new VirtualDisk(),
      saved: undefined,
      identity: undefined,
      runs: [],
      witnessed: [],
      epochs: 0,
      isRunning: false,
      hasLeft: false,
      room: { ...ampleRoom },
      highWater: this.#options.diskHighWater,
      hasCome,
      asksFirst
    }
    this.machines.push(machine)
    return machine
  }

  /** @throws {RangeError} no machine has that name */
  machine(name: string): Machine {
    const machine = this.machines.find(candidate => candidate.name === name)
    if (machine === undefined) throw new RangeError(`there is no machine ${name}`)
    return machine
  }

  host(name: string): SimulatedHost {
    return this.simulation.host(this.machine(name).name)
  }

  start(name: string): void {
    if (this.machine(name).hasCome && !this.isGone(name)) this.startAnyway(name)
  }

  /** Starts a host even if it was removed. */
  startAnyway(name: string): void {
    const machine = this.machine(name)
    if (machine.isRunning) return
    machine.isRunning = true
    const dice = this.random.fork(`identity/${++this.#starts}`)
    const identity = new HostIdentity(machine.identity, file => (machine.identity = file), {
      cluster: 'simulated',
      name,
      randomUint32: () => dice.below(2 ** 32),
      newUid: () => machine.uid,
      wallMs: () => this.host(name).wallMs
    })
    this.#processes.set(machine, { identity, use: useMemory(bucketsMax, this.#threadsOf(machine)), threads: new Map() })
    machine.runs = withRun(machine.runs, `run-${this.#starts}`)
    this.#startThreads(machine)
  }

  #startThreads(machine: Machine): void {
    this.#startSystem(machine)
    for (let thread = 0; thread < this.#threadsOf(machine); thread++) this.#startData(machine, thread)
    this.#startMain(machine)
  }

  #startMain({ name, highWater, disk, room }: Machine): void {
    if (highWater === undefined) return
    this.host(name).thread('main', { resources: clock => new SizedDisk(disk, room, highWater, clock), tree: inspectorTree })
  }

  /** Gives a machine's disk a size, whether or not its host runs. @throws {Error} its host does not watch the disk */
  resize(name: string, bytes: number): void {
    const { disk, highWater } = this.machine(name)
    if (highWater === undefined) throw new Error(`${name} does not watch its disk: set the option diskHighWater`)
    disk.bytes = bytes
  }

  /** Stops the host cleanly, like SIGTERM. A thread with writes in flight ends as if it were killed. */
  stop(name: string): void {
    const machine = this.machine(name)
    const process = this.#processes.get(machine)
    if (process === undefined) return
    const lasts = new Map<number, Epoch>()
    for (const [thread, { resources, dots }] of process.threads) {
      if (dots.last === undefined || resources.store.figures().memoryTablePairs > 0) continue
      lasts.set(thread, dots.last)
    }
    machine.disk.flush()
    this.kill(name, false)
    process.identity.close(lasts)
  }

  /** Starts the host of a machine that was to arrive later. */
  arrive(name: string): void {
    this.machine(name).hasCome = true
    this.start(name)
  }

  /** Whether its host has left or was removed. Such a host is not restarted, unless healing took it out. */
  isGone(name: string): boolean {
    const machine = this.machine(name)
    const { hasLeft } = machine
    const uid = this.#lastUidOf(machine)
    return (
      hasLeft ||
      this.machines.some(({ saved }) =>
        saved?.members.some(member => member.uid === uid && isGone(member.state) && !member.isHealed)
      )
    )
  }

  /** Machines whose hosts belong to the cluster. */
  get present(): readonly Machine[] {
    return this.machines.filter(({ name, hasCome }) => hasCome && !this.isGone(name))
  }

  /** Kills the host, like SIGKILL. Written data stays, unless the power fails as well. */
  kill(name: string, losesPower: boolean): void {
    const machine = this.machine(name)
    if (!machine.isRunning) return
    machine.isRunning = false
    this.#hasServedOutdated = this.hasServedOutdated
    this.#processes.delete(machine)
    this.host(name).kill()
    if (losesPower) machine.disk.losePower()
    else machine.disk.killProcess()
  }

  /** A worker thread crashes, and its host restarts it at once. Uncommitted data is lost, and the thread takes a new epoch. */
  restartThread(name: string, thread: string): void {
    const machine = this.machine(name)
    if (!machine.isRunning) return
    this.host(name).endThread(thread)
    if (thread === 'system') this.#startSystem(machine)
    else this.#startData(machine, Number(thread.slice('data-'.length)))
  }

  backUp(name: string): MachineSnapshot {
    const { disk, saved, uid, identity, runs, witnessed } = this.machine(name)
    return { disk: disk.snapshot(), saved, uid, identity, runs, witnessed }
  }

  /** Puts the whole disk back, with the host's identity. The host must not be running, and is not told. */
  restore(name: string, snapshot: MachineSnapshot): void {
    const machine = this.machine(name)
    if (machine.isRunning) throw new Error(`${name} is running: kill it before its disk is restored`)
    machine.disk.restore(snapshot.disk)
    const { saved, uid, identity, runs, witnessed } = snapshot
    Object.assign(machine, { saved, uid, identity, runs, witnessed })
    this.#outdated.add(machine)
  }

  /** Whether a host has ever answered as an owner with a disk that was put back, because no other host told it in time. */
  get hasServedOutdated(): boolean {
    const threads = [...this.#outdated].flatMap(machine => [...(this.#processes.get(machine)?.threads.values() ?? [])])
    return this.#hasServedOutdated || threads.some(({ resources }) => resources.shared.ring.epoch !== '')
  }

  /** Replaces the disk by an empty one, which makes the host of this name a new host. It must not be running. */
  wipe(name: string): void {
    const machine = this.machine(name)
    if (machine.isRunning) throw new Error(`${name} is running: kill it before its disk is taken away`)
    machine.disk.wipe()
    machine.saved = undefined
    machine.identity = undefined
    machine.runs = []
    machine.witnessed = []
    this.#takeUid(machine)
  }

  #lastUidOf(machine: Machine): number {
    return this.#lastUids.get(machine) ?? machine.uid
  }

  #takeUid(machine: Machine): void {
    this.#hasServedOutdated = this.hasServedOutdated
    this.#outdated.delete(machine)
    machine.uid = this.#lastUidOf(machine) + uidAfterWipe
    this.#lastUids.set(machine, machine.uid)
  }

  #runPortOf(machine: Machine): RunPort {
    const process = this.#processes.get(machine)
    return {
      history: () => machine.runs,
      witnessed: machine.witnessed,
      tick(witnessed) {
        const { full, failing, slowMs } = machine.disk
        if (!full && !failing && Number.isFinite(slowMs)) Object.assign(machine, { runs: withTick(machine.runs), witnessed })
      },
      outdated: () =>
        this.simulation.at(this.clock.now(), () => {
          if (process === undefined || this.#processes.get(machine) !== process) return
          this.#takeUid(machine)
          process.identity.renew()
          this.host(machine.name).kill()
          machine.disk.killProcess()
          this.#startThreads(machine)
        }),
      // No simulated machine has a copy running beside it, or belongs to another cluster. So this counts as a crash.
      refused(why) {
        throw new Error(`${machine.name} was refused: ${why}`)
      }
    }
  }

  client<R>(name: string, resources: R): ActorSystem<R> {
    return this.simulation.host(name).thread('client', { resources: () => resources })
  }

  #threadsOf({ settings }: Machine): number {
    return settings?.threads ?? this.threads
  }

  #defaults({ settings }: Machine): BucketProperties {
    return { ...bucketDefaults, ...this.#options.defaults, ...settings?.defaults }
  }

  #startSystem(machine: Machine): void {
    const { name, dc } = machine
    const { partitions = this.#options.partitions ?? 16, defaults, ...own } = machine.settings ?? {}
    const resources = (clock: HostClock): SystemResources => ({
      clusterName: 'simulated',
      ...memoryMembership(
        { name, uid: machine.uid, dc, threads: this.threads, version: machine.version ?? versionWithRange('0'), ...own },
        partitions,
        defaults?.n ?? this.#options.replicas,
        this.#options.placement ?? 'teams'
      ),
      joins: machine.name !== 'h1' || machine.uid > uidAfterWipe,
      // Once the host is a member, it does not need a plan any more.
      ...(machine.asksFirst && machine.saved === undefined && machine.uid < uidAfterWipe ? { asksFirst: true } : {}),
      foundsDatacenter: machine.founds,
      replaces: machine.replaces,
      defaults: this.#defaults(machine),
      clusterFile: simulatedClusterFile(machine, clock, this.#options),
      run: this.#runPortOf(machine),
      epochs: this.#processes.get(machine)!.identity,
      healAfterMs: machine.healAfterMs ?? this.#options.healAfterMs ?? 0,
      healToTwo: machine.healToTwo ?? this.#options.healToTwo ?? false,
      left: isHealed => {
        if (isHealed) return this.#joinAgain(machine)
        if (machine.hasLeft) return
        machine.hasLeft = true
        this.simulation.at(this.clock.now(), () => {
          // The process ends cleanly, and flushes what it has written.
          machine.disk.flush()
          this.kill(machine.name, false)
        })
      },
      periods: this.#periods,
      ...(machine.highWater !== undefined && { diskHighWater: machine.highWater }),
      ...(this.#options.gossip && { gossip: this.#options.gossip }),
      ...(this.#options.autoscale === undefined ? {} : { autoscale: this.#options.autoscale })
    })
    this.host(machine.name).thread('system', { resources, tree: this.#options.systemTree ?? systemTree(this.#behaviours()) })
  }

  /** A host that healing took out starts over with an empty disk. */
  #joinAgain(machine: Machine): void {
    const process = this.#processes.get(machine)
    this.simulation.at(this.clock.now(), () => {
      if (this.#processes.get(machine) !== process) return
      this.kill(machine.name, false)
      this.wipe(machine.name)
      this.start(machine.name)
    })
  }

  #behaviours(): WorkBehaviours {
    const { workBehaviours: given = workBehaviours, autoscale } = this.#options
    return autoscale === undefined ? given : { ...given, scale: autoscaler }
  }

  #startData(machine: Machine, thread: number): void {
    // Before a real thread starts, recovery has moved its log durably to the table. So it reads nothing that a power cut could undo.
    machine.disk.flush()
    const resources = (clock: HostClock): ThreadResources => {
      const store = this.#store(machine, clock)
      const { identity, use, threads } = this.#processes.get(machine)!
      const take = (): Epoch => {
        machine.epochs++
        return identity.takeEpoch(thread)
      }
      const dots = dotClockOf(take, identity, store, clock)
      const settings = {
        ...memorySettings(this.#defaults(machine), this.pairBytesMax, false),
        keyListBytes: this.#options.keyListBytes,
        periods: this.#periods
      }
      const keeping = { partition: thread, era: identity.listEra }
      const share = { memory: use, thread, clockOffsetMs: this.clock.now() - clock.now() }
      const resources = storeResources(store, dots, settings, keeping, undefined, undefined, share)
      threads.set(thread, { resources, dots })
      return { ...resources, shared: { ...resources.shared, room: machine.room } }
    }
    this.host(machine.name).thread(`data-${thread}`, { resources, tree: dataTree(undefined), turnMsMax: limits.dataTurnMsMax })
  }

  #store(machine: Machine, clock: HostClock): MemoryStore {
    const { onWrite, isCold, scanRecordMs, memoryTableBytesMax = limits.memoryTableBytesMax } = this.#options
    const dice = isCold === true ? this.random.fork(`prefetch/${machine.name}/${this.#starts}`) : undefined
    return new MemoryStore({
      disk: machine.disk,
      schedule: (delayMs, work) => void clock.after(delayMs, work),
      commitMs: 0.2,
      flushMs: 1,
      scanRecordMs,
      memoryTableBytesMax,
      prefetchMs: dice && (() => prefetchMsMax * dice.next() ** 4),
      ...(onWrite === undefined
        ? {}
        : { onWrite: (partition, key, before, record) => onWrite({ machine, partition, key, before, record }) })
    })
  }
}

/** Most prefetches are much quicker. */
const prefetchMsMax = 20

/** Delay until an epoch is on disk, as with a real host's identity file. */
const epochMs = 2

function dotClockOf(take: () => Epoch, identity: HostIdentity, store: MemoryStore, clock: HostClock): CountingDotClock {
  return new CountingDotClock(take(), {
    failures: () => store.failures,
    now: () => clock.now(),
    renew: given => void clock.after(epochMs, () => given(take())),
    reserve: reached => void clock.after(epochMs, () => identity.reserve(reached))
  })
}
