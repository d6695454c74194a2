import { type Role, roles } from '../../model/access/role.ts'
import type { UserChanged, UserShown } from '../../ops/users/users.ts'
import { listed } from '../../api/wording.ts'
import { counted } from './text.ts'

type Grant = UserShown['grants'][number]

export const roleRights: Readonly<Record<Role, string>> = Object.freeze({
  reader: 'Can see the state of the cluster, and read the keys that its grants cover.',
  writer: 'Can also write the keys that its grants cover.',
  operator: 'Can also change hosts, plans and buckets, and see the log and all key names.',
  admin: 'Can do everything, including using all keys and managing users.'
})

export function hasExpired({ expires }: UserShown, nowMs: number): boolean {
  return expires !== null && Date.parse(expires) <= nowMs
}

export function usersSentence(users: readonly UserShown[], nowMs: number): string {
  if (users.length === 0) return 'This cluster has no users.'
  const valid = users.filter(user => !hasExpired(user, nowMs))
  const parts = roles.toReversed().flatMap(role => {
    const { length } = valid.filter(user => user.role === role)
    return length === 0 ? [] : [counted(length, role)]
  })
  const have = valid.length === 0 ? 'No user has' : `${listed(parts)} ${valid.length === 1 ? 'has' : 'have'}`
  const expired = users.length - valid.length
  return `${have} access.${expired === 0 ? '' : ` Access has expired for ${counted(expired, 'user')}.`}`
}

/** @param text one grant a line: `BUCKET`, `BUCKET:PREFIX` or `*`. The host checks them */
export function grantsIn(text: string, isReadOnly: boolean): readonly Grant[] {
  return text.split('\n').flatMap(line => {
    const [bucket = '', ...prefix] = line.trim().split(':')
    return line.trim() === '' ? [] : [{ bucket, prefix: prefix.join(':'), read_only: isReadOnly }]
  })
}

export function grantWords({ bucket, prefix, read_only }: Grant): string {
  return `${bucket}${prefix === '' ? '' : `:${prefix}`}${read_only ? ' (read only)' : ''}`
}

/** Sentences about a change that has less effect than its author may expect. */
export function caveatsOf({ unconfirmed, warnings = [] }: Pick<UserChanged, 'unconfirmed' | 'warnings'>): readonly string[] {
  const sentences = warnings.map(text => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`)
  if (unconfirmed.length === 0) return sentences
  return [`${listed(unconfirmed)} did not confirm this change. It takes effect there once it has been received.`, ...sentences]
}
