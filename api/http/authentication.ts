import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { type Access, fullAccess } from '../../model/access/access.ts'
import { type Named, type Need, needRefusal } from '../../model/access/need.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { Gate } from '../access/gate.ts'
import { forbidden, tokenIn, trustedCaller, userCaller } from './caller.ts'
import { accessIn, certificateIn } from './client-certificate.ts'
import type { HttpRequest, Step } from './exchange.ts'
import { problemOf, sendFault } from './problem.ts'

/** `open`: no credentials are needed. */
export type RouteNeed = Need | 'open'

/**
 * The access that each route requires, unless it is an operation of `ops/operations.ts`. A route that is in neither fails at
 * startup. Routes with `keys` must get their keys from `keyIn`, which checks them. HEAD needs the same as GET.
 */
export const routeNeeds: Readonly<Record<string, RouteNeed>> = Object.freeze({
  'GET /console': 'open',
  'GET /console/': 'open',
  'GET /console/:file': 'open',
  'GET /openapi.json': 'reader',
  'GET /docs': 'open',
  'GET /docs/': 'open',
  'GET /docs/static/:file': 'open',
  'GET /docs/static/theme/token.js': 'open',
  'GET /docs/*': 'reader',
  'GET /api/v1/store/:key': 'keys',
  'POST /api/v1/store': 'keys',
  'PUT /api/v1/store': 'keys',
  'PUT /api/v1/store/:key': 'keys',
  'DELETE /api/v1/store': 'keys',
  'DELETE /api/v1/store/:key': 'keys',
  'GET /api/v1/buckets/:bucket/keys/:key': 'keys',
  'PUT /api/v1/buckets/:bucket/keys/:key': 'keys',
  'POST /api/v1/buckets/:bucket/keys/:key': 'keys',
  'PATCH /api/v1/buckets/:bucket/keys/:key': 'keys',
  'DELETE /api/v1/buckets/:bucket/keys/:key': 'keys',
  'POST /api/v1/buckets/:bucket/batch': 'keys',
  'POST /api/v1/buckets/:bucket/jobs': 'jobs',
  'GET /api/v1/buckets/:bucket/changes': 'range'
})

declare module 'fastify' {
  interface FastifyContextConfig {
    /** For routes that are not in `routeNeeds`. */
    need?: RouteNeed
    /** The route may change its own caller, who still has to get the reply. */
    changesUsers?: boolean
  }
}

/** The only paths that need no credentials: a probe, and the files of the console and the API page, which contain no data. */
const openPath = /^\/(?:healthz|console(?:\/[\w.-]*)?|docs(?:\/|\/static\/(?:theme\/token\.js|\w[\w.-]*))?)(?:\?|$)/

/** Routes that send server-sent events. */
const streamPath = /\/(?:changes|events)$/

/** Longest time that a connection outlives its user's access, to carry the reply to that change. */
const keptMsMax = 4_000

const missing = fault('unauthorized', 'send the header Authorization: Bearer TOKEN with the token of this cluster, or of a user')

/** Refuses to add a route unless it says what it needs. Call it before the first route. */
export function declareNeeds(app: FastifyInstance): void {
  app.addHook('onRoute', route => {
    const [method = ''] = [route.method].flat()
    const name = `${method === 'HEAD' ? 'GET' : method} ${route.url}`
    const need = route.config?.need ?? (Object.hasOwn(routeNeeds, name) ? routeNeeds[name] : undefined)
    if (need === undefined)
      throw new Error(`the route ${name} does not say who may use it: add it to routeNeeds in api/http/authentication.ts`)
    route.config = { ...route.config, need }
  })
}

/**
 * Authenticates and authorizes each request before anything else, even for paths that do not exist.
 * @param cluster name of the cluster, as it appears in certificates
 * @param refused is called for each refusal, with the access of the user if there is one
 * @returns the same check for a plain request, whose route needs `keys`. If it returns false, Fastify has to refuse the request
 */
export function requireAccess(
  app: FastifyInstance,
  gate: Gate,
  cluster: string,
  refused: (request: HttpRequest, access: Access | undefined) => void
): Step<boolean> {
  const connections = new UserConnections(gate)
  const admitUser = (request: HttpRequest, access: Access): void => {
    request.caller = userCaller(access, () => refused(request, access))
    connections.add(request.raw.socket, access)
  }
  app.decorateRequest('caller', undefined as never)
  app.addHook('onRoute', route => {
    if (route.config?.changesUsers !== true) return
    // Only once the body is complete. Otherwise a removed user could keep its request open, and finish it later.
    route.preHandler = (request, reply, done) => {
      connections.keepUntilAnswered(request.raw.socket, reply.raw)
      done()
    }
  })
  app.addHook('onRequest', (request, reply, done) => {
    request.caller = trustedCaller
    const access = accessIn(request.raw, gate, cluster)
    if (access === fullAccess || isOpen(request.raw)) return done()
    if (access === undefined) {
      refused(request, undefined)
      return sendFault(reply.header('connection', 'close'), refusalOf(request.raw, gate, cluster))
    }
    const need = request.routeOptions.config?.need ?? 'reader'
    const why = need === 'open' ? undefined : needRefusal(access, need, namedIn(request))
    if (why !== undefined) {
      refused(request, access)
      return sendFault(reply.header('connection', 'close'), forbidden(why))
    }
    admitUser(request, access)
    if (streamPath.test(request.routeOptions.url ?? '')) connections.addStream(request.raw.socket, reply.raw, access)
    done()
  })
  return request => {
    const access = accessIn(request.raw, gate, cluster)
    if (access === fullAccess) request.caller = trustedCaller
    else if (access !== undefined) admitUser(request, access)
    return access !== undefined
  }
}

function refusalOf(request: IncomingMessage, gate: Gate, cluster: string): Fault {
  const token = tokenIn(request)
  if (token !== undefined) return gate.refusalOf(token)
  const certificate = certificateIn(request, cluster)
  return certificate === undefined ? missing : gate.refusalOfUser(certificate.user)
}

function isOpen(request: IncomingMessage): boolean {
  const { method, url } = request
  return (method === 'GET' || method === 'HEAD') && url !== undefined && openPath.test(url)
}

export { missing as credentialsMissing }

/**
 * The bucket in the path, and the prefix in the query. A prefix that is given twice counts as none, so the user needs access to
 * the whole bucket.
 */
function namedIn({ params, query }: FastifyRequest): Named {
  const { bucket } = (params ?? {}) as Readonly<Record<string, unknown>>
  const { prefix, encoding } = (query ?? {}) as Readonly<Record<string, unknown>>
  const bytes = Buffer.from(typeof prefix === 'string' ? prefix : '', encoding === 'base64url' ? 'base64url' : 'utf8')
  return { bucket: typeof bucket === 'string' ? bucket : '', prefix: bytes.toString('latin1') }
}

/** Connections on which users have sent requests. They are closed as soon as the user is removed or changed. */
class UserConnections {
  readonly #gate: Gate
  readonly #open = new Map<Socket, Set<Access>>()
  readonly #kept = new WeakSet<Socket>()
  readonly #streams = new WeakMap<Socket, { readonly response: ServerResponse; readonly user: string }>()

  constructor(gate: Gate) {
    this.#gate = gate
    gate.onRenewed(() => {
      for (const socket of this.#open.keys()) {
        if (this.#kept.has(socket)) setTimeout(() => this.#closeIfOutdated(socket), keptMsMax).unref()
        else this.#closeIfOutdated(socket)
      }
    })
  }

  keepUntilAnswered(socket: Socket, response: ServerResponse): void {
    this.#kept.add(socket)
    response.once('close', () => {
      this.#kept.delete(socket)
      this.#closeIfOutdated(socket)
    })
  }

  #closeIfOutdated(socket: Socket): void {
    if ([...(this.#open.get(socket) ?? [])].every(access => this.#gate.isCurrent(access))) return
    const { response, user = '' } = this.#streams.get(socket) ?? {}
    // A user that was only changed gets no error, and connects again.
    if (response?.headersSent === true && !response.writableEnded && this.#gate.accessOfUser(user) === undefined) {
      // Unlike a write, the end does not wait for the next tick.
      response.end(`event: error\ndata: ${JSON.stringify(problemOf(this.#gate.refusalOfUser(user)))}\n\n`)
      response.destroy()
    }
    socket.destroy()
  }

  /** A stream of events, which gets the reason as its last event when its user's access ends. */
  addStream(socket: Socket, response: ServerResponse, { user = '' }: Access): void {
    this.#streams.set(socket, { response, user })
  }

  /** Behind a proxy, one connection may carry requests of several users. It is closed when any of them is removed or changed. */
  add(socket: Socket, access: Access): void {
    const seen = this.#open.get(socket)
    if (seen !== undefined) return void seen.add(access)
    this.#open.set(socket, new Set([access]))
    socket.once('close', () => this.#open.delete(socket))
  }
}
