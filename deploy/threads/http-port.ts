import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { StoreCore } from '../../api/requests/store-core.ts'
import { HttpDrain } from '../../api/http/drain.ts'
import { buildHttp, buildOpsPort, type HttpOptions, renewCertificate } from '../../api/http/http-door.ts'
import type { HttpSettings } from '../../api/http/settings.ts'
import type { Bus } from '../../bus/bus.ts'
import { joinedBuses } from '../../bus/joined-buses.ts'
import { LoadCounts } from '../../model/busiest/load-counts.ts'
import { limits } from '../../model/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { followRing } from '../../ops/local-store.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import { useShareOf } from './host-use.ts'
import { threadBus } from './thread-bus.ts'
import type { ApiThreadSettings, CommonSettings, DataThreadSettings } from './thread-settings.ts'

/** The HTTP ports of the api thread. */
export interface HostPorts {
  /** The number of `http.port`, also if any free one was asked for. */
  readonly port: number
  /** Call it after `renewTls`. */
  renew(): void
  close(): Promise<void>
}

/** Listens on `http.port`, and on `http.opsPort` if it is set. */
export async function openHostPorts(settings: ApiThreadSettings, parts: HttpOptions): Promise<HostPorts> {
  const { bind: host, opsPort } = settings.host
  const options = { settings: { opsPort, ...httpSettings(settings) }, version: settings.version, ...parts }
  const app = await buildHttp(options)
  await app.listen({ host, port: settings.httpPort })
  const ops = opsPort === 0 ? undefined : buildOpsPort(app, options)
  await ops?.listen({ host, port: opsPort })
  return {
    port: (app.server.address() as AddressInfo).port,
    renew() {
      renewDoor(settings, app)
      if (ops !== undefined) renewDoor(settings, ops)
    },
    async close() {
      await ops?.close()
      await app.close()
    }
  }
}

/** The HTTP port of a data thread. */
export interface KeyPort {
  /** The bus for the thread's actors, on which the port reaches them without leaving the thread. */
  readonly bus: Bus
  readonly clients: LoadCounts
  /** Call it when the actors have started. */
  listen(): Promise<void>
  /** Call it after `renewTls`. */
  renew(): void
  /** See `HttpDrain.run`. */
  drain(noticeMs: number): Promise<void>
  /** Idempotent. */
  close(): Promise<void>
}

/** Serves the routes for keys on a data thread. It is a client of all coordinators, like the door of the api thread. */
export async function keyPort(
  settings: DataThreadSettings,
  actorsBus: Bus,
  log: Log,
  parts: Pick<HttpOptions, 'gate' | 'audit' | 'metrics' | 'traces' | 'silences'>
): Promise<KeyPort> {
  const { host, index, use } = settings
  const own = await threadBus(settings, `api-${index}`, 'a', log)
  const [bus, doorBus] = joinedBuses(actorsBus, own)
  const core = new StoreCore({ bus: doorBus, clock: systemClock, random: Math.random, preferredHost: host.name })
  await own.ready()
  const subscription = followRing(core, systemClock, host.name)
  const clients = new LoadCounts(limits.clientsCountedMax)
  const shared = { use: useShareOf(use.http, index), ...httpSettings(settings) }
  const drain = new HttpDrain(logOf(log, 'http'))
  const app = await buildHttp({ core, clients, drain, log: logOf(log, 'http'), settings: shared, ...parts })
  return {
    bus,
    clients,
    async listen() {
      await app.listen({ host: host.bind, port: host.httpThreadsPort + index })
    },
    renew: () => renewDoor(settings, app),
    drain: noticeMs => drain.run(noticeMs),
    async close() {
      subscription.end()
      await app.close()
      await core.close()
    }
  }
}

function httpSettings(settings: CommonSettings): Partial<HttpSettings> {
  const { cluster, pairBytesMax, requestTimeoutMs, token, corsOrigins, httpConnections: connectionsMax } = settings.host
  const { requestsPerSecond: rateLimitPerSecond, bytesPerSecond, requestsInFlight, watchers } = settings.host
  const limits = { rateLimitPerSecond, bytesPerSecond, requestsInFlight, watchers, connectionsMax }
  return { cluster, pairBytesMax, requestTimeoutMs, token, corsOrigins, ...limits, tls: doorTls(settings) }
}

/** Uses the certificate that the settings have now. */
function renewDoor(settings: CommonSettings, app: FastifyInstance): void {
  const tls = doorTls(settings)
  if (tls !== undefined) renewCertificate(app, tls)
}

function doorTls({ tls, asksClients }: CommonSettings): HttpSettings['tls'] {
  const { ca, cert, key } = tls ?? {}
  if (ca === undefined || cert === undefined || key === undefined) return undefined
  return { cert, key, minVersion: 'TLSv1.2', ...(asksClients ? { ca, requestCert: true, rejectUnauthorized: true } : {}) }
}
