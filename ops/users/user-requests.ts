import type { Access } from '../../model/access/access.ts'
import { isUserTable } from '../../model/access/user-backup.ts'
import { limits } from '../../model/limits.ts'
import { badRequest } from '../../api/client/errors.ts'
import type { Admin } from '../admin.ts'
import type { UserReplyTime } from './users.ts'
import { flagOf, type Members, requiredTextOf, textOf } from '../request-members.ts'

/** Answers one admin request that arrived over NATS. */
export type AdminRequest = (admin: Admin, request: Members, sender: Access) => Promise<string>

/** Admin requests about users, by name. */
export const userRequests: Readonly<Record<string, AdminRequest>> = Object.freeze({
  users: async ({ users }) => JSON.stringify(await users.list()),
  'backup-users': async ({ users }, request) => JSON.stringify({ users: await users.rowsAfter(textOf(request, 'after') ?? '') }),
  'restore-users': async ({ users }, request) => {
    const [rows, id] = [request['users'], requiredTextOf(request, 'id')]
    if (!isUserTable(rows) || Object.keys(rows).length > limits.backupUsersMax)
      throw badRequest(`"users" is not valid: expected at most ${limits.backupUsersMax} users, as backup-users returns them`)
    if (!/^[\w-]{1,64}$/.test(id)) throw badRequest('"id" is not valid: expected the id of the cluster that was backed up')
    return JSON.stringify(await users.restore(rows, id, flagOf(request, 'dry')))
  },
  'user-add': async ({ users }, request) => JSON.stringify(await users.add(request)),
  'user-change': aboutUser(({ users }, name, request, time) => users.change(name, request, time)),
  'user-grant': aboutUser(({ users }, name, request, time) => users.grant(name, request, 'grant', time)),
  'user-revoke': aboutUser(({ users }, name, request, time) => users.grant(name, request, 'revoke', time)),
  'user-remove': aboutUser(({ users }, name, _, time) => users.remove(name, time)),
  'user-rotate': async ({ users }, request, sender) => {
    const name = requiredTextOf(request, 'user')
    if (name !== sender.user) return JSON.stringify(await users.rotate(name))
    throw badRequest(
      `${name} cannot replace its own token over NATS, since its connection could close before the new one arrives: use the token of the cluster or of another admin, or POST /api/v1/users/${name}/token`
    )
  }
})

/** nats-server closes the connections of a changed user. So a sender that changes itself is answered before that is confirmed. */
function aboutUser(change: (admin: Admin, name: string, request: Members, time: UserReplyTime) => Promise<object>): AdminRequest {
  return async (admin, request, sender) => {
    const name = requiredTextOf(request, 'user')
    return JSON.stringify(await change(admin, name, request, name === sender.user ? 'saved' : 'confirmed'))
  }
}
