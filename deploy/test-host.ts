import type { HostMessage, HostReply } from '../actors/membership/host-protocol.ts'
import type { SystemResources } from '../actors/ring/system-resources.ts'
import { dataTree, systemTree, userKeeperSpec, workBehaviours } from '../actors/tree.ts'
import { storeResources, type ThreadResources } from '../actors/vnode/shared/store-resources.ts'
import { wireCodecs } from '../actors/wire.ts'
import { eventRelaySpec } from '../api/client/watches/local-watches.ts'
import { type Bus, type Ref, type ThreadAddress, threadAddressOf } from '../bus/bus.ts'
import { codecRegistry } from '../bus/codec.ts'
import { MemoryNetwork } from '../bus/memory/memory-bus.ts'
import type { UserTable } from '../model/access/user-table.ts'
import { bucketDefaults } from '../model/bucket-properties.ts'
import { fault } from '../model/fault.ts'
import type { Member } from '../model/membership/membership.ts'
import { versionWithRange } from '../model/wire-version.ts'
import type { Behaviour, SupervisorSpec } from '../runtime/actor.ts'
import { ActorSystem } from '../runtime/actor-system.ts'
import type { Clock } from '../runtime/time/clock.ts'
import { silentLog } from '../runtime/log.ts'
import { MetricRegistry } from '../runtime/metrics/metrics.ts'
import { type Random, systemRandom } from '../runtime/random.ts'
import { memoryMembership, memorySettings } from '../simulation/cluster/memory-host.ts'
import { CountingDotClock } from '../storage/dot-clock.ts'
import { HostIdentity } from '../storage/directory/host-identity.ts'
import { MemoryStore } from '../storage/simulated/memory-store.ts'
import { VirtualDisk } from '../storage/simulated/virtual-disk.ts'
import { version } from './version.ts'

const cluster = 'carillon'

export interface MemoryHostOptions extends Pick<SystemResources, 'joins' | 'foundsDatacenter'> {
  readonly member: Pick<Member, 'name'> & Partial<Member>
  readonly partitions: number
  readonly pairBytesMax: number
  readonly clock: Clock
  readonly random: Random
  readonly systemTree: SupervisorSpec
  readonly dataTree: SupervisorSpec
  busOf(thread: ThreadAddress): Bus
}

export interface MemoryHost {
  readonly system: SystemResources
  readonly data: ThreadResources
  readonly disk: VirtualDisk
  readonly threads: readonly ActorSystem[]
  startThread(thread: string, resources: unknown, tree: SupervisorSpec): void
}

/**
 * Starts a cluster of one host, with a network in memory.
 * @returns the bus for the host's store
 */
export function startTestHost(host: string, clock: Clock, pairBytesMax: number): Bus {
  const schedule = (delayMs: number, work: () => void): void => void clock.after(delayMs, work)
  const network = new MemoryNetwork({ schedule, now: () => clock.now(), random: Math.random, codec: codecRegistry(wireCodecs) })
  startMemoryHost({
    member: { name: host },
    joins: false,
    foundsDatacenter: true,
    partitions: 8,
    pairBytesMax,
    clock,
    random: systemRandom(),
    systemTree: systemTree(workBehaviours, [userKeeperSpec]),
    dataTree: dataTree(undefined, eventRelaySpec),
    busOf: thread => network.bus(thread)
  })
  return network.bus(threadAddressOf(host, 'api'))
}

/** Starts the actors of one host on this thread, with a disk in memory. */
export function startMemoryHost(options: MemoryHostOptions): MemoryHost {
  const { member, joins, foundsDatacenter = false, partitions, pairBytesMax, clock, random } = options
  const { name: host, uid } = member
  const threads: ActorSystem[] = []
  const start = (thread: string, resources: unknown, tree: SupervisorSpec): void => {
    const bus = options.busOf(threadAddressOf(host, thread))
    const system = new ActorSystem({ host, thread, clock, random, bus, resources, log: silentLog, metrics: new MetricRegistry() })
    system.start(tree)
    threads.push(system)
  }
  const identity = new HostIdentity(undefined, () => {}, {
    cluster: cluster,
    name: host,
    randomUint32: () => random.below(2 ** 32),
    ...(uid !== undefined && { newUid: () => uid }),
    wallMs: () => clock.wallMs()
  })
  let users: UserTable = {}
  const usual = { name: host, uid: identity.uid, dc: 'dc1', threads: 1, version: versionWithRange(version) }
  const membership = memoryMembership(usual, partitions)
  const system: SystemResources = {
    ...membership,
    self: { ...membership.self, ...member },
    clusterName: cluster,
    joins,
    foundsDatacenter,
    defaults: bucketDefaults,
    clusterFile: { load: () => undefined, save: (_, done) => done(undefined) },
    users: { load: () => users, save: (_, done) => done(undefined), use: table => (users = table), inUse: () => users }
  }
  start('system', system, options.systemTree)
  const disk = new VirtualDisk()
  const store = new MemoryStore({ disk, schedule: (delayMs, work) => void clock.after(delayMs, work), commitMs: 0, flushMs: 0 })
  const dots = new CountingDotClock(identity.takeEpoch(0))
  const data = storeResources(store, dots, memorySettings(bucketDefaults, pairBytesMax, true))
  start('data-0', data, options.dataTree)
  const children = [{ type: 'actor', name: 'host', behaviour: inspector }] as const
  start('main', threads, { type: 'supervisor', name: 'main', strategy: 'one-for-one', intensity: 5, periodMs: 30_000, children })
  return { system, data, disk, threads, startThread: start }
}

/** Answers requests about the whole host, and refuses those that need a process or a machine. */
const inspector: Behaviour<undefined, HostMessage, undefined, readonly ActorSystem[]> = {
  kind: 'host-inspector',
  start: () => undefined,
  receive(_, message, context) {
    if (!('replyTo' in message)) return
    const { host } = context
    const reply = (answer: HostReply): void => context.send(message.replyTo as Ref<HostReply>, answer)
    const children = context.resources.map(thread => thread.describe())
    if (message.kind === 'describe-host') {
      const tree = { ...children.at(-1)!, name: host, kind: 'host', children }
      reply({ kind: 'host-description', host, tree, readiness: { ready: true, serves: true, missing: [] } })
    } else if (message.kind === 'collect-metrics') {
      const metrics = context.resources.map(thread => (thread.metrics as MetricRegistry).snapshot())
      void import('../runtime/metrics/prometheus.ts')
        .then(({ prometheusText }) => prometheusText(metrics))
        .then(text => reply({ kind: 'host-metrics', host, text }))
        .catch((error: Error) => reply({ kind: 'refused', fault: fault('unavailable', error.message), epoch: '' }))
    } else {
      const why =
        'this request reports on a process or machine, which a test store does not have: use openStore or startHost for this request'
      reply({ kind: 'refused', fault: fault('bad_request', why), epoch: '' })
    }
  }
}
