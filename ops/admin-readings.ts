/** Admin requests that only read. All others change something: the audit records them, and they are never sent twice. */
export const readings: ReadonlySet<string> = new Set([
  'cluster',
  'ring',
  'actors',
  'actor-show',
  'actor-watched',
  'history',
  'log',
  'log-levels-get',
  'audit',
  'audit-check',
  'slow',
  'busiest',
  'reach',
  'work',
  'checkup',
  'replication',
  'replication-keys',
  'plan',
  'metrics',
  'profile',
  'profile-piece',
  'recording',
  'recording-piece',
  'explain',
  'bucket-get',
  'buckets',
  'keys',
  'users',
  'backup-begin',
  'backup-open',
  'backup-nodes',
  'backup-page',
  'backup-users'
])

/** Read-only requests that are audited anyway, because they export all data. */
const auditedReadings: ReadonlySet<string> = new Set(['backup-begin'])
/** Requests that are sent many times during one restore. */
const restoreRequests: ReadonlySet<string> = new Set(['restore-open', 'restore-records', 'restore-close'])

/**
 * Whether an admin request has to be in the audit.
 * @param request the JSON body of the request
 */
export function isAudited(name: string, request: Readonly<Record<string, unknown>>): boolean {
  if (readings.has(name)) return auditedReadings.has(name)
  return !((name === 'leave' || name === 'remove') && request['order'] === 'tell')
}

export function isPartOfAct(name: string): boolean {
  return restoreRequests.has(name)
}
