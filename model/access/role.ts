/**
 * What a user may do, besides reading and writing the keys of its grants. Each role includes the roles before it.
 * - `reader`: see the state of the cluster
 * - `writer`: write the keys of its grants
 * - `operator`: change the cluster, its hosts and its buckets
 * - `admin`: change users, and read and write all keys
 */
export type Role = 'reader' | 'writer' | 'operator' | 'admin'

export const roles: readonly Role[] = Object.freeze(['reader', 'writer', 'operator', 'admin'] as const)

export function isAtLeast(role: Role, needed: Role): boolean {
  return roles.indexOf(role) >= roles.indexOf(needed)
}
