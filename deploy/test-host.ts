import type { HostMessage, HostReply } from '../actors/membership/host-protocol.ts'
import type { SystemResources } from '../actors/ring/system-resources.ts'
import { dataTree, systemTree, userKeeperSpec, workBehaviours } from '../actors/tree.ts'
import { storeResources } from '../actors/vnode/shared/store-resources.ts'
import { wireCodecs } from '../actors/wire.ts'
import { eventRelaySpec } from '../api/client/watches/local-watches.ts'
import { type Bus, type Ref, threadAddressOf } from '../bus/bus.ts'
import { codecRegistry } from '../bus/codec.ts'
import { MemoryNetwork } from '../bus/memory/memory-bus.ts'
import type { UserTable } from '../model/access/user-table.ts'
import { bucketDefaults } from '../model/bucket-properties.ts'
import { fault } from '../model/fault.ts'
import { versionWithRange } from '../model/wire-version.ts'
import type { Behaviour, SupervisorSpec } from '../runtime/actor.ts'
import { ActorSystem } from '../runtime/actor-system.ts'
import type { Clock } from '../runtime/time/clock.ts'
import { silentLog } from '../runtime/log.ts'
import { MetricRegistry } from '../runtime/metrics/metrics.ts'
import { systemRandom } from '../runtime/random.ts'
import { memoryMembership, memorySettings } from '../simulation/cluster/memory-host.ts'
import { CountingDotClock } from '../storage/dot-clock.ts'
import { HostIdentity } from '../storage/directory/host-identity.ts'
import { MemoryStore } from '../storage/simulated/memory-store.ts'
import { VirtualDisk } from '../storage/simulated/virtual-disk.ts'
import { version } from './version.ts'

const cluster = 'carillon'
const partitions = 8

/**
 * Starts the actors of one host on this thread, with a network and a disk in memory.
 * @returns the bus for the host's store
 */
export function startTestHost(host: string, clock: Clock, pairBytesMax: number): Bus {
  const schedule = (delayMs: number, work: () => void): void => void clock.after(delayMs, work)
  const network = new MemoryNetwork({ schedule, now: () => clock.now(), random: Math.random, codec: codecRegistry(wireCodecs) })
  const random = systemRandom()
  const threads: ActorSystem[] = []
  const start = (thread: string, resources: unknown, tree: SupervisorSpec): void => {
    const bus = network.bus(threadAddressOf(host, thread))
    const system = new ActorSystem({ host, thread, clock, random, bus, resources, log: silentLog, metrics: new MetricRegistry() })
    system.start(tree)
    threads.push(system)
  }
  const identity = new HostIdentity(undefined, () => {}, {
    cluster: cluster,
    name: host,
    randomUint32: () => Math.floor(Math.random() * 2 ** 32),
    wallMs: () => clock.wallMs()
  })
  let users: UserTable = {}
  const resources: SystemResources = {
    ...memoryMembership({ name: host, uid: identity.uid, dc: 'dc1', threads: 1, version: versionWithRange(version) }, partitions),
    clusterName: cluster,
    joins: false,
    foundsDatacenter: true,
    defaults: bucketDefaults,
    clusterFile: { load: () => undefined, save() {} },
    users: { load: () => users, save: () => undefined, use: table => (users = table), inUse: () => users }
  }
  start('system', resources, systemTree(workBehaviours, [userKeeperSpec]))
  const store = new MemoryStore({ disk: new VirtualDisk(), schedule, commitMs: 0, flushMs: 0 })
  const dots = new CountingDotClock(identity.takeEpoch(0))
  start(
    'data-0',
    storeResources(store, dots, memorySettings(bucketDefaults, pairBytesMax, true)),
    dataTree(undefined, eventRelaySpec)
  )
  const children = [{ type: 'actor', name: 'host', behaviour: inspector }] as const
  start('main', threads, { type: 'supervisor', name: 'main', strategy: 'one-for-one', intensity: 5, periodMs: 30_000, children })
  return network.bus(threadAddressOf(host, 'api'))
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
    } else {
      const why = 'a test store has no process or machine of its own to ask: use openStore or startHost for this request'
      reply({ kind: 'refused', fault: fault('bad_request', why), epoch: '' })
    }
  }
}
