import { IncomingMessage, type RequestListener, type Server, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { fastify, type FastifyInstance, type FastifyReply } from 'fastify'
import helmet from 'helmet'
import { type Audit, noAudit } from '../../model/audit/audit.ts'
import { LoadCounts } from '../../model/busiest/load-counts.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { type Log, silentLog } from '../../runtime/log.ts'
import { type Metrics, silentMetrics, durationBounds, type Histogram, metricSeriesMax } from '../../runtime/metrics/metrics.ts'
import { Gate } from '../access/gate.ts'
import type { StoreCore } from '../requests/store-core.ts'
import type { DoorTraces } from '../door-traces.ts'
import { enteredRequests } from '../entered-requests.ts'
import { methodsOf } from './allowed-methods.ts'
import { credentialsMissing, declareNeeds, requireAccess } from './authentication.ts'
import { batchRoutes } from './batch-routes.ts'
import { jobRoutes } from './job-routes.ts'
import { BrokenRequests } from './broken-requests.ts'
import { withoutByteOrderMark } from './byte-order-mark.ts'
import { changeRoutes } from './change-routes.ts'
import { accessIn } from './client-certificate.ts'
import { ConnectionLimit, timeoutsCheckedMsMin } from './connection-limit.ts'
import { consoleRoutes } from './console-routes.ts'
import { permitOrigins, refuseOtherOrigins } from './cross-origin.ts'
import { describeApi, schemasUnused } from './description.ts'
import type { HostRoutes, KeyDoor } from './door.ts'
import type { HttpDrain } from './drain.ts'
import type { Step, HttpReply, HttpRequest } from './exchange.ts'
import { answerFailures, faultOf } from './failures.ts'
import { limitClients } from './limited-clients.ts'
import { noteActs, noteRefusal } from './noted-acts.ts'
import { PlainRequests } from './plain-requests.ts'
import { sendFault } from './problem.ts'
import { rawRoutes } from './raw-routes.ts'
import { refuseMisreadBodies, takeBodies } from './request-body.ts'
import { beginTrace, endTrace } from './request-traces.ts'
import {
  bodyBytesMaxOf,
  headerBytesMax,
  type HttpSettings,
  type HttpTls,
  httpSettingsDefault,
  keepAliveTimeoutMs,
  silentTimeoutMs
} from './settings.ts'
import { storeRoutes } from './store-routes.ts'
import { readRefusedBodies } from './unread-body.ts'
import { refuseUnusedInput } from './unused-input.ts'
import type { Silences } from '../late/silences.ts'
import { refuseLateRequests } from './late-requests.ts'

/** From 1xx to 5xx. */
const statusClassesMax = 5

/**
 * Measures the time of each answered request, by route pattern and status class. When nearly all series are in use, further routes share
 * one series per status class.
 */
export function measureRequests(metrics: Metrics): Step {
  /** By route, method and status class. A joined text as the key would have to be built and hashed for each request. */
  const histograms = new Map<string, Record<string, Histogram[]>>()
  let count = 0
  return ({ method, routeOptions: { url: route = 'none' } }, { statusCode, elapsedTime }) => {
    let byMethod = histograms.get(route)
    if (byMethod === undefined) histograms.set(route, (byMethod = {}))
    const byClass = (byMethod[method] ??= [])
    const statusClass = Math.floor(statusCode / 100)
    byClass[statusClass] ??= metrics.histogram(
      'http_request_seconds',
      'Duration of HTTP requests, by route and status',
      durationBounds,
      { operation: count++ < metricSeriesMax - statusClassesMax ? `${method} ${route}` : 'other', outcome: `${statusClass}xx` }
    )
    byClass[statusClass].record(elapsedTime / 1000)
  }
}

declare module 'fastify' {
  interface FastifyRequest {
    /** Number of operations on keys that the request contains. */
    operations: number
  }
}

const nameHeader = 'carillon-client'
const nameCharactersMax = 64

/** Adds an answered request to the load of its client, which is identified by its `Carillon-Client` header or its address. */
function countClient(clients: LoadCounts, request: HttpRequest, reply: HttpReply): void {
  const address = request.ip.replace(/^::ffff:/, '')
  const given = request.headers[nameHeader]
  const name = typeof given === 'string' ? given.trim().slice(0, nameCharactersMax) : ''
  const load = clients.countOf(name === '' ? address : name)
  if (name !== '') load.place = address
  load.add(request.operations, lengthOf(request.headers['content-length']) + lengthOf(reply.getHeader('content-length')))
  // A missing key is a normal answer.
  if (reply.statusCode >= 400 && reply.statusCode !== 404) load.errors++
}

/** Requests about the cluster itself do not count. */
function isAboutKeys(route: string | undefined): boolean {
  return route !== undefined && (route.startsWith('/api/v1/store') || route.startsWith('/api/v1/buckets/:bucket/'))
}

function lengthOf(header: unknown): number {
  return Number(header ?? 0) || 0
}

export interface HttpOptions {
  /** Owned by the composition root, which updates its view of the ring and closes it. */
  readonly core: StoreCore
  /** undefined: only the routes that read and write keys. */
  readonly operations?: HostRoutes | undefined
  readonly settings?: Partial<HttpSettings> | undefined
  /** Knows the users; default: only the token in the settings. */
  readonly gate?: Gate | undefined
  readonly log?: Log | undefined
  readonly metrics?: Metrics | undefined
  readonly audit?: Audit | undefined
  /** Receives the load of each client. */
  readonly clients?: LoadCounts | undefined
  /** Trace contexts of requests; undefined: they are ignored. */
  readonly traces?: DoorTraces | undefined
  /** Undefined: writes begin however long the thread has stood still. */
  readonly silences?: Silences | undefined
  /** Lets requests finish before `close`; undefined: `close` cuts them off. */
  readonly drain?: HttpDrain | undefined
  /** Milliseconds since 1970; default: the system clock. */
  wallMs?(): number
  /** Version shown in the API description. */
  readonly version?: string | undefined
  /** Adds routes behind the same credentials. */
  extend?(app: FastifyInstance): void
}

/** The HTTP door, not yet listening. `close` ends its connections and streams, but not the core. */
export async function buildHttp(options: HttpOptions): Promise<FastifyInstance> {
  const settings: HttpSettings = { ...httpSettingsDefault, ...options.settings }
  const { core, operations, log = silentLog, audit = noAudit } = options
  const door: KeyDoor = { core, settings, log, wallMs: options.wallMs ?? Date.now }
  const gate = options.gate ?? new Gate(settings.token)
  const forBrowsers = browserHeaders(settings.tls !== undefined)

  const app = fastify({
    bodyLimit: bodyBytesMaxOf(settings),
    // Accept keys up to the length of the headers, so that the door itself can report an overlong key.
    routerOptions: { maxParamLength: headerBytesMax },
    ...serverOptionsOf(settings, forBrowsers),
    schemaController: schemasUnused,
    frameworkErrors: (error, request, reply) => {
      // Fastify runs no hooks here, so the credentials are checked again.
      const isKnown = accessIn(request.raw, gate, settings.cluster) !== undefined
      if (!isKnown) noteRefusal(audit, request, undefined)
      sendFault((reply as FastifyReply).headers(forBrowsers), isKnown ? faultOf(error) : credentialsMissing)
    }
  }) as unknown as FastifyInstance

  const steps = await addSteps(app, door, gate, forBrowsers, options)
  const answerOtherMethods = methodsOf(app)
  noteActs(app, audit, gate.isOpen ? 'none' : 'token')
  if (operations !== undefined) describeApi(app, settings, options.version ?? '0')

  const routes = { jsonRoutes: storeRoutes(door), rawRoutes: rawRoutes(door) }
  const limit = new ConnectionLimit(settings.connectionsMax, log, options.metrics ?? silentMetrics, 'applications')
  const plain = new PlainRequests({ settings, log, ...routes, ...steps })
  watchServers(app, limit, options.drain, (request, response) => {
    if (!plain.take(request, response)) app.routing(request, response)
  })
  for (const route of routes.jsonRoutes) app.route({ ...route })
  batchRoutes(app, door)
  jobRoutes(app, door, () => operations?.host() ?? core.host)
  if (operations !== undefined) {
    changeRoutes(app, door, operations.host)
    operations.add(app, door, gate)
    consoleRoutes(app)
  }
  // A context of their own, whose parser accepts every content type.
  await app.register(async raw => {
    takeBodies(raw, '*', settings)
    for (const route of routes.rawRoutes) raw.route({ ...route })
  })
  options.extend?.(app)
  answerOtherMethods()
  return app
}

/**
 * The port for operations, not yet listening. It passes its requests to `app`, so credentials, grants and the limits of clients are
 * the same. But it has its own queue of new connections and its own limit of open ones, which a flood at `app` cannot fill.
 * @param options those with which `app` was built
 */
export function buildOpsPort(app: FastifyInstance, options: HttpOptions): FastifyInstance {
  const settings: HttpSettings = { ...httpSettingsDefault, ...options.settings }
  const { log = silentLog, metrics = silentMetrics, drain } = options
  const serverOptions = serverOptionsOf(settings, browserHeaders(settings.tls !== undefined))
  const port = fastify({ schemaController: schemasUnused, ...serverOptions }) as unknown as FastifyInstance
  const limit = new ConnectionLimit(Math.min(settings.connectionsMax, limits.opsConnectionsMax), log, metrics, 'operations')
  watchServers(port, limit, drain, (request, response) => app.routing(request, response))
  return port
}

/** Adds the hooks that every request passes. @returns the same steps for plain requests */
async function addSteps(
  app: FastifyInstance,
  door: KeyDoor,
  gate: Gate,
  forBrowsers: Readonly<Record<string, string>>,
  options: HttpOptions
) {
  const { settings, log } = door
  const { traces, audit = noAudit, metrics = silentMetrics, clients = new LoadCounts(limits.clientsCountedMax) } = options
  // Without `Cache-Control`, browsers and proxies guess how long a reply is valid, and may serve stale data.
  const headers = { 'cache-control': 'no-store', ...forBrowsers }
  const measure = measureRequests(metrics)
  const entered = enteredRequests(metrics, 'http')
  const answered: Step = (request, reply) => {
    measure(request, reply)
    if (isAboutKeys(request.routeOptions.url)) {
      entered.add(request.operations)
      countClient(clients, request, reply)
    }
    endTrace(request, reply)
  }
  takeBodies(app, 'application/json', settings, withoutByteOrderMark)
  readRefusedBodies(app)
  const otherPaths = "this port only reads and writes keys, so use the host's http.port"
  answerFailures(app, log, options.operations === undefined ? otherPaths : 'see /docs for the available routes')
  app.decorateRequest('operations', 1)
  app.decorateRequest('trace', undefined)
  app.addHook('onRequest', (request, reply, done) => {
    reply.headers(headers)
    if (traces !== undefined) beginTrace(traces, request, reply)
    done()
  })
  app.addHook('onResponse', (request, reply, done) => {
    answered(request, reply)
    done()
  })
  await permitOrigins(app, settings.corsOrigins)
  declareNeeds(app)
  const hasAccess = requireAccess(app, gate, settings.cluster, (request, access) => noteRefusal(audit, request, access))
  refuseOtherOrigins(app, settings.corsOrigins, request => noteRefusal(audit, request, undefined))
  refuseApplications(app, settings.opsPort)
  const isWithinLimits = limitClients(app, settings, metrics, log)
  refuseMisreadBodies(app)
  refuseUnusedInput(app)
  const admit: Step<boolean> = (request, reply) => {
    if (!hasAccess(request, reply) || !isWithinLimits(request, reply)) return false
    if (traces !== undefined) beginTrace(traces, request, reply)
    return true
  }
  return { headers, admit, checkTime: refuseLateRequests(app, door, options.silences), answered }
}

/** Routes that the port for operations refuses. The console needs none of them. It does read and write single keys. */
const applicationRoute = /^\/api\/v1\/(?:store|buckets\/:bucket\/(?:batch|jobs|changes)$)/
const otherPort = fault('not_found', 'this port is for operations: send application requests to http.port')

/** Keeps applications off the port for operations. Call it after credentials are checked. @param port 0: there is none */
function refuseApplications(app: FastifyInstance, port: number): void {
  if (port === 0) return
  app.addHook('onRequest', (request, reply, done) => {
    const isMisplaced = request.raw.socket.localPort === port && applicationRoute.test(request.routeOptions.url ?? '')
    return isMisplaced ? sendFault(reply, otherPort) : done()
  })
}

function serverOptionsOf(settings: HttpSettings, forBrowsers: Readonly<Record<string, string>>) {
  const { tls, headersTimeoutMs: headersTimeout, wholeRequestTimeoutMs: requestTimeout } = settings
  const broken = new BrokenRequests(forBrowsers)
  // Each check wakes the thread.
  const connectionsCheckingInterval = Math.max(timeoutsCheckedMsMin, Math.floor(headersTimeout / 10))
  const http = { maxHeaderSize: headerBytesMax, headersTimeout, connectionsCheckingInterval }
  return {
    logger: false,
    forceCloseConnections: true,
    clientErrorHandler: broken.answer.bind(broken),
    requestTimeout,
    connectionTimeout: silentTimeoutMs,
    keepAliveTimeout: keepAliveTimeoutMs,
    http,
    ...(tls === undefined ? {} : { https: { ...tls, ...http, handshakeTimeout: headersTimeout } })
  }
}

/** Limits the connections of the app's servers, and gives their requests to `serve` instead of Fastify. */
function watchServers(app: FastifyInstance, limit: ConnectionLimit, drain: HttpDrain | undefined, serve: RequestListener): void {
  const route: RequestListener = (request, response) => {
    if (drain === undefined || drain.admit(request, response)) serve(request, response)
  }
  const watch = (server: Server): void => {
    limit.watch(server.removeAllListeners('request').on('request', route))
    drain?.watch(server)
  }
  watch(app.server)
  app.addHook('onListen', done => {
    serversOf(app).slice(1).forEach(watch)
    done()
  })
}

/** Uses this certificate for new connections. Open connections continue. */
export function renewCertificate(app: FastifyInstance, tls: HttpTls): void {
  for (const server of serversOf(app)) if (server instanceof TlsServer) server.setSecureContext(tls)
}

/** For `localhost`, Fastify listens with one server per address, but exposes only the first. */
function serversOf(app: FastifyInstance): readonly Server[] {
  const bindings = Object.getOwnPropertySymbols(app).find(each => each.description === 'fastify.serverBindings')
  const others: unknown = bindings === undefined ? [] : Reflect.get(app, bindings)
  return [app.server, ...(Array.isArray(others) ? (others as readonly Server[]) : [])]
}

/**
 * The headers that protect browsers. Compute them once: Fastify's plugin for helmet computes them for each request, and keeps the
 * request alive until the next major garbage collection.
 */
function browserHeaders(hasTls: boolean): Readonly<Record<string, string>> {
  const setHeaders = helmet({
    // Without TLS, this header would lock browsers out.
    strictTransportSecurity: hasTls,
    // Only for outdated browsers, and each header adds to every reply.
    dnsPrefetchControl: false,
    ieNoOpen: false,
    permittedCrossDomainPolicies: false,
    originAgentCluster: false,
    xssFilter: false,
    contentSecurityPolicy: { directives: { 'upgrade-insecure-requests': hasTls ? [] : null } }
  })
  const sample = new ServerResponse(new IncomingMessage(new Socket()))
  setHeaders(sample.req, sample, error => {
    if (error !== undefined) throw new Error('the headers for browsers are invalid', { cause: error })
  })
  return sample.getHeaders() as Record<string, string>
}
