import { grantTexts } from '../../model/access/access.ts'
import { type Role, roles } from '../../model/access/role.ts'
import { badRequest } from '../../api/requests/errors.ts'
import { nextCursor, pageOf } from '../list-page.ts'
import { httpOperation, operation } from '../operation.ts'
import { type Call, type Parameter, pageCursor, parameter } from '../parameter.ts'
import { requiredTextOf } from '../../api/request-members.ts'
import { json, schema } from '../schema.ts'
import type { UserReplyTime } from './users.ts'

const { text, texts, flag, choice, list, object, objects, orNull } = schema

type Grants = readonly (string | { readonly bucket: string; readonly prefix?: string; readonly read_only?: boolean })[]

const role = choice(roles)
const grants = list({
  anyOf: [
    text('`BUCKET`, `BUCKET:PREFIX`, or `*` for every bucket'),
    { ...object({ bucket: text(), prefix: text(), read_only: { ...flag(), default: false } }), required: ['bucket'] }
  ]
})
const keys = texts('`BUCKET`, `BUCKET:PREFIX`, or `*` for all keys')
const shownUser = { user: text(), role, grants, expires: orNull(text()) }
const changedUser = {
  ...shownUser,
  unconfirmed: texts('Hosts that have not confirmed the change yet. They receive it as soon as they are reachable'),
  warnings: texts('Only if the change had less effect than you might expect')
}
const withToken = json('The user, and its token', { ...changedUser, token: text('Shown only now: no host stores it') })

const expires = parameter.json<string | null>(text('A duration such as `12h` or `90d`, a time in ISO 8601, or `never`'))

const user: Parameter<string, string> = {
  schema: text(),
  isRequired: true,
  read(members, name, { body }) {
    const named = requiredTextOf(members, name)
    if ((body[name] ?? named) === named) return named
    throw badRequest('the path and the body name different users, but a user cannot be renamed: remove the name from the body')
  }
}

/** What the changes of an existing user have in common. */
const userChange = {
  tag: 'users',
  right: 'admin',
  effect: 'changes',
  changesUsers: true,
  reply: json('The user', changedUser),
  errors: [400, 404, 503]
} as const

/** nats-server closes the connections of a changed user. So a sender that changes itself is answered before that is confirmed. */
function replyTime(name: string, { door, sender }: Call): UserReplyTime {
  return door === 'nats' && name === sender.user ? 'saved' : 'confirmed'
}

function grantChange(what: 'grant' | 'revoke', method: 'POST' | 'DELETE', summary: string) {
  return operation({
    ...userChange,
    summary,
    route: `${method} /api/v1/users/:user/grants`,
    checksMembers: true,
    parameters: { user, grants: parameter.requiredJson<Grants>(grants) },
    handle: (admin, { user }, call) => admin.users.grant(user, call.body, what, replyTime(user, call))
  })
}

export const userOperations = {
  access: httpOperation({
    summary: 'What the credentials of this request allow',
    route: 'GET /api/v1/access',
    tag: 'users',
    right: 'reader',
    reply: json('Access', { user: orNull(text()), role, reads: keys, writes: keys }),
    handle: (_admin, _values, { sender }) => ({
      user: sender.user ?? null,
      role: sender.role,
      reads: grantTexts(sender.reads),
      writes: grantTexts(sender.writes)
    })
  }),
  'access-token': httpOperation({
    summary: 'A token for the user of the client certificate',
    notes: 'NATS clients need it, because a nats-server does not compare certificates with users.',
    route: 'GET /api/v1/access/token',
    tag: 'users',
    right: 'reader',
    reply: json('Token', {
      user: text(),
      login: text('Name with which a NATS client logs in; the token is its password'),
      token: text('Valid for as long as the user’s own token')
    }),
    errors: [400]
  }),
  users: operation({
    summary: 'All users',
    route: 'GET /api/v1/users',
    tag: 'users',
    right: 'admin',
    effect: 'reads',
    parameters: { cursor: pageCursor },
    reply: json('Users', { users: objects(shownUser), cursor: nextCursor }),
    errors: [400],
    async handle(admin, { cursor }) {
      const { rows, ...next } = pageOf((await admin.users.list()).users, cursor, each => each.user)
      return { users: rows, ...next }
    }
  }),
  'user-add': operation({
    summary: 'Add a user, and generate its token',
    route: 'POST /api/v1/users',
    tag: 'users',
    right: 'admin',
    effect: 'changes',
    checksMembers: true,
    parameters: {
      user: parameter.requiredJson<string>(text()),
      role: parameter.requiredJson<Role>(role),
      grants: parameter.json<Grants>(grants),
      expires
    },
    reply: { ...withToken, status: 201 },
    errors: [400, 404, 409, 503],
    handle: (admin, _, { body }) => admin.users.add(body)
  }),
  'user-change': operation({
    ...userChange,
    summary: 'Change a user’s role, or when its access expires',
    route: 'PUT /api/v1/users/:user',
    checksMembers: true,
    parameters: { user, role: parameter.json<Role>(role), expires },
    handle: (admin, { user }, call) => admin.users.change(user, call.body, replyTime(user, call))
  }),
  'user-grant': grantChange('grant', 'POST', 'Let a user use more keys'),
  'user-revoke': grantChange('revoke', 'DELETE', 'Revoke grants'),
  'user-rotate': operation({
    ...userChange,
    summary: 'Generate a new token for a user. The old one is revoked at once',
    route: 'POST /api/v1/users/:user/token',
    parameters: { user },
    reply: withToken,
    handle(admin, { user }, call) {
      if (replyTime(user, call) === 'confirmed') return admin.users.rotate(user)
      throw badRequest(
        `${user} cannot replace its own token over NATS, since its connection could close before the new one arrives: use the token of the cluster or of another admin, or POST /api/v1/users/${user}/token`
      )
    }
  }),
  'user-remove': operation({
    ...userChange,
    summary: 'Remove a user. Its token is revoked at once',
    route: 'DELETE /api/v1/users/:user',
    parameters: { user },
    handle: (admin, { user }, call) => admin.users.remove(user, replyTime(user, call))
  })
}
