import { Readable } from 'node:stream'
import type { FastifyInstance, FastifySchema, RouteOptions } from 'fastify'
import { badRequest } from '../api/requests/errors.ts'
import { certificateIn } from '../api/http/client-certificate.ts'
import type { HostRoutes } from '../api/http/door.ts'
import { keysRoute } from './keys/keys-route.ts'
import { sendFault } from '../api/http/problem.ts'
import { problem } from '../api/http/schema-parts.ts'
import type { Query } from '../api/http/unused-input.ts'
import { jsonTextOf } from '../model/json-text.ts'
import { certificateLogin } from '../model/access/user-token.ts'
import { fault } from '../model/fault.ts'
import { isObject } from '../model/value-checks.ts'
import type { Admin } from './admin.ts'
import { eventRoute } from './cluster/event-route.ts'
import { EventFeed } from './cluster/events.ts'
import { readinessOf } from './cluster/readiness.ts'
import type { PiecedFile } from './file-pieces.ts'
import type { HttpOperation, Operation, Route } from './operation.ts'
import { type OperationName, operations } from './operations.ts'
import { type Call, type Parameter, valuesOf } from './parameter.ts'
import { checkMembers, type Members, valid } from '../api/request-members.ts'
import type { RouteParts } from './route-parts.ts'
import type { Reply, Schema } from './schema.ts'

const noCertificate = fault(
  'bad_request',
  'this connection did not present a user certificate: create one with carillon certificates DIR --user NAME'
)

/** Exchanges a client certificate for a token. */
function tokenRoute({ gate, settings }: RouteParts): Pick<RouteOptions, 'handler'> {
  return {
    handler(request, reply) {
      const certificate = certificateIn(request.raw, settings.cluster)
      const token = certificate === undefined ? undefined : gate.tokenFor(certificate)
      if (certificate === undefined || token === undefined) return sendFault(reply, noCertificate)
      const { user } = certificate
      const body = JSON.stringify({ user, login: certificateLogin(user), token })
      return reply.header('content-type', 'application/json; charset=utf-8').send(body)
    }
  }
}

type Handler = Pick<RouteOptions, 'handler' | 'exposeHeadRoute'>
type Entry = readonly [name: string, parameter: Parameter]

const json = 'application/json; charset=utf-8'
/** Text is only sent for metrics. */
const prometheus = 'text/plain; version=0.0.4; charset=utf-8'

/**
 * The routes of all operations, for the HTTP door.
 * @param given by default there are no events, and readiness follows from the door's view of the ring
 */
export function operationRoutes(admin: Admin, given: Partial<Pick<RouteParts, 'feed' | 'readiness'>> = {}): HostRoutes {
  return {
    host: () => admin.hostNamed(),
    add(app, door, gate) {
      const { feed = new EventFeed(door.wallMs), readiness = () => readinessOf(door.core.view, admin.hostNamed()) } = given
      addRoutes(app, { admin, gate, feed, readiness, ...door })
    }
  }
}

function addRoutes(app: FastifyInstance, door: RouteParts): void {
  const handWritten = handWrittenOf(app, door)
  for (const [name, operation] of Object.entries(operations)) {
    for (const route of operation.routes) {
      const [method = '', url = ''] = route.route.split(' ')
      const handler = generatedOf(operation, route, door) ?? handWritten[name as OperationName]
      if (handler === undefined) throw new Error(`the route ${route.route} has no handler: add one to its definition`)
      const config = { need: operation.right, changesUsers: operation.changesUsers === true, replies: () => repliesOf(route) }
      app.route({ method, url, config, schema: schemaOf(operation, route), ...handler })
    }
  }
}

/** Handlers of the routes that stream, set a status or headers, or need more of the door than `Admin`. */
function handWrittenOf(app: FastifyInstance, door: RouteParts): Partial<Record<OperationName, Handler>> {
  const { admin, readiness } = door
  return {
    alive: {
      handler({ query }, reply) {
        // For probes without a token: the reply only says whether the host is ready, not what is missing.
        const status = (query as Query)['ready'] === undefined ? 'alive' : readiness().serves ? 'ready' : 'not ready'
        reply.code(status === 'not ready' ? 503 : 200)
        return reply.header('content-type', json).send(JSON.stringify({ status }))
      }
    },
    ready: {
      handler(_request, reply) {
        const { ready, missing } = readiness()
        reply.code(ready ? 200 : 503).header('content-type', json)
        return reply.send(JSON.stringify(ready ? { status: 'ready' } : { status: 'not ready', missing }))
      }
    },
    events: eventRoute(app, door),
    keys: keysRoute(door),
    'access-token': tokenRoute(door),
    'profile-piece': download(json, 'cpuprofile', (host, id) => admin.profiles.file(admin.hostNamed(host), id)),
    'recording-piece': download('application/octet-stream', 'recording', (host, id) =>
      admin.recordings.file(admin.hostNamed(host), id)
    )
  }
}

function download(type: string, extension: string, open: (host: string | undefined, id: string) => Promise<PiecedFile>): Handler {
  return {
    exposeHeadRoute: false,
    async handler({ params, query }, reply) {
      const { id } = params as { readonly id: string }
      const { size, pieces } = await open((query as Query)['host'], id)
      // Safe in a header: a known id has only letters, digits and hyphens.
      reply.header('content-disposition', `attachment; filename="${id}.${extension}"`)
      return reply.header('content-type', type).header('content-length', size).send(Readable.from(pieces))
    }
  }
}

/** @returns undefined if the route has no handler in the table */
function generatedOf({ checksMembers }: Operation | HttpOperation, route: Route, { admin }: RouteParts): Handler | undefined {
  const { handle, parameters = {}, reply: answer } = route
  if (handle === undefined) return undefined
  const inBody = placesOf(route).body.map(([name]) => name)
  const membersOf = (bytes: unknown): Members => {
    if (route.body !== undefined) return route.body.read(bytes)
    if (inBody.length === 0) return {}
    const members = objectIn(bytes)
    if (checksMembers !== true) checkMembers(members, inBody)
    return members
  }
  return {
    async handler({ params, query, body, caller, raw: { socket } }, reply) {
      const isAwaited = (): boolean => {
        if (socket.timeout !== undefined) socket.setTimeout(socket.timeout)
        return !socket.destroyed
      }
      const call: Call = { admin, door: 'http', sender: caller.access, body: membersOf(body), isAwaited }
      const values = valuesOf(parameters, { ...call.body, ...(query as Query), ...(params as Query) }, call)
      const result = await handle(admin, values, call)
      reply.code(answer.status)
      if (answer.body === undefined) return reply.send()
      reply.header('content-type', answer.body[0] === 'text/plain' ? prometheus : json)
      return reply.send(typeof result === 'string' ? result : JSON.stringify(result))
    }
  }
}

/** @param bytes the body, as read by Fastify @throws {StoreError} it is not a JSON object */
function objectIn(bytes: unknown): Members {
  if (!Buffer.isBuffer(bytes) || bytes.length === 0) throw badRequest('the body is missing: send a JSON object')
  const value: unknown = JSON.parse(valid(jsonTextOf(bytes)))
  if (!isObject(value)) throw badRequest('the body is not a JSON object: send one')
  return value
}

function placesOf({ route, parameters = {} }: Route): Readonly<Record<'path' | 'query' | 'body', readonly Entry[]>> {
  const inPath = new Set(route.split('/'))
  const places: Record<'path' | 'query' | 'body', Entry[]> = { path: [], query: [], body: [] }
  for (const [name, each] of Object.entries(parameters))
    places[inPath.has(`:${name}`) ? 'path' : each.isInBody === true ? 'body' : 'query'].push([name, each])
  return places
}

/** Describes the input of a route for OpenAPI. `refuseUnusedInput` refuses whatever is not described here. */
function schemaOf(operation: Operation | HttpOperation, route: Route): FastifySchema {
  const { path, query, body } = placesOf(route)
  const { summary = operation.summary, notes } = route
  return {
    tags: [operation.tag ?? 'cluster'],
    summary,
    ...(notes === undefined ? {} : { description: notes }),
    ...(path.length === 0 ? {} : { params: objectOf(path) }),
    ...(query.length === 0 ? {} : { querystring: objectOf(query) }),
    ...(body.length === 0 ? {} : { body: route.body?.schema ?? objectOf(body) })
  }
}

function repliesOf({ reply, errors = [] }: Route): Schema {
  return Object.fromEntries(
    [reply, ...errors].map(each => (typeof each === 'number' ? [each, problem] : [each.status, responseOf(each)]))
  )
}

function objectOf(entries: readonly Entry[]): Schema {
  const properties = Object.fromEntries(entries.map(([name, { schema }]) => [name, schema]))
  const required = entries.filter(([, { isRequired }]) => isRequired === true).map(([name]) => name)
  return { type: 'object', properties, ...(required.length === 0 ? {} : { required }) }
}

function responseOf({ description, body }: Reply): Schema {
  return body === undefined ? { description } : { description, content: { [body[0]]: { schema: body[1] } } }
}
