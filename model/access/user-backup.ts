import { isFault } from '../fault.ts'
import { limits } from '../limits.ts'
import { isObject, isWholeNumber } from '../value-checks.ts'
import { givenGrant } from './grant.ts'
import { roles } from './role.ts'
import { isUserName, type UserRow, type UserTable } from './user-table.ts'

/** Whether a value from outside, such as a part of a backup, is a valid table. Its texts end up in a nats-server's configuration. */
export function isUserTable(value: unknown): value is UserTable {
  if (!isObject(value)) return false
  const rows = Object.entries(value)
  return rows.length <= limits.userNamesMax && rows.every(([name, row]) => isUserName(name) && isRow(row))
}

function isRow(row: unknown): boolean {
  if (!hasOnly(row, ['life', 'isRemoved', 'rights', 'secret']) || !isWritten(row['life'], [])) return false
  const { isRemoved, rights, secret } = row
  if (isRemoved !== undefined) return isRemoved === true && rights === undefined && secret === undefined
  if (!isWritten(rights, ['role', 'grants', 'expiresMs']) || !isWritten(secret, ['digest', 'bcrypt', 'certificatesFromMs']))
    return false
  const { role, grants, expiresMs = 0 } = rights
  const { digest, bcrypt, certificatesFromMs = 0 } = secret
  return (
    roles.some(each => each === role) &&
    Array.isArray(grants) &&
    grants.length <= limits.grantsMax &&
    grants.every(isGrant) &&
    [expiresMs, certificatesFromMs].every(ms => isWholeNumber(ms, 0, dateMsMax)) &&
    matches(digest, /^[0-9a-f]{64}$/) &&
    matches(bcrypt, /^\$2[aby]\$04\$[./A-Za-z0-9]{53}$/)
  )
}

/** The last moment that a `Date` can hold. */
const dateMsMax = 8.64e15

function isGrant(grant: unknown): boolean {
  if (!hasOnly(grant, ['bucket', 'prefix', 'readOnly'])) return false
  const { bucket, prefix, readOnly = true } = grant
  // Earlier releases could store a prefix with U+FFFD, which is now refused.
  return (
    readOnly === true && typeof prefix === 'string' && !isFault(givenGrant({ bucket, prefix: prefix.replaceAll('\ufffd', '?') }))
  )
}

type Members = Readonly<Record<string, unknown>>

function isWritten(value: unknown, others: readonly string[]): value is Members {
  return (
    hasOnly(value, ['version', 'writer', ...others]) &&
    isWholeNumber(value['version'], 1, 2 ** 32) &&
    matches(value['writer'], /^(?:[\w-]{1,64}\/)?[\w-]{1,64}$/)
  )
}

function hasOnly(value: unknown, names: readonly string[]): value is Members {
  return isObject(value) && Object.keys(value).every(name => names.includes(name))
}

function matches(value: unknown, pattern: RegExp): boolean {
  return typeof value === 'string' && pattern.test(value)
}

/**
 * A row of a backup, as it is merged into the table. Versions of two clusters cannot be compared, so a row from another cluster
 * is marked with its origin. It then merges with those of later cuts, and never with a user that was created here.
 * @param origin id of the cluster that was backed up; '' if it is this one
 * @returns undefined if another user has, or had, this name here
 */
export function restoredRow(known: UserRow | undefined, row: UserRow, origin: string): UserRow | undefined {
  if (origin === '') return row
  if (known !== undefined && !known.life.writer.startsWith(`${origin}/`)) return undefined
  const { version, writer } = row.life
  return { ...row, life: { version, writer: `${origin}/${writer.slice(writer.indexOf('/') + 1)}` } }
}
