import type { Admin } from './admin.ts'
import { type Members, requiredTextOf } from './request-members.ts'

/** Admin requests about users, by name. */
export const userRequests: Readonly<Record<string, (admin: Admin, request: Members) => Promise<string>>> = Object.freeze({
  users: async ({ users }) => JSON.stringify(await users.list()),
  'user-add': async ({ users }, request) => JSON.stringify(await users.add(request)),
  'user-change': async ({ users }, request) => JSON.stringify(await users.change(requiredTextOf(request, 'user'), request)),
  'user-grant': async ({ users }, request) =>
    JSON.stringify(await users.grant(requiredTextOf(request, 'user'), request, 'grant')),
  'user-revoke': async ({ users }, request) =>
    JSON.stringify(await users.grant(requiredTextOf(request, 'user'), request, 'revoke')),
  'user-rotate': async ({ users }, request) => JSON.stringify(await users.rotate(requiredTextOf(request, 'user'))),
  'user-remove': async ({ users }, request) => JSON.stringify(await users.remove(requiredTextOf(request, 'user')))
})
