import type { HostConnection } from '../bus/nats/host-connection.ts'
import { assuredShareOf } from '../actors/moves/transfer-budget.ts'
import { dataTree } from '../actors/tree.ts'
import { type ThreadResources, storeResources } from '../actors/vnode/shared/store-resources.ts'
import { eventRelaySpec, relayAt } from '../api/client/watches/local-watches.ts'
import { ClientLimits } from '../api/client-limits.ts'
import type { DoorTraces } from '../api/door-traces.ts'
import { ClientDoor } from '../api/nats/client-door.ts'
import { eventPublisherSpec } from '../api/nats/event-publisher.ts'
import { natsDoorSpec } from '../api/nats/nats-door.ts'
import type { NatsDoorArguments } from '../api/nats/nats-door-state.ts'
import type { Bus } from '../bus/bus.ts'
import { Interest } from '../bus/nats/interest.ts'
import { NatsBus } from '../bus/nats/nats-bus.ts'
import { clientHost } from '../bus/subjects/subject.ts'
import { LoadCounts } from '../model/busiest/load-counts.ts'
import { auditOf } from '../ops/audit/thread-audit.ts'
import { dataThreadLoad, withHttpLoad } from '../ops/busiest/thread-load.ts'
import { logOf, logOfActors } from '../ops/log/log-parts.ts'
import { limits } from '../model/limits.ts'
import type { SupervisorSpec } from '../runtime/actor.ts'
import { ActorSystem, type ActorSystemOptions } from '../runtime/actor-system.ts'
import type { Log } from '../runtime/log.ts'
import { durationBounds, MetricRegistry, type Metrics } from '../runtime/metrics/metrics.ts'
import { systemRandom } from '../runtime/random.ts'
import type { Demand } from '../runtime/scheduling/budget.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import { runThread, type Seat } from '../runtime/threads/worker-thread.ts'
import { spareAddressSpace } from '../storage/table/address-space.ts'
import { CountingDotClock } from '../storage/dot-clock.ts'
import { diskOperations } from '../storage/file-operations.ts'
import { LmdbStore } from '../storage/lmdb-store.ts'
import { ReadCacheWriter } from '../storage/read-cache.ts'
import { DiskBudget } from '../storage/table/disk-budget.ts'
import { connectTableWriter } from '../storage/table/table-writer-protocol.ts'
import { FlushWatch, timedFlushes } from '../storage/log/timed-flushes.ts'
import { takeSavedChanges } from './disk/changes-file.ts'
import { ThreadEncryption } from './disk/thread-encryption.ts'
import { GuestDoor, type GuestDoorParts } from './embedded/guest-door.ts'
import { ThreadOperations } from './inspection/thread-operations.ts'
import { requestPrefixOf } from './nats/host-gateway.ts'
import { dataActivity, observeUtilization } from './scale/utilization.ts'
import { ThreadUsers } from './security/thread-users.ts'
import { type CommandHandlers, serveCommands } from './threads/command-protocol.ts'
import { closeFlushed, doorConnection, logDeniedReplies, silencesOf } from './threads/door-connection.ts'
import type { EmbeddedBus } from './threads/embedded-bus.ts'
import { epochSource } from './threads/epoch-port.ts'
import { type Fault, FaultyBus, FaultyDisk, FaultyStore } from './threads/fault-injection.ts'
import { useShareOf } from './threads/host-use.ts'
import type { KeyPort } from './threads/http-port.ts'
import { StartingBus } from './threads/starting-bus.ts'
import { type ThreadBus, threadBus } from './threads/thread-bus.ts'
import { ThreadEndpoint } from './threads/thread-endpoint.ts'
import { type DataThreadSettings, renewTls } from './threads/thread-settings.ts'
import { threadTraces } from './traces/thread-traces.ts'
import { recordLost } from './disk/lost-records.ts'
import { usableMemory } from './machine/usable-memory.ts'
import type { Silences } from '../api/late/silences.ts'
import { UndatedWrites } from '../api/late/undated-writes.ts'

/** The parts of a data thread that have figures of their own. */
interface ThreadParts {
  readonly store: Pick<LmdbStore, 'figures'>
  readonly opened: LmdbStore
  readonly bus: ThreadBus
  readonly clients: ThreadBus | undefined
  readonly endpoint: ThreadEndpoint | undefined
}

function observeThread(metrics: Metrics, { store, opened, bus, clients, endpoint }: ThreadParts): void {
  const figure = (name: string, help: string, read: () => number) => metrics.observe(name, help, read)
  figure('memory_table_bytes', 'Bytes written but not in the table yet', () => store.figures().memoryTableBytes)
  figure('commit_log_bytes', 'Bytes of log segments', () => store.figures().logBytes)
  figure('store_writes_total', 'Records written', () => store.figures().writes)
  figure('store_flushes_total', 'Flushes of the commit log', () => store.figures().flushes)
  figure('store_reads_total', 'Records read', () => store.figures().reads)
  figure('store_stalls_total', 'Reads for which a data thread waited for the disk', () => opened.prefetcher.stalls)
  figure('store_prefetches_total', 'Records that were prefetched because the disk was slow', () => opened.prefetcher.prefetches)
  figure('hot_cache_bytes', 'Bytes of the hot-value cache', () => opened.cacheFigures().bytes)
  figure('hot_cache_hits_total', 'Reads served by the hot-value cache', () => opened.cacheFigures().hits)
  figure('hot_cache_misses_total', 'Reads that missed the hot-value cache', () => opened.cacheFigures().misses)
  const links = (): number => bus.figures().directLinks + (endpoint?.connections ?? 0)
  figure('bus_direct_links', 'Connections to and from other threads and clients', links)
  figure('bus_near_links', 'Former name of bus_direct_links', links)
  figure('bus_messages_out_total', 'Messages sent to other threads and hosts', () => bus.figures().messagesOut)
  figure('bus_batches_out_total', 'Batches sent to other threads and hosts', () => bus.figures().batchesOut)
  figure('bus_client_batches_out_total', 'Batches sent to TypeScript clients', () => clients?.figures().batchesOut ?? 0)
  figure(
    'bus_batches_via_server_total',
    'Batches for threads and clients that went through a nats-server instead of a direct link',
    () => bus.figures().batchesViaServer + (clients?.figures().batchesViaServer ?? 0)
  )
  figure(
    'bus_held_bytes',
    'Bytes that are queued because their receivers are behind',
    () => bus.figures().heldBytes + (clients?.figures().heldBytes ?? 0)
  )
  figure('bus_refused_total', 'Messages that the bus refused', () => bus.figures().refused)
  figure(
    'bus_malformed_total',
    'Messages that could not be decoded',
    () => bus.figures().malformed + (clients?.figures().malformed ?? 0)
  )
}

/** A key that is overwritten within this time is written to the table only once. After a crash, this much log has to be read. */
const sealAfterMs = 5_000
/** A turn with fewer messages has served one or two requests. There is then nothing to gain from waiting for more. */
const quietTurnMessages = 12

/**
 * Owns the partitions p for which p mod threads equals its index: their vnodes, a coordinator, and the doors for NATS clients.
 * An embedded host has no doors: the program's store is on the bus between its threads.
 */
runThread<DataThreadSettings>(async (settings, seat) => {
  spareAddressSpace()
  const { host, index, use, storage: port } = settings
  const metrics = new MetricRegistry()
  const { encryption, opened, faulty, store, dots, isDiskSlow, readCache } = openStore(settings, seat.log, metrics)
  const traces = await threadTraces(settings, seat.log, metrics)
  const users = new ThreadUsers(settings, auditOf(seat))
  const isEmbedded = settings.busPort !== undefined
  const endpoint = isEmbedded ? undefined : await ThreadEndpoint.open(settings, seat.name, index, logOf(seat.log, 'bus'), users)
  const bus = await threadBus(settings, seat.name, 'a', seat.log, endpoint)
  const faultyBus = settings.takesFaults ? new FaultyBus(bus) : undefined
  const doors = isEmbedded ? undefined : await openDoors(settings, seat, { endpoint, users, metrics, traces: traces.doors })
  const { door, clients, silences } = doors ?? {}
  for (const each of [bus, clients]) if (each instanceof NatsBus) each.hasStoodStill = silences?.hasStoodStill
  const keeping = { partition: index, era: settings.listEra, saved: takeSavedChanges(settings, seat.log) }
  const resources = storeResources(store, dots, settings.store, keeping, traces.spans, readCache, useShareOf(use.buckets, index))
  const http = await keyPortOf(settings, faultyBus ?? bus, seat.log, users, { metrics, traces: traces.doors, silences })
  const system = new ActorSystem<ThreadResources>({
    bus: new StartingBus(http?.bus ?? faultyBus ?? bus, systemClock, () => resources.shared.ring.epoch !== ''),
    demand: demandOf(resources, isDiskSlow),
    gateways: new Map(door && [[clientHost, door]]),
    resources: { onLost: key => seat.tell(recordLost, key), ...resources },
    metrics,
    ...systemOptionsOf(host.name, seat)
  })
  const operations = new ThreadOperations(system)
  observeThread(metrics, { store, opened, bus, clients, endpoint })
  observeUtilization(metrics, systemClock, 'data', () => dataActivity(system, resources.shared.reader.requests))
  await bus.ready()
  system.start(doors?.tree ?? dataTree(undefined, eventRelaySpec))
  doors?.open(system)
  await http?.listen()

  let guests: GuestDoor | undefined
  let closing: Promise<void> | undefined
  const close = () => (closing ??= closeInOrder())
  return {
    describe: () => system.describe(),
    metrics: () => metrics.snapshot(),
    drain: drained,
    stop: close,
    command: serveCommands('data', {
      ...operations.handlers,
      ...servingHandlers(settings, resources, { bus, door, endpoint, http, users }),
      guests(takesGuests) {
        guests ??= guestDoor(settings, system, resources, { bus: bus as EmbeddedBus, log: seat.log, metrics, audit: users.audit })
        return takesGuests ? guests.open() : guests.stopTaking()
      },
      keys: keys => encryption?.use(keys, opened, settings.threads, slice => system.background('renewal', slice)),
      close: () => close().then(() => dots.last),
      fault: fault => faulty && faultyBus && inject(fault, faulty, faultyBus, system)
    })
  }

  /** Clients are moved to other hosts first, while the requests that they have already sent are still served. */
  async function drained(): Promise<void> {
    operations.close()
    guests?.stopTaking()
    await Promise.all([endpoint?.announceEnd(), http?.close()])
    await system.stop()
  }

  async function closeInOrder(): Promise<void> {
    await drained()
    await store.close()
    await Promise.all([doors?.close(), guests?.close()])
    await bus.close()
    await Promise.all([endpoint?.close(), traces.close()])
    for (const each of [port, settings.epochs]) each.close()
  }
})

function guestDoor(
  settings: DataThreadSettings,
  system: ActorSystem<ThreadResources>,
  { shared }: ThreadResources,
  parts: Omit<GuestDoorParts, 'isServing' | 'onGone'>
): GuestDoor {
  return new GuestDoor(settings, {
    isServing: () => shared.ring.epoch !== '',
    onGone: store => system.send(relayAt(parts.bus.thread), { kind: 'end-relay', store }),
    ...parts
  })
}

interface DoorParts {
  readonly endpoint: ThreadEndpoint | undefined
  readonly users: ThreadUsers
  readonly metrics: Metrics
  readonly traces: DoorTraces
}

/** The thread's connections for NATS clients, and the supervision tree that serves them. */
async function openDoors(settings: DataThreadSettings, seat: Seat, { endpoint, users, metrics, traces }: DoorParts) {
  const connection = await doorConnection(settings, `carillon door ${settings.host.name} ${seat.name}`)
  void logDeniedReplies(connection, logOf(seat.log, 'nats'))
  const requests = endpoint?.serve(connection) ?? connection
  const interest = interestOf(settings, seat.name)
  const clients = await threadBus(settings, seat.name, 'c', seat.log, endpoint)
  const silences = silencesOf(settings, connection, logOf(seat.log, 'nats'), metrics)
  const door = clientDoor(settings, clients, metrics, logOf(seat.log, 'nats'), users, silences)
  return {
    door,
    clients,
    silences,
    tree: treeOf(settings, requests, connection, interest, users, {
      clients: door.clients,
      traces,
      limits: door.limits,
      silences
    }),
    open(system: ActorSystem<ThreadResources>): void {
      door.open(system)
      silences.start()
    },
    async close(): Promise<void> {
      await interest?.close()
      await clients.close()
      await closeFlushed(connection)
    }
  }
}

function demandOf({ shared }: ThreadResources, isDiskSlow: () => boolean): Demand {
  return {
    requests: () => shared.reader.requests,
    isDiskSlow,
    assuredShare: work => assuredShareOf(work, shared.ring.news?.view.pace)
  }
}

function systemOptionsOf(host: string, seat: Seat): Partial<ActorSystemOptions<ThreadResources>> {
  return {
    host,
    thread: seat.name,
    clock: systemClock,
    random: systemRandom(),
    log: logOfActors(seat.log),
    hurryBelow: quietTurnMessages,
    turnMsMax: limits.dataTurnMsMax,
    incarnationBase: seat.incarnationBase,
    onGiveUp: error => seat.gaveUp(error),
    onCrash: report => seat.crashed(report)
  }
}

interface ServingParts {
  readonly bus: ThreadBus
  readonly door: ClientDoor | undefined
  readonly endpoint: ThreadEndpoint | undefined
  readonly http: KeyPort | undefined
  readonly users: ThreadUsers
}

/** Handlers of the commands that change or report how the thread serves clients. */
function servingHandlers(
  settings: DataThreadSettings,
  { shared }: ThreadResources,
  { bus, door, endpoint, http, users }: ServingParts
) {
  return {
    tls(renewed) {
      renewTls(settings, renewed)
      http?.renew()
    },
    drain: async noticeMs => await http?.drain(noticeMs),
    users: renewed => users.renew(renewed),
    room: room => void Object.assign(shared.room, room),
    links: () => bus.connections(),
    load: () =>
      withHttpLoad(
        dataThreadLoad(door?.clients ?? new LoadCounts(1), shared.loads, inbox => endpoint?.clientAt(inbox)),
        http?.clients
      )
  } satisfies Partial<CommandHandlers<'data'>>
}

/** The module is loaded on demand, because Fastify takes much memory. */
async function keyPortOf(
  settings: DataThreadSettings,
  bus: Bus,
  log: Log,
  { gate, audit }: ThreadUsers,
  parts: { readonly metrics: Metrics; readonly traces: DoorTraces; readonly silences: Silences | undefined }
): Promise<KeyPort | undefined> {
  if (settings.host.httpThreadsPort === 0) return undefined
  return (await import('./threads/http-port.ts')).keyPort(settings, bus, log, { gate, audit, ...parts })
}

function interestOf({ host, leaf }: DataThreadSettings, thread: string): Interest | undefined {
  return leaf && new Interest(leaf, `${host.name}-${thread}-${Date.now()}`, `${host.cluster}.event`)
}

function inject(fault: Fault, store: FaultyStore, bus: FaultyBus, system: ActorSystem<ThreadResources>): void {
  if (fault.kind === 'mute') bus.isMute = fault.isMute
  else if (fault.kind === 'crash') crash(system, fault.actor)
  else store.inject(fault)
}

function crash(system: ActorSystem<ThreadResources>, actor: string): void {
  const cell = system.cell(actor)
  if (cell?.alive === true) cell.exit(new Error('an injected fault'))
}

function openStore(settings: DataThreadSettings, log: Log, metrics: Metrics) {
  const encryption = ThreadEncryption.of(settings.recordKeys)
  const { host, index, storage: port } = settings
  const flushes = metrics.histogram('log_flush_seconds', 'Time to make a batch of the commit log durable', durationBounds)
  const now = () => systemClock.now()
  const watch = new FlushWatch(now)
  const diskBudget = new DiskBudget(settings.diskBudget)
  const disk = settings.takesFaults ? new FaultyDisk() : undefined
  const readCache = settings.readCache && new ReadCacheWriter(settings.readCache)
  const opened = LmdbStore.open({
    directory: host.data,
    thread: index,
    threads: settings.threads,
    generation: settings.generation,
    tableWriter: connectTableWriter(port),
    hotCacheBytes: host.hotCacheBytes,
    readCache,
    // Replicas get the same writes, and should not all seal their segments at the same moment.
    sealAfterMs: sealAfterMs * (1 - systemRandom().next() / 5),
    files: timedFlushes(disk?.files ?? diskOperations, now, ms => {
      flushes.record(ms / 1000)
      watch.flushed(ms)
      diskBudget.felt('flush', ms)
    }),
    diskBudget,
    memoryBytes: usableMemory().bytes,
    format: encryption?.cipher
  })
  const faulty = disk && new FaultyStore(opened, disk)
  const dots = new CountingDotClock(settings.epoch, {
    failures: () => (faulty ?? opened).failures,
    now,
    renew: epochSource(settings.epochs, logOf(log, 'storage')),
    reserve: reached => settings.epochs.postMessage(reached)
  })
  return { encryption, opened, faulty, store: faulty ?? opened, dots, isDiskSlow: watch.isDiskSlow, readCache }
}

function clientDoor(
  { host, use, index }: DataThreadSettings,
  bus: ThreadBus,
  metrics: Metrics,
  log: Log,
  users: ThreadUsers,
  silences: Silences
): ClientDoor {
  const { pairBytesMax, requestsPerSecond, bytesPerSecond, requestsInFlight } = host
  const allowance = { requestsPerSecond, bytesPerSecond, requestsInFlight }
  const limits = new ClientLimits({ allowance, share: useShareOf(use.nats, index), place: 'one connection', metrics, log })
  const now = () => systemClock.now()
  const accessOfSender = () => users.accessOfSender(bus.caller)
  const terms = { bus, coordinator: 'coordinator', pairBytesMax, limits, now, log, metrics }
  const undated = new UndatedWrites(silences, () => 'isViaServer' in bus && bus.isViaServer)
  return new ClientDoor({ ...terms, undated, accessOfSender, refused: users.refused })
}

/** @param requests where requests of NATS clients arrive @param connection where events are published */
function treeOf(
  { host, store, version }: DataThreadSettings,
  requests: NatsDoorArguments['connection'],
  connection: HostConnection,
  interest: Interest | undefined,
  users: ThreadUsers,
  shared: Pick<NatsDoorArguments, 'clients' | 'traces' | 'limits' | 'silences'>
): SupervisorSpec {
  const { cluster, pairBytesMax, requestTimeoutMs } = host
  const terms = {
    cluster,
    requestPrefix: requestPrefixOf(host),
    version,
    pairBytesMax,
    requestTimeoutMs,
    accessOf: users.accessOf,
    // On a company's own NATS servers, users exist only over HTTP.
    hasUsers: () => users.gate.hasUsers && host.busServers.length === 0,
    refused: users.refused,
    ...shared
  }
  const publisher = store.events ? eventPublisherSpec({ connection, cluster, interest }) : undefined
  return dataTree(natsDoorSpec({ connection: requests, ...terms }), publisher)
}
