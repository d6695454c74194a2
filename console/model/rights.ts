import { isAtLeast, type Role } from '../../model/access/role.ts'

/** What the credentials of this page allow, as reported by `/api/v1/access`. */
export interface Rights {
  /** Null if the page uses the cluster's token, or if the cluster needs no token. */
  readonly user: string | null
  readonly role: Role
  /** `BUCKET`, `BUCKET:PREFIX`, or `*` for all keys. */
  readonly reads: readonly string[]
  readonly writes: readonly string[]
}

/** @param rights undefined until the host has answered: nothing is offered before that */
export function mayOperate(rights: Rights | undefined): boolean {
  return rights !== undefined && isAtLeast(rights.role, 'operator')
}

/** @param key text of the key */
export function mayUse(rights: Rights | undefined, use: 'reads' | 'writes', bucket: string, key: string): boolean {
  const covers = (grant: string): boolean =>
    grant === '*' || grant === bucket || (grant.includes(':') && `${bucket}:${key}`.startsWith(grant))
  return rights?.[use].some(covers) === true
}

/** Where to start browsing keys: the bucket `default`, unless the user may only read other buckets. */
export function firstPlace(rights: Rights | undefined): { readonly bucket: string; readonly prefix: string } {
  const [first = '*'] = rights?.reads ?? []
  if (first === '*' || mayUse(rights, 'reads', bucketDefault, '')) return { bucket: bucketDefault, prefix: '' }
  const [bucket = ''] = first.split(':', 1)
  return { bucket, prefix: first.slice(bucket.length + 1) }
}

/** Prefixes of the keys that the user may read in a bucket: `['']` for all keys, and none if it has no grant there. */
export function readablePrefixes(rights: Rights | undefined, bucket: string): readonly string[] {
  if (mayUse(rights, 'reads', bucket, '')) return ['']
  return (rights?.reads ?? []).filter(grant => grant.startsWith(`${bucket}:`)).map(grant => grant.slice(bucket.length + 1))
}

const bucketDefault = 'default'

/** Whether a grant covers at least some keys of the bucket. */
export function mayWriteIn(rights: Rights | undefined, bucket: string): boolean {
  return rights?.writes.some(grant => grant === '*' || grant === bucket || grant.startsWith(`${bucket}:`)) === true
}
