import { gossipAgentOf, type GossipMessage } from '../actors/membership/gossip-protocol.ts'
import type { HostMessage } from '../actors/membership/host-protocol.ts'
import { autoscaler } from '../actors/moves/autoscaler.ts'
import type { ScaleSettings } from '../actors/moves/autoscaler-protocol.ts'
import { periodDefaults } from '../actors/ring/periods.ts'
import {
  type EpochsPort,
  gossipDefaults,
  type RunPort,
  type SystemResources,
  type UsersFile
} from '../actors/ring/system-resources.ts'
import { systemTree, userKeeperSpec, workBehaviours } from '../actors/tree.ts'
import { refTo, addressOf, type Ref, threadAddressOf } from '../bus/bus.ts'
import type { UserTable } from '../model/access/user-table.ts'
import { versionWithRange } from '../model/wire-version.ts'
import { logOf, logOfActors } from '../ops/log/log-parts.ts'
import { ActorSystem } from '../runtime/actor-system.ts'
import { MetricRegistry } from '../runtime/metrics/metrics.ts'
import { systemRandom } from '../runtime/random.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import { runThread } from '../runtime/threads/worker-thread.ts'
import { spareAddressSpace } from '../storage/table/address-space.ts'
import { storageFault } from '../storage/storage-fault.ts'
import type { HostSettings } from './configuration/configuration-schema.ts'
import { foundsCluster, runPortIn } from './disk/cluster-file.ts'
import { FileWriter } from './disk/file-writer.ts'
import { ThreadOperations } from './inspection/thread-operations.ts'
import { usersChanged } from './security/host-users.ts'
import { usersFileIn } from './security/users-file.ts'
import { epochsSettled } from './threads/epoch-port.ts'
import { serveCommands } from './threads/command-protocol.ts'
import { breakThread } from './threads/fault-injection.ts'
import { threadBus } from './threads/thread-bus.ts'
import { bucketDefaultsOf, renewTls, type SystemThreadSettings } from './threads/thread-settings.ts'
import { HeldDirectory } from '../storage/directory/held-directory.ts'
import { stateFile } from '../storage/directory/state-files.ts'
import { HeldClusterFile } from './disk/held-cluster-file.ts'
import { keepFiles } from './disk/kept-files.ts'
import type { Log } from '../runtime/log.ts'

const shrinkBelow = 0.7
const growLooks = 3
const shrinkLooks = 12
/** How long to wait for a requested host. Some machines have to be provisioned first. */
const waitMs = 900_000
/** How long the autoscaler rests after an operator aborted its plan. */
const vetoMs = 900_000

/** @returns undefined if the cluster is not scaled automatically */
function scaleSettingsOf(host: HostSettings): ScaleSettings | undefined {
  if (host.autoscale === 'off') return undefined
  return {
    hostsMin: host.autoscaleHostsMin,
    hostsMax: host.autoscaleHostsMax,
    targets: {
      utilization: host.autoscaleUtilization,
      cpu: host.autoscaleCpu,
      requestsPerSecond: host.autoscaleRequests,
      p99Ms: host.autoscaleP99Ms,
      disk: host.autoscaleDisk
    },
    shrinkBelow,
    growLooks,
    shrinkLooks,
    cooldownMs: host.autoscaleCooldownMs,
    waitMs,
    vetoMs,
    stopsLastOnly: host.autoscaleRemoves === 'highest',
    periodMs: host.autoscalePeriodMs
  }
}

function keepOwnFiles(
  data: string,
  log: Log,
  metrics: MetricRegistry
): { clusterFile: HeldClusterFile; writer: FileWriter; stopKeeping: () => Promise<void> } {
  const held = new HeldDirectory(data)
  const writer = new FileWriter()
  const clusterFile = new HeldClusterFile(data, held, writer)
  let isFailureLogged = false
  const failed = (error: string): void => {
    if (!isFailureLogged)
      log.error({ error }, 'the data directory is available again, but the member list cannot be saved: retrying')
    isFailureLogged = true
  }
  const saves = { isBusy: () => writer.isBusy, catchUp: () => clusterFile.catchUp(failed) }
  const stop = keepFiles(held, [stateFile(data, 'cluster'), stateFile(data, 'users')], log, metrics, saves)
  const stopKeeping = async (): Promise<void> => {
    await writer.idle()
    // Its last check may begin a save.
    stop()
    await writer.idle()
  }
  return { clusterFile, writer, stopKeeping }
}

/** Runs membership, ring and repair, which must never delay a request. */
runThread<SystemThreadSettings>(async (settings, seat) => {
  spareAddressSpace()
  const { host } = settings
  const metrics = new MetricRegistry()
  const { clusterFile, writer, stopKeeping } = keepOwnFiles(host.data, logOf(seat.log, 'storage'), metrics)
  const bus = await threadBus(settings, seat.name, 'a', seat.log)
  const main: Ref<HostMessage> = refTo(addressOf(threadAddressOf(host.name, 'main'), 'host'))
  const left = (): void => system.signal<HostMessage>(main, { kind: 'left' })
  const usersFile = usersFileIn(host.data)
  const saveUsers = (table: UserTable) =>
    usersFile.save(table, writer).then(
      () => undefined,
      (error: unknown) => storageFault(error, `saving the users at ${host.name}`, false)
    )
  let usersInUse: UserTable = {}
  let { isAside } = settings
  const run = runPortIn(host.data, settings.runId, (name, why) => seat.tell(name, why))
  const resources = resourcesOf(settings, left, run, () => seat.tell(epochsSettled, undefined), {
    load: () => usersFile.load(),
    save: (table, takeEnd) => void saveUsers(table).then(takeEnd),
    use: table => seat.tell(usersChanged, table),
    inUse: () => usersInUse
  })
  const system = new ActorSystem<SystemResources>({
    host: host.name,
    thread: seat.name,
    clock: systemClock,
    random: systemRandom(),
    bus,
    resources: { ...resources, clusterFile, isAside: () => isAside },
    log: logOfActors(seat.log),
    metrics,
    incarnationBase: seat.incarnationBase,
    onGiveUp: error => seat.gaveUp(error),
    onCrash: report => seat.crashed(report)
  })
  const operations = new ThreadOperations(system)
  await bus.ready()
  const behaviours = resources.autoscale === undefined ? workBehaviours : { ...workBehaviours, scale: autoscaler }
  system.start(systemTree(behaviours, [userKeeperSpec]))
  return {
    describe: () => system.describe(),
    metrics: () => metrics.snapshot(),
    drain: () => {
      operations.close()
      return system.stop()
    },
    command: serveCommands('system', {
      ...operations.handlers,
      tls: renewed => renewTls(settings, renewed),
      users: () => {},
      version: () => clusterFile.restateVersion(),
      aside(standsAside) {
        isAside = standsAside
        system.signal<GossipMessage>(gossipAgentOf(host.name), { kind: 'publish' })
      },
      'users-accepted': table => void (usersInUse = table),
      fault: fault => (settings.takesFaults ? breakThread(fault) : undefined)
    }),
    async stop() {
      operations.close()
      await system.stop()
      await stopKeeping()
      await bus.close()
    }
  }
})

/** @param left see `SystemResources.left` */
function resourcesOf(
  settings: SystemThreadSettings,
  left: () => void,
  run: RunPort,
  settle: EpochsPort['settle'],
  users: UsersFile
): Omit<SystemResources, 'clusterFile'> {
  const { host } = settings
  return {
    clusterName: host.cluster,
    self: {
      name: host.name,
      uid: settings.uid,
      incarnation: 1,
      state: 'up',
      standing: 'up',
      dc: host.dc,
      zone: host.zone,
      weight: host.weight,
      heartbeat: 0,
      threads: settings.threads,
      http: settings.httpUrl,
      nats: settings.natsUrl,
      route: settings.route,
      version: versionWithRange(settings.version),
      pid: settings.pid,
      seen: '',
      arrived: ''
    },
    birthShape: {
      partitions: host.partitions,
      replicas: host.replicas,
      placement: host.placement,
      ...(host.foundingHosts > 1 ? { foundingHosts: host.foundingHosts } : {})
    },
    joins: host.join.length + host.gatewayJoin.length > 0 && !foundsCluster(host),
    foundsDatacenter: host.join.length === 0,
    asksFirst: host.newcomers === 'wait',
    replaces: host.replaces === '' ? undefined : host.replaces,
    healAfterMs: host.healAfterMs,
    healToTwo: host.healToTwo,
    diskHighWater: host.storageHighWater,
    defaults: bucketDefaultsOf(host),
    run,
    epochs: { unsettled: settings.unsettled, settle },
    users,
    left,
    scrub: { bytesPerSecond: host.scrubBytesPerSecond, periodMs: host.scrubPeriodMs },
    exchange: { bytesPerSecondMax: host.repairBytesPerSecond },
    periods: {
      ...periodDefaults,
      haste: settings.haste,
      floors: { ...periodDefaults.floors, roundMs: periodDefaults.floors.roundMs / settings.haste }
    },
    gossip: gossipDefaults,
    autoscale: scaleSettingsOf(host)
  }
}
