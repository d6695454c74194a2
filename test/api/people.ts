import type { Need } from '../../model/access/need.ts'
import { type Role, roles } from '../../model/access/role.ts'
import { type UserWithToken, userWith } from './user-tokens.ts'

/** A user, and what it may use: the beginnings of keys as `BUCKET:PREFIX`, or '' for all keys. */
export interface Person extends UserWithToken {
  readonly reads: string
  readonly writes: string | undefined
}

/** Keys that a request uses. */
export interface Used {
  readonly bucket: string
  /** The key, or the beginning of several. */
  readonly key: string
  readonly isWrite?: boolean
}

/** Every role, and every kind of grant. Each may use some of the bucket `mine`, or all buckets. */
export function people(): Promise<readonly Person[]> {
  const person = async (name: string, role: Role, grant: string, reads: string, writes: string | undefined): Promise<Person> => ({
    ...(await userWith(name, role, ...(grant === '' ? [] : [grant]))),
    reads,
    writes
  })
  return Promise.all([
    person('reader', 'reader', 'mine:eu-', 'mine:eu-', undefined),
    person('reader-of-all', 'reader', '*', '', undefined),
    person('writer', 'writer', 'mine:eu-', 'mine:eu-', 'mine:eu-'),
    person('writer-of-bucket', 'writer', 'mine', 'mine:', 'mine:'),
    person('writer-read-only', 'writer', '-mine', 'mine:', undefined),
    person('operator', 'operator', 'mine:eu-', 'mine:eu-', 'mine:eu-'),
    person('operator-of-all', 'operator', '-*', '', undefined),
    person('admin', 'admin', '', '', '')
  ])
}

/** What the documentation says, written down a second time, so that a mistake in one of them shows. */
export function isAllowed({ user, reads, writes }: Person, need: Need | 'open', { bucket, key, isWrite = false }: Used): boolean {
  const named = `${bucket}:${key}`
  switch (need) {
    case 'open':
      return true
    case 'keys':
      return (isWrite ? writes !== undefined && named.startsWith(writes) : true) && named.startsWith(reads)
    case 'range':
      return named.startsWith(reads)
    case 'clear':
      return writes !== undefined && named.startsWith(writes)
    case 'jobs':
      return writes === ''
    case 'drop':
      return writes !== undefined && `${bucket}:`.startsWith(writes) && ['operator', 'admin'].includes(user.role)
    case 'group':
      return named.startsWith(reads) && ['operator', 'admin'].includes(user.role)
    case 'bucket':
      return reads === '' || reads.startsWith(`${bucket}:`) || ['operator', 'admin'].includes(user.role)
    case 'data':
      return user.role === 'admin' || (user.role === 'operator' && reads === '')
    default:
      return roles.indexOf(user.role) >= roles.indexOf(need)
  }
}
