import type { FastifyInstance } from 'fastify'
import { type Access, grantTexts } from '../../model/access/access.ts'
import { roles } from '../../model/access/role.ts'
import { badRequest } from '../../api/client/errors.ts'
import type { Door } from '../../api/http/door.ts'
import { jsonOf } from '../../api/http/json-body.ts'
import { jsonReply, problem } from '../../api/http/schema-parts.ts'

type OfUser = { Params: { user: string } }

const json = 'application/json; charset=utf-8'
const tags = ['users']

const role = { type: 'string', enum: roles }
const grant = {
  anyOf: [
    { type: 'string', description: '`BUCKET`, `BUCKET:PREFIX`, or `*` for every bucket' },
    {
      type: 'object',
      properties: { bucket: { type: 'string' }, prefix: { type: 'string' }, read_only: { type: 'boolean', default: false } },
      required: ['bucket']
    }
  ]
}
const grants = { type: 'array', items: grant }
const keys = { type: 'array', items: { type: 'string' }, description: '`BUCKET`, `BUCKET:PREFIX`, or `*` for all keys' }
const expires = { type: 'string', description: 'A duration such as `12h` or `90d`, a time in ISO 8601, or `never`' }
const shownUser = { user: { type: 'string' }, role, grants, expires: { type: ['string', 'null'] } }
const unconfirmed = {
  type: 'array',
  items: { type: 'string' },
  description: 'Hosts whose doors have not confirmed the change yet. They learn of it as soon as they are reached'
}
const token = { type: 'string', description: 'Shown only now: no host stores it' }
const inPath = { type: 'object', properties: { user: { type: 'string' } }, required: ['user'] }
const warnings = {
  type: 'array',
  items: { type: 'string' },
  description: 'Only if the change had less effect than one may expect'
}
const changed = jsonReply('The user', { ...shownUser, unconfirmed, warnings })
const withToken = jsonReply('The user, and its token', { ...shownUser, unconfirmed, warnings, token })
const failures = { 400: problem, 404: problem, 503: problem }

const describe = {
  access: {
    tags,
    summary: 'What the credentials of this request allow',
    response: { 200: jsonReply('Access', { user: { type: ['string', 'null'] }, role, reads: keys, writes: keys }) }
  },
  list: {
    tags,
    summary: 'All users',
    response: { 200: jsonReply('Users', { users: { type: 'array', items: { type: 'object', properties: shownUser } } }) }
  },
  add: {
    tags,
    summary: 'Add a user, and draw its token',
    body: { type: 'object', properties: { user: { type: 'string' }, role, grants, expires }, required: ['user', 'role'] },
    response: { 201: withToken, ...failures, 409: problem }
  },
  change: {
    tags,
    summary: 'Change a user’s role, or when its access expires',
    params: inPath,
    body: { type: 'object', properties: { role, expires } },
    response: { 200: changed, ...failures }
  },
  remove: { tags, summary: 'Remove a user. Its token ends at once', params: inPath, response: { 200: changed, ...failures } },
  rotate: {
    tags,
    summary: 'Generate a new token for a user. The old one is revoked at once',
    params: inPath,
    response: { 200: withToken, ...failures }
  },
  grant: {
    tags,
    summary: 'Let a user use more keys',
    params: inPath,
    body: { type: 'object', properties: { grants }, required: ['grants'] },
    response: { 200: changed, ...failures }
  },
  revoke: {
    tags,
    summary: 'Take grants back',
    params: inPath,
    body: { type: 'object', properties: { grants }, required: ['grants'] },
    response: { 200: changed, ...failures }
  }
}

/** `/api/v1/users`: manages the users of the cluster and their permissions. */
export function userRoutes(app: FastifyInstance, { admin: { users } }: Door): void {
  const path = '/api/v1/users/:user'
  const config = { changesUsers: true }

  app.get('/api/v1/access', { schema: describe.access }, async ({ caller: { access } }, reply) =>
    reply.header('content-type', json).send(JSON.stringify(shownAccess(access)))
  )

  app.get('/api/v1/users', { schema: describe.list }, async (_request, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await users.list()))
  )

  app.post('/api/v1/users', { schema: describe.add }, async ({ body }, reply) => {
    const added = await users.add(jsonOf(body))
    return reply.code(201).header('content-type', json).send(JSON.stringify(added))
  })

  app.put<OfUser>(path, { schema: describe.change, config }, async ({ params, body }, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await users.change(params.user, membersFor(params.user, body))))
  )

  app.delete<OfUser>(path, { schema: describe.remove, config }, async ({ params }, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await users.remove(params.user)))
  )

  app.post<OfUser>(`${path}/token`, { schema: describe.rotate, config }, async ({ params }, reply) =>
    reply.header('content-type', json).send(JSON.stringify(await users.rotate(params.user)))
  )

  app.post<OfUser>(`${path}/grants`, { schema: describe.grant, config }, async ({ params, body }, reply) =>
    reply
      .header('content-type', json)
      .send(JSON.stringify(await users.grant(params.user, membersFor(params.user, body), 'grant')))
  )

  app.delete<OfUser>(`${path}/grants`, { schema: describe.revoke, config }, async ({ params, body }, reply) =>
    reply
      .header('content-type', json)
      .send(JSON.stringify(await users.grant(params.user, membersFor(params.user, body), 'revoke')))
  )
}

/** @throws {StoreError} the body is not a JSON object, or names another user than the path */
function membersFor(user: string, body: unknown): ReturnType<typeof jsonOf> {
  const members = jsonOf(body)
  if ((members['user'] ?? user) === user) return members
  throw badRequest('the users in the path and in the body differ, and a user cannot be renamed: remove the one in the body')
}

function shownAccess({ user, role: own, reads, writes }: Access) {
  return { user: user ?? null, role: own, reads: grantTexts(reads), writes: grantTexts(writes) }
}
