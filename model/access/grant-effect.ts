import { accessOf, beginningOf, grantTexts, type KeyUse } from './access.ts'
import { everyBucket, type Grant, grantText } from './grant.ts'
import type { UserRights } from './user-table.ts'

/*
 * Grants only add up: no grant takes away what another one, or the role admin, gives. These functions tell an admin when that
 * makes a change useless.
 */

type Rights = Pick<UserRights, 'role' | 'grants'>

/** Grants that an admin gives or takes back. */
export interface GrantChange {
  readonly what: 'grant' | 'revoke'
  readonly grants: readonly Grant[]
}

/** Says why a change that should take access away takes none; undefined if it does, or if it only gives access. */
export function uselessChange(user: string, before: Rights, after: Rights, { what, grants }: GrantChange): string | undefined {
  for (const grant of grants) {
    if (!isSameWithin(before, after, grant)) continue
    const kept = keptAccess(user, after, what, grant)
    // A read-only grant for a whole bucket may be repeated, even if a part of that bucket is writable.
    if (kept !== undefined && (what === 'revoke' || kept.isAll)) return `${kept.text}: ${kept.remedy}`
    if (what === 'revoke') return `the user ${user} has no grant for ${grantText(grant)}: see carillon user list`
  }
  return undefined
}

/** Describes the access that the user keeps although the change was meant to take it away. */
export function keptWarnings(user: string, after: Rights, { what, grants }: GrantChange): readonly string[] {
  return grants.flatMap(grant => keptAccess(user, after, what, grant)?.text ?? [])
}

/** Whether both allow the same keys to be read and written. */
export function isSameAccess(one: Rights, other: Rights): boolean {
  return isSameWithin(one, other, { bucket: everyBucket, prefix: '' })
}

function isSameWithin(one: Rights, other: Rights, range: Grant): boolean {
  const keys = beginningOf(range)
  const within = (rights: Rights, use: KeyUse) =>
    overlapping(rights, use, keys).map(each => (each.length < keys.length ? keys : each))
  const covers = (wide: readonly string[], narrow: readonly string[]) =>
    narrow.every(each => wide.some(some => each.startsWith(some)))
  return (['read', 'write'] as const).every(use => {
    const [a, b] = [within(one, use), within(other, use)]
    return covers(a, b) && covers(b, a)
  })
}

function keptAccess(user: string, rights: Rights, what: GrantChange['what'], grant: Grant) {
  if (what === 'grant' && grant.readOnly !== true) return undefined
  const keys = beginningOf(grant)
  const use = what === 'revoke' ? 'read' : 'write'
  const givers = overlapping(rights, use, keys)
  if (givers.length === 0) return undefined
  const isAll = givers.some(each => keys.startsWith(each))
  const isAdmin = rights.role === 'admin'
  const source = isAdmin ? 'the role admin' : `the grant for ${grantTexts(givers).join(' and ')}`
  return {
    isAll,
    text: `the user ${user} can still ${what === 'revoke' ? 'use' : 'write'} ${isAll ? '' : 'some keys of '}${grantText(grant)} through ${source}`,
    remedy: isAdmin ? 'change the role first' : 'revoke that grant, and grant only the keys that the user needs'
  }
}

/** The prefixes that the user may use, and that have keys in common with `keys`. */
function overlapping({ role, grants }: Rights, use: KeyUse, keys: string): readonly string[] {
  const { reads, writes } = accessOf('', role, grants)
  return (use === 'read' ? reads : writes).filter(each => each.startsWith(keys) || keys.startsWith(each))
}
