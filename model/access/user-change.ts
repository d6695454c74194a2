import { type Fault, fault } from '../fault.ts'
import { limits } from '../limits.ts'
import { type Grant, isSameGrant, unmatchedFault } from './grant.ts'
import { uselessChange } from './grant-effect.ts'
import type { Role } from './role.ts'
import { isUserName, mergeUsers, type UserRow, type UserSecret, type UserTable } from './user-table.ts'

/** The hashes of a new token. `atMs` is the current time, in milliseconds since 1970. */
type TokenHashes = Readonly<Record<'digest' | 'bcrypt', string>> & { readonly atMs?: number }

/** A change to one user. */
export type UserChange =
  | ({ readonly what: 'add'; readonly role: Role; readonly grants: readonly Grant[]; readonly expiresMs?: number } & TokenHashes)
  /** An `expiresMs` of 0 removes the expiry. */
  | { readonly what: 'change'; readonly role?: Role; readonly expiresMs?: number }
  /** Grants for the same keys are replaced. */
  | { readonly what: 'grant'; readonly grants: readonly Grant[] }
  | { readonly what: 'revoke'; readonly grants: readonly Grant[] }
  | ({ readonly what: 'rotate' } & TokenHashes)
  | { readonly what: 'remove' }
  /** Merges a row from a backup: see `restoredRow`. */
  | { readonly what: 'restore'; readonly row: UserRow }

/**
 * @param writer the host that makes the change
 * @returns the user's new row
 */
export function changedUser(table: UserTable, name: string, change: UserChange, writer: string): UserRow | Fault {
  const known = Object.hasOwn(table, name) ? table[name] : undefined
  if (change.what === 'add') return addedUser(table, name, known, change, writer)
  if (change.what === 'restore') {
    const row = mergeUsers(known === undefined ? {} : { [name]: known }, { [name]: change.row })[name]!
    return roomFault(table, known, row.isRemoved !== true) ?? row
  }
  if (known?.rights === undefined || known.secret === undefined || known.isRemoved === true)
    return fault('not_found', `there is no user ${JSON.stringify(name.slice(0, 64))}: see carillon user list`)
  const { life, rights, secret } = known
  if (change.what === 'remove') return { life, isRemoved: true }
  if (change.what === 'rotate') {
    const { digest, bcrypt, atMs } = change
    return { life, rights, secret: { version: secret.version + 1, writer, digest, bcrypt, ...certificatesFrom(atMs) } }
  }
  const next = { ...rights, version: rights.version + 1, writer }
  if (change.what === 'change') {
    const { role = rights.role, expiresMs = rights.expiresMs ?? 0 } = change
    const { expiresMs: _, ...others } = next
    return { life, secret, rights: { ...others, role, ...(expiresMs === 0 ? {} : { expiresMs }) } }
  }
  const others = rights.grants.filter(grant => !change.grants.some(each => isSameGrant(each, grant)))
  const grants = change.what === 'revoke' ? others : [...others, ...change.grants]
  const wrong = grantsFault(grants, change.what === 'grant' ? change.grants : [])
  if (wrong !== undefined) return wrong
  const useless = uselessChange(name, rights, { role: rights.role, grants }, change)
  if (useless !== undefined) return fault('bad_request', `nothing was changed, because ${useless}`)
  return { life, secret, rights: { ...next, grants } }
}

function addedUser(
  table: UserTable,
  name: string,
  known: UserRow | undefined,
  { role, grants, expiresMs, digest, bcrypt, atMs }: Extract<UserChange, { what: 'add' }>,
  writer: string
): UserRow | Fault {
  if (!isUserName(name))
    return fault(
      'bad_request',
      `${JSON.stringify(name.slice(0, 64))} is not a valid user name: use 1 to 32 characters from A-Z a-z 0-9 _ -, beginning with a letter or digit, and do not use a name that is reserved for hosts`
    )
  if (known !== undefined && known.isRemoved !== true)
    return fault('key_exists', `the user ${name} already exists: change it, or choose another name`)
  const written = { version: 1, writer }
  const rights = { ...written, role, grants, ...(expiresMs === undefined ? {} : { expiresMs }) }
  const life = { version: (known?.life.version ?? 0) + 1, writer }
  // Certificates of an earlier user with this name must not be accepted.
  const from = known === undefined ? {} : certificatesFrom(atMs)
  return (
    roomFault(table, known, true) ??
    grantsFault(grants, grants) ?? { life, rights, secret: { ...written, digest, bcrypt, ...from } }
  )
}

/** @param isUser whether the row that replaces `known` is a user, not the record of a removed one */
function roomFault(table: UserTable, known: UserRow | undefined, isUser: boolean): Fault | undefined {
  const rows = Object.values(table)
  const otherUsers = rows.filter(row => row !== known && row.isRemoved !== true).length
  if (isUser && otherUsers >= limits.usersMax)
    return fault('bad_request', `the limit of ${limits.usersMax} users has been reached: remove one first`, {
      limit: limits.usersMax
    })
  if (known !== undefined || rows.length < limits.userNamesMax) return undefined
  return fault(
    'bad_request',
    `the limit of ${limits.userNamesMax} user names has been reached: reuse the name of a removed user`,
    {
      limit: limits.userNamesMax
    }
  )
}

/** Rounds down, because the times in a certificate are whole seconds. */
function certificatesFrom(atMs: number | undefined): Pick<UserSecret, 'certificatesFromMs'> {
  return atMs === undefined ? {} : { certificatesFromMs: Math.floor(atMs / 1_000) * 1_000 }
}

/** @param added those of the grants that are new */
function grantsFault(grants: readonly Grant[], added: readonly Grant[]): Fault | undefined {
  const limit = limits.grantsMax
  if (grants.length <= limit) return added.map(unmatchedFault).find(each => each !== undefined)
  const detail = `the user would have ${grants.length} grants, over the limit of ${limit}: grant a whole bucket, or add another user`
  return fault('bad_request', detail, { limit, size: grants.length })
}
