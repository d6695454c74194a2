import type { HostConnection } from '../bus/nats/host-connection.ts'
import { Gate } from '../api/access/gate.ts'
import type { Audit } from '../model/audit/audit.ts'
import { operationRoutes } from '../ops/admin-routes.ts'
import { Admin } from '../ops/admin.ts'
import { EventFeed, idsBegin } from '../ops/cluster/events.ts'
import { readinessOf, stoppingReadiness, withStall } from '../ops/cluster/readiness.ts'
import { StoreCore, type StoreCoreFigures } from '../api/requests/store-core.ts'
import { HostProbe } from '../ops/cluster/host-probe.ts'
import { observeRing } from '../ops/cluster/ring-metrics.ts'
import { HttpDrain } from '../api/http/drain.ts'
import { AdminDoor } from '../ops/admin-door.ts'
import type { ActorDescription } from '../runtime/actor.ts'
import { type Cancellable, untilNextMs } from '../runtime/time/clock.ts'
import type { Log } from '../runtime/log.ts'
import { LoadCounts } from '../model/busiest/load-counts.ts'
import { limits } from '../model/limits.ts'
import { MetricRegistry } from '../runtime/metrics/metrics.ts'
import { systemClock } from '../runtime/time/system-clock.ts'
import { runThread, type Seat } from '../runtime/threads/worker-thread.ts'
import { spareAddressSpace } from '../storage/table/address-space.ts'
import { auditOf } from '../ops/audit/thread-audit.ts'
import type { HostSettings } from './configuration/configuration-schema.ts'
import { doorConnection, silencesOf } from './threads/door-connection.ts'
import { httpLoadOf } from '../ops/busiest/thread-load.ts'
import { serveCommands } from './threads/command-protocol.ts'
import { breakThread } from './threads/fault-injection.ts'
import { requestPrefixOf } from './nats/host-gateway.ts'
import { observeUtilization } from './scale/utilization.ts'
import { certificateSecretOf } from './security/host-secrets.ts'
import { followRing } from '../ops/local-store.ts'
import { openHostPorts } from './threads/http-port.ts'
import { logOf } from '../ops/log/log-parts.ts'
import { threadBus } from './threads/thread-bus.ts'
import { profileThread } from '../ops/profile/thread-profile.ts'
import { type ApiThreadSettings, renewTls } from './threads/thread-settings.ts'
import { threadTraces } from './traces/thread-traces.ts'
import type { Silences } from '../api/late/silences.ts'

const feedBeatMs = 1_000

/** Serves the HTTP door and the requests about the whole cluster, as a client of this host's own coordinators. */
runThread<ApiThreadSettings>(async (settings, seat) => {
  spareAddressSpace()
  const { host } = settings
  const metrics = new MetricRegistry()
  const traces = await threadTraces(settings, seat.log, metrics)
  const bus = await threadBus(settings, seat.name, 'a', seat.log)
  const core = new StoreCore({ bus, clock: systemClock, random: Math.random, preferredHost: host.name })
  const admin = new Admin({ core, host: host.name, isOpen: host.token === '' })
  const connection = await doorConnection(settings, `carillon door ${host.name} ${seat.name}`)
  const feed = new EventFeed(() => systemClock.wallMs(), idsBegin(Math.random))
  const beats = startBeats(feed)
  await bus.ready()
  const audit = auditOf(seat)
  const gate = new Gate(host.token, settings.users, certificateSecretOf(host))
  const silences = silencesOf(settings, connection, logOf(seat.log, 'nats'), metrics)
  const adminDoor = openAdminDoor(host, connection, admin, seat.log, audit, gate, silences)
  const observeView = observeRing(metrics, () => core.view)
  const subscription = followRing(core, systemClock, host.name, view => {
    feed.viewChanged(view)
    adminDoor.follow(view)
    observeView(view)
  })
  const probe = new HostProbe({ core, host: host.name, threads: settings.threads, clock: systemClock, log: seat.log, metrics })
  let stall: string | undefined
  const readiness = () => withStall(readinessOf(core.view, host.name, probe), stall)
  const drain = new HttpDrain(logOf(seat.log, 'http'))
  // Only for probes: in the cluster's health, a stop is no fault.
  const probed = () => (drain.hasBegun ? stoppingReadiness(host.name) : readiness())
  metrics.observe('host_ready', 'Whether this host is ready, as reported by /readyz: 1 or 0', () => Number(probed().ready))
  observeUtilization(metrics, systemClock, 'api', () => ({ turns: core.turns, items: core.figures().requests, upkeepMs: 0 }))
  probe.start()
  const clients = new LoadCounts(limits.clientsCountedMax)
  const operations = operationRoutes(admin, { feed, readiness: probed })
  const parts = { core, operations, gate, metrics, audit, clients, traces: traces.doors, log: logOf(seat.log, 'http') }
  const http = await openHostPorts(settings, { silences, drain, ...parts })
  silences.start()

  let closing: Promise<void> | undefined
  const close = () => (closing ??= closeInOrder())
  return {
    describe: () => describeDoor(settings, seat, core.figures(), closing !== undefined),
    metrics: () => metrics.snapshot(),
    drain: close,
    stop: close,
    command: serveCommands('api', {
      port: () => http.port,
      drain: noticeMs => drain.run(noticeMs),
      readiness,
      stall: why => void (stall = why),
      links: () => bus.connections(),
      load: () => httpLoadOf(clients),
      tls(renewed) {
        renewTls(settings, renewed)
        http.renew()
      },
      users: users => gate.renew(users),
      profile: profileThread,
      fault: fault => (settings.takesFaults ? breakThread(fault) : undefined)
    })
  }

  async function closeInOrder(): Promise<void> {
    beats.cancel()
    probe.close()
    subscription.end()
    adminDoor.close()
    await http.close()
    audit.close()
    await connection.close()
    await core.close()
    await traces.close()
  }
})

function startBeats(feed: EventFeed): Cancellable {
  let timer: Cancellable
  const beat = (): void => {
    feed.beat(systemClock.now())
    timer = systemClock.after(untilNextMs(systemClock.now(), feedBeatMs), beat)
  }
  beat()
  return { cancel: () => timer.cancel() }
}

function openAdminDoor(
  host: HostSettings,
  connection: HostConnection,
  admin: Admin,
  log: Log,
  audit: Audit,
  gate: Gate,
  silences: Silences
): AdminDoor {
  const { cluster, name, token } = host
  const identity = token === '' ? 'none' : 'token'
  return new AdminDoor({
    connection,
    cluster,
    requestPrefix: requestPrefixOf(host),
    host: name,
    admin,
    log: logOf(log, 'nats'),
    audit,
    identity,
    silences,
    requestTimeoutMs: host.requestTimeoutMs,
    accessOf: user => gate.accessOfUser(user)
  })
}

function describeDoor(
  { host }: ApiThreadSettings,
  seat: Seat,
  { waiting, requests, refused }: StoreCoreFigures,
  isClosing: boolean
): ActorDescription {
  return {
    name: 'http-door',
    kind: 'http-door',
    thread: `${host.name}.${seat.name}`,
    state: isClosing ? 'draining' : 'running',
    incarnation: seat.incarnationBase,
    restarts: 0,
    mailbox: { length: waiting, limit: 0, handled: requests, refused },
    last_crash: null,
    children: []
  }
}
