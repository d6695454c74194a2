import { type Key, keyOfText, keyText, pointerBucketOf } from '../key.ts'
import { everyBucket, type Grant, grantText } from './grant.ts'
import { isAtLeast, type Role } from './role.ts'

/** What the holder of some credentials may do. */
export interface Access {
  /** Name of the user; undefined for the cluster's token, which belongs to no one in particular. */
  readonly user: string | undefined
  readonly role: Role
  /** Prefixes of the keys that may be read. '' matches all keys. */
  readonly reads: readonly string[]
  readonly writes: readonly string[]
}

export type KeyUse = 'read' | 'write'

/** The access given by the cluster's token, or by a cluster that has no token. */
export const fullAccess: Access = Object.freeze({
  user: undefined,
  role: 'admin',
  reads: Object.freeze(['']),
  writes: Object.freeze([''])
})

export function accessOf(user: string, role: Role, grants: readonly Grant[]): Access {
  if (role === 'admin') return { ...fullAccess, user }
  const writable = role === 'reader' ? [] : grants.filter(({ readOnly }) => readOnly !== true)
  return { user, role, reads: grants.map(beginningOf), writes: writable.map(beginningOf) }
}

/** What all keys of a grant begin with, in the form that `keyOf` returns. */
export function beginningOf({ bucket, prefix }: Grant): string {
  return bucket === everyBucket ? '' : keyOfText(bucket, prefix)
}

/** @param keys a key or a key prefix, in the form that `keyOf` returns */
export function mayUse({ reads, writes }: Access, use: KeyUse, keys: string): boolean {
  const allowed = use === 'read' ? reads : writes
  for (let at = 0; at < allowed.length; at++) if (keys.startsWith(allowed[at]!)) return true
  return false
}

/** What a user must be allowed to write for jobs on any key of a bucket: all its keys, and all their pointers. */
export function jobRanges(bucket: string): readonly string[] {
  return [`${bucket}\0`, `${pointerBucketOf(bucket)}\0`]
}

/** Whether the user may see the bucket: it is an operator, or may read at least one of its keys. */
export function knowsBucket({ role, reads }: Access, bucket: string): boolean {
  return isAtLeast(role, 'operator') || reads.some(each => each === '' || each.startsWith(`${bucket}\0`))
}

/** Whether the user may see the names of these keys: it is an operator, or may read them. @param keys as for `mayUse` */
export function knowsKeys(access: Access, keys: string): boolean {
  return isAtLeast(access.role, 'operator') || mayUse(access, 'read', keys)
}

/** Formats key prefixes as grants: `BUCKET`, `BUCKET:PREFIX`, or `*`. */
export function grantTexts(beginnings: readonly string[]): readonly string[] {
  return beginnings.map(each => {
    const end = each.indexOf('\0')
    const prefix = Buffer.from(each.slice(end + 1), 'latin1').toString('utf8')
    return end < 0 ? everyBucket : grantText({ bucket: each.slice(0, end), prefix })
  })
}

/** Explains why access to these keys is refused, and what to do. @param keys as for `mayUse` */
export function refusalText({ user = '', role }: Access, use: KeyUse, keys: string): string {
  const [bucket = ''] = keys.split('\0', 1)
  const shown = keys.endsWith('\0') ? `the whole bucket ${bucket}` : keyText(keys as Key)
  const isReader = use === 'write' && role === 'reader'
  const remedy = isReader ? `carillon user change ${user} --role writer` : `carillon grant ${user} ${bucket}`
  return `the user ${user} may not ${use} ${shown}: ask an admin for access (${remedy})`
}
