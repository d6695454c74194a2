import { type Access, jobRanges, knowsBucket, mayUse, refusalText } from './access.ts'
import { isAtLeast, type Role } from './role.ts'

/**
 * The permission that a request needs. It is the same at every door.
 * - a role: the caller must have this role or a higher one
 * - `keys`: the door checks each key in the request as it parses that key
 * - `range`: the caller must be allowed to read all keys with the prefix in the request
 * - `clear`: the caller must be allowed to write all keys with the prefix in the request
 * - `jobs`: the caller must be allowed to write all keys of the bucket in the request, and the pointers of its jobs
 * - `drop`: the caller must be an operator who may write all keys of the bucket in the request
 * - `group`: the caller must be an operator who may read all keys with the prefix in the request
 * - `bucket`: the caller must be allowed to read at least one key of the bucket in the request
 * - `data`: the request can return any stored data, so the caller must be an operator who may read all keys
 */
export type Need = Role | 'keys' | 'range' | 'clear' | 'jobs' | 'drop' | 'group' | 'bucket' | 'data'

/** Keys that a request names, for the needs that depend on them. */
export interface Named {
  readonly bucket: string
  /** Prefix of the keys, one character per byte. */
  readonly prefix: string
}

/** @returns why the caller may not send the request; undefined if it may */
export function needRefusal(access: Access, need: Need, { bucket, prefix }: Named): string | undefined {
  switch (need) {
    case 'keys':
      return undefined
    case 'range':
    case 'clear': {
      const [use, keys] = [need === 'clear' ? 'write' : 'read', `${bucket}\0${prefix}`] as const
      return mayUse(access, use, keys) ? undefined : refusalText(access, use, keys)
    }
    case 'jobs': {
      const missing = jobRanges(bucket).find(keys => !mayUse(access, 'write', keys))
      return missing === undefined ? undefined : refusalText(access, 'write', missing)
    }
    case 'drop':
      return needRefusal(access, 'operator', { bucket, prefix }) ?? needRefusal(access, 'clear', { bucket, prefix: '' })
    case 'group':
      return needRefusal(access, 'operator', { bucket, prefix }) ?? needRefusal(access, 'range', { bucket, prefix })
    case 'bucket':
      return knowsBucket(access, bucket) ? undefined : refusalText(access, 'read', `${bucket}\0`)
    case 'data': {
      const mayRead = mayUse(access, 'read', '')
      if (isAtLeast(access.role, 'operator') && mayRead) return undefined
      return `the user ${access.user} may not read all data: this needs an admin, or an operator with a grant for every bucket`
    }
    default: {
      const { user, role } = access
      if (isAtLeast(role, need)) return undefined
      const remedy = `ask an admin to do it, or to give you that role (carillon user change ${user} --role ${need})`
      return `the user ${user} is ${role === 'operator' ? 'an' : 'a'} ${role}, but this needs the role ${need}: ${remedy}`
    }
  }
}
