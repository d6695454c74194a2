import { findNatsServer, isStoppable } from '../../bus/nats-binary.ts'
import { NatsServer } from '../../bus/nats-server.ts'
import type { User } from '../../model/access/user-table.ts'
import { restartWindow } from '../../model/restart-window.ts'
import type { Metrics } from '../../runtime/metrics.ts'
import { systemClock } from '../../runtime/system-clock.ts'
import type { HostAudit } from '../../ops/audit/host-audit.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { type HostCertificate, natsDirectoryOf } from '../security/host-certificate.ts'
import { gatewayOf } from './host-gateway.ts'
import { routesOf } from './host-routes.ts'
import { routeSecretsOf, withCertificates } from '../security/host-secrets.ts'
import type { HostLog } from '../../ops/log/host-log.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import { natsComplaints } from './nats-complaints.ts'

const restartsMax = 10
const restartsPeriodMs = 60_000

export interface HostNatsOptions {
  readonly settings: HostSettings
  readonly certificate: HostCertificate | undefined
  readonly log: HostLog
  readonly metrics: Metrics
  readonly audit: HostAudit
  readonly users: readonly User[]
  /** Called if the server cannot be restarted, or keeps crashing. */
  fail(error: Error): void
}

/** Starts the host's own nats-server, and restarts it whenever it exits. */
export async function startHostNats({
  settings,
  certificate,
  log,
  metrics,
  audit,
  users,
  fail
}: HostNatsOptions): Promise<NatsServer> {
  const { name, cluster, bind, advertise, natsPort, routePort, monitorPort, natsServer, token } = settings
  const anyPort = (port: number) => (port === 0 ? -1 : port)
  const window = restartWindow(restartsMax, restartsPeriodMs)
  const busLog = logOf(log, 'bus')
  let hasStarted = false
  const binary = await findNatsServer(natsServer === '' ? process.env['CARILLON_NATS_SERVER'] : natsServer, process.env['PATH'])
  // Without credentials, any local user may change everything anyway.
  if (token !== '' && isStoppable(binary))
    busLog.warn(
      { ...binary },
      'other users of this machine can stop this nats-server: install 2.11.17, 2.12.8 or a later release'
    )
  const server = await NatsServer.start({
    binary,
    name,
    cluster,
    directory: natsDirectoryOf(settings),
    bindHost: bind,
    ports: { client: anyPort(natsPort), route: anyPort(routePort), monitor: anyPort(monitorPort) },
    routes: routesOf(settings),
    ...(certificate === undefined ? {} : { tls: await certificate.serverFiles() }),
    ...(advertise === '' ? {} : { advertise }),
    routeSecrets: routeSecretsOf(settings),
    gateway: gatewayOf(settings),
    servesOwnClients: true,
    ...(token === '' ? {} : { application: { user: 'app', password: token }, users: withCertificates(settings, users) }),
    onLog: natsComplaints(busLog, metrics, audit.trail),
    onExit: ({ code, signal, lines }) => {
      // An error during the first start is reported by `start` instead.
      if (!hasStarted) return
      busLog.error({ code, signal, lines: lines.slice(-3) }, 'nats-server ended')
      if (window.record(systemClock.now()) === 'escalate') return fail(new Error('nats-server keeps crashing'))
      server.restart().then(
        () => busLog.info({ pid: server.pid }, 'nats-server was restarted'),
        (error: unknown) => fail(error instanceof Error ? error : new Error(String(error)))
      )
    }
  })
  hasStarted = true
  log.conceal([server.internal, server.door, server.system].map(({ password }) => password))
  return server
}
