import { accessOf } from '../../model/access/access.ts'
import { type Grant, everyBucket } from '../../model/access/grant.ts'
import { needRefusal } from '../../model/access/need.ts'
import { isAtLeast, type Role } from '../../model/access/role.ts'
import { changesSubject, eventCountsSubject, isSubjectTail, kvOperations, kvUses, ownRequests, ringSubject } from './subject.ts'
import { certificateGuest, userInboxes, userLinkSubject, userToken } from './user-subject.ts'

export interface NatsPermissions {
  readonly publish: readonly string[]
  readonly subscribe: readonly string[]
}

/** Service discovery may reveal names and subjects, but not statistics, which may quote keys. */
const discovery = ['$SRV.PING', '$SRV.PING.>', '$SRV.INFO', '$SRV.INFO.>', eventCountsSubject]

/**
 * Permissions of a user at a nats-server and at direct links. Subjects with the user's own token are checked by the doors.
 * Key-value and event subjects without that token are allowed only for grants that a subject can express. These are whole
 * buckets, and prefixes that end with a dot.
 * @param requestPrefix as for `applicationPermissions` @param host likewise
 */
export function userPermissions(
  { name, role, grants }: { readonly name: string; readonly role: Role; readonly grants: readonly Grant[] },
  cluster: string,
  requestPrefix = cluster,
  host?: string
): NatsPermissions {
  const own = userToken(name)
  const names = requestNames(cluster, requestPrefix, host)
  const all = role === 'admin' ? [{ bucket: everyBucket, prefix: '' }] : grants
  const access = accessOf(name, role, grants)
  const plain = all.flatMap(grant => {
    const operations = kvOperations.filter(
      operation => operation !== 'jobs' && (kvUses[operation] === 'read' || mayWrite(role, grant))
    )
    // The key of a request for jobs is in its payload. In a subject, `*` stands for every bucket too.
    const hasJobs = needRefusal(access, 'jobs', grant) === undefined
    return names.flatMap(first => [
      ...operations.flatMap(operation => keysOf(`${first}.kv.${operation}`, grant)),
      ...changesOf(first, grant),
      ...(hasJobs ? [`${first}.kv.jobs.${grant.bucket}`] : [])
    ])
  })
  return {
    publish: [
      ...names.flatMap(first => [ringSubject(first), `${first}.kv.${own}.>`, `${first}.admin.${own}.>`]),
      `${cluster}.c.*.*.~.${own}`,
      userLinkSubject(cluster, '*.*'),
      ...discovery,
      ...plain
    ],
    subscribe: [`${userInboxes(name)}.>`, ...all.flatMap(grant => keysOf(`${cluster}.event`, grant))]
  }
}

function mayWrite(role: Role, { readOnly }: Grant): boolean {
  return isAtLeast(role, 'writer') && readOnly !== true
}

/** Permissions of clients that have only a certificate: see `certificateGuest`. @param requestPrefix, host as above */
export function guestPermissions(cluster: string, requestPrefix = cluster, host?: string): NatsPermissions {
  return {
    publish: requestNames(cluster, requestPrefix, host).map(ringSubject),
    subscribe: [`${certificateGuest.inboxPrefix}.>`]
  }
}

/** The tokens that a request subject may start with. A server also checks the mapped subject of a request. */
function requestNames(cluster: string, requestPrefix: string, host: string | undefined): readonly string[] {
  return [...new Set([cluster, requestPrefix, ...(host === undefined ? [] : [ownRequests(requestPrefix, host)])])]
}

/** Only a grant for a whole bucket gets this subject: the key prefix is in the payload, which a nats-server does not read. */
function changesOf(first: string, { bucket, prefix }: Grant): readonly string[] {
  return prefix === '' ? [changesSubject(first, bucket)] : []
}

function keysOf(base: string, { bucket, prefix }: Grant): readonly string[] {
  if (bucket === everyBucket) return [`${base}.>`]
  if (prefix === '') return [`${base}.${bucket}`, `${base}.${bucket}.>`]
  const start = prefix.slice(0, -1)
  return prefix.endsWith('.') && isSubjectTail(start, base.length + bucket.length + 2) ? [`${base}.${bucket}.${start}.>`] : []
}
