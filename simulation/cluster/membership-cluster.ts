import type { BucketTable } from '../../actors/ring/bucket-table.ts'
import { gossipAgent } from '../../actors/membership/gossip-agent.ts'
import type { ClusterShape, ClusterState, GossipMessage, SeenMember } from '../../actors/membership/gossip-protocol.ts'
import { type GossipSettings, gossipDefaults, type SystemResources } from '../../actors/ring/system-resources.ts'
import { wireCodecs } from '../../actors/wire.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import { type LinkWeather, type MemoryBus, MemoryNetwork } from '../../bus/memory/memory-bus.ts'
import { bucketDefaults } from '../../model/bucket-properties.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import type { HostState, Member } from '../../model/membership/membership.ts'
import { arrivalOf, membershipEpoch, movingNow } from '../../model/moves/ring-change.ts'
import type { Behaviour, SupervisorSpec } from '../../runtime/actor.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import type { CrashReport } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import { silentLog } from '../../runtime/log.ts'
import { silentMetrics } from '../../runtime/metrics/metrics.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { type HostClock, VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { watchCrashes } from '../checks/crash-watch.ts'

export interface MembershipOptions {
  readonly seed: number
  readonly hosts: number
  readonly weather?: Partial<LinkWeather>
  readonly settings?: Partial<GossipSettings>
  /**
   * All hosts know each other from the start, as after a restart of all. Otherwise the first founds the cluster, and the others
   * join it.
   */
  readonly areMembers?: boolean
  readonly log?: (host: string) => Log
}

/** A host changed its view of another host. */
export interface Opinion {
  readonly atMs: number
  readonly of: string
  readonly uid: number
  readonly by: string
  readonly state: HostState
}

export interface MembershipHost {
  readonly name: string
  uid: number
  route: string
  /** Release of the host and its versions of the wire protocol, as in its row. */
  version: string
  saved: ClusterState | undefined
  lives: number
  /** Whether it has announced that it stops. */
  isAside?: boolean
  running: { readonly clock: HostClock; readonly bus: MemoryBus } | undefined
  /** Last view that its ring keeper received. */
  view: readonly SeenMember[]
  cluster: ClusterShape | undefined
  table: BucketTable
  /** Sends a message to its gossip agent. It has no effect while the host is down. */
  tells: (message: GossipMessage) => void
}

type KeeperMessage =
  | { readonly kind: 'members'; readonly members: readonly SeenMember[]; readonly cluster: ClusterShape }
  | { readonly kind: 'buckets'; readonly table: BucketTable }

const shape: ClusterShape = { id: '0123456789abcdef', partitions: 16, replicas: 3, placement: 'spread' }

/** Takes the ring keeper's place, and records its messages. */
type Take = (message: KeeperMessage) => void
const keeper: Behaviour<Take, KeeperMessage, Take> = {
  kind: 'ring-keeper',
  start: take => take,
  receive: (take, message) => take(message)
}

/** Only the gossip agents of a cluster, on virtual time. The same seed gives the same history. */
export class MembershipCluster {
  readonly clock = new VirtualClock()
  readonly network: MemoryNetwork
  readonly hosts = new Map<string, MembershipHost>()
  readonly crashes: CrashReport[] = []
  /** Called when a host changes its view of another. */
  onOpinion: ((opinion: Opinion) => void) | undefined = undefined
  readonly #random: SeededRandom
  readonly #options: MembershipOptions
  #lastStates = new Map<string, Map<number, HostState>>()

  constructor(options: MembershipOptions) {
    this.#options = options
    this.#random = new SeededRandom(options.seed)
    const chance = this.#random.fork('network')
    const links = this.clock.host('network')
    this.network = new MemoryNetwork({
      schedule: (delayMs, fn) => this.clock.schedule(delayMs, links, fn),
      now: () => this.clock.now(),
      random: () => chance.next(),
      codec: codecRegistry(wireCodecs),
      ...(options.weather === undefined ? {} : { weather: options.weather })
    })
    for (let index = 0; index < options.hosts; index++) this.add(`h${index + 1}`, 1001 + index)
    if (options.areMembers === true) {
      const members = [...this.hosts.values()].map((host, seat) => ({ ...rowOf(host, 2), seat }))
      const seen = membershipEpoch(members)
      // The state after every host has started. Otherwise this would test a restart of all hosts.
      const rows = members.map(member => ({ ...member, seen, heartbeat: 2 }))
      for (const [index, host] of [...this.hosts.values()].entries()) {
        const own = { ...(members[index] as Member), incarnation: 1 }
        host.saved = { cluster: shape, members: rows.map(row => (row.uid === host.uid ? own : row)), table: {} }
      }
    }
  }

  add(name: string, uid: number): MembershipHost {
    const host: MembershipHost = {
      name,
      uid,
      route: `${name}:6222`,
      version: versionWithRange('0.1.0'),
      saved: undefined,
      lives: 0,
      running: undefined,
      view: [],
      cluster: undefined,
      table: {},
      tells: () => {}
    }
    this.hosts.set(name, host)
    return host
  }

  host(name: string): MembershipHost {
    const host = this.hosts.get(name)
    if (host === undefined) throw new RangeError(`there is no host ${name}`)
    return host
  }

  get names(): string[] {
    return [...this.hosts.keys()]
  }

  startAll(): void {
    for (const name of this.hosts.keys()) this.start(name)
  }

  start(name: string): void {
    const host = this.host(name)
    if (host.running !== undefined) throw new Error(`${name} is already running`)
    host.lives++
    host.isAside = false
    const address = threadAddressOf(name, 'system')
    const clock = this.clock.host(name)
    const bus = this.network.bus(address)
    const resources: SystemResources = {
      clusterName: 'simulated',
      self: rowOf(host, 1),
      birthShape: { partitions: shape.partitions, replicas: shape.replicas, placement: shape.placement },
      joins: name !== 'h1',
      defaults: bucketDefaults,
      clusterFile: {
        load: () => host.saved,
        save(state, done) {
          host.saved = state
          done(undefined)
        }
      },
      isAside: () => host.isAside === true,
      gossip: { ...gossipDefaults, ...this.#options.settings }
    }
    const system = new ActorSystem<SystemResources>({
      host: name,
      thread: 'system',
      clock,
      random: this.#random.fork(`${name}/${host.lives}`),
      bus,
      resources,
      log: this.#options.log?.(name) ?? silentLog,
      metrics: silentMetrics,
      incarnationBase: host.lives * 1_000_000,
      onCrash: watchCrashes(this.clock, this.crashes)
    })
    host.running = { clock, bus }
    host.tells = message => {
      const agent = system.lookup<GossipMessage>('gossip-agent')
      if (agent !== undefined) system.signal(agent, message)
    }
    const take: Take = message => this.#onKeeperMessage(host, message)
    const tree: SupervisorSpec = {
      type: 'supervisor',
      name: 'system',
      strategy: 'rest-for-one',
      intensity: 5,
      periodMs: 30_000,
      children: [
        { type: 'actor', name: 'ring-keeper', behaviour: keeper, args: take },
        { type: 'actor', name: 'gossip-agent', behaviour: gossipAgent }
      ]
    }
    system.start(tree)
  }

  /** Kills the host, like SIGKILL. */
  kill(name: string): void {
    const host = this.host(name)
    if (host.running === undefined) return
    this.network.detach(threadAddressOf(name, 'system'))
    host.running.clock.end()
    host.running = undefined
  }

  /** The host loses its disk, and is a new host after its next start. */
  wipe(name: string, uid: number): void {
    this.kill(name)
    const host = this.host(name)
    host.uid = uid
    host.saved = undefined
    host.view = []
  }

  run(ms: number): void {
    this.clock.advance(ms)
  }

  /** @returns whether `holds` became true within `withinMs` */
  until(holds: () => boolean, withinMs: number, everyMs = 20): boolean {
    const endMs = this.clock.now() + withinMs
    while (!holds()) {
      if (this.clock.now() >= endMs) return false
      this.clock.advance(everyMs)
    }
    return true
  }

  get running(): MembershipHost[] {
    return [...this.hosts.values()].filter(host => host.running !== undefined)
  }

  /** State of host `of` as seen by host `by`. If several hosts had that name, the latest one counts. */
  stateOf(by: string, of: string): HostState | undefined {
    const rows = this.host(by).view.filter(member => member.name === of && !member.isReplaced)
    return rows.sort((a, b) => b.incarnation - a.incarnation)[0]?.seenState
  }

  /** Whether all running hosts see exactly the running ones as up, and agree on the membership. */
  isConverged(): boolean {
    const { running } = this
    const alive = new Set(running.map(host => host.uid))
    let epoch: string | undefined
    for (const { view, uid } of running) {
      let up = 0
      for (const member of view) {
        if (member.uid === uid && member.seen !== (epoch ??= member.seen)) return false
        if (member.seenState === 'up' && !alive.has(member.uid)) return false
        if (member.seenState === 'up') up++
      }
      if (up !== running.length) return false
    }
    return true
  }

  /** Replaces the transfer agent. There is no data to fetch, so hosts arrive as soon as everyone knows of them. */
  #arrive(host: MembershipHost): void {
    const here = host.view.filter(({ seenState }) => seenState === 'up' || seenState === 'leaving' || seenState === 'joining')
    const moving = movingNow(host.view)
    if (moving === undefined) return
    const epoch = membershipEpoch(host.view)
    const arrival = arrivalOf(epoch, moving.subject.uid)
    const self = here.find(member => member.uid === host.uid)
    if (self === undefined || self.arrived === arrival || here.some(member => member.seen !== epoch)) return
    host.tells({ kind: 'arrived', epoch: arrival })
  }

  #onKeeperMessage(host: MembershipHost, message: KeeperMessage): void {
    if (message.kind === 'buckets') {
      host.table = message.table
      return
    }
    host.view = message.members
    host.cluster = message.cluster
    this.#arrive(host)
    if (this.onOpinion === undefined) return
    let before = this.#lastStates.get(host.name)
    if (before === undefined) this.#lastStates.set(host.name, (before = new Map()))
    for (const { name, uid, seenState } of message.members) {
      if (before.get(uid) === seenState) continue
      before.set(uid, seenState)
      this.onOpinion({ atMs: this.clock.now(), of: name, uid, by: host.name, state: seenState })
    }
  }
}

function rowOf(host: MembershipHost, incarnation: number): Member {
  return {
    name: host.name,
    uid: host.uid,
    incarnation,
    state: 'up',
    standing: 'up',
    dc: 'dc1',
    zone: 'z1',
    weight: 1,
    heartbeat: 0,
    // Without data threads, no ring has to settle.
    threads: 0,
    http: `http://${host.name}:7070`,
    nats: `nats://${host.name}:4222`,
    route: host.route,
    version: host.version,
    pid: 1,
    seen: '',
    arrived: ''
  }
}
