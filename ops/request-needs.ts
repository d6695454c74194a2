import type { Access } from '../model/access/access.ts'
import { type Named, type Need, needRefusal } from '../model/access/need.ts'
import type { Members } from './request-members.ts'

/** The permission that each admin request over NATS needs. A request that is not listed needs the admin role. */
export const requestNeeds: Readonly<Record<string, Exclude<Need, 'keys'>>> = Object.freeze({
  cluster: 'reader',
  ring: 'reader',
  history: 'reader',
  reach: 'reader',
  work: 'reader',
  checkup: 'reader',
  replication: 'reader',
  plan: 'reader',
  metrics: 'reader',
  keys: 'range',
  'bucket-get': 'bucket',

  // These show keys of every bucket, or details of the hosts.
  actors: 'operator',
  'actor-show': 'operator',
  'actor-watched': 'operator',
  log: 'operator',
  'log-levels-get': 'operator',
  audit: 'operator',
  'audit-check': 'operator',
  slow: 'operator',
  busiest: 'operator',
  'replication-keys': 'operator',
  explain: 'operator',
  buckets: 'operator',
  profile: 'operator',
  'profile-piece': 'operator',
  recording: 'operator',

  repair: 'operator',
  leave: 'operator',
  remove: 'operator',
  'remove-datacenter': 'operator',
  'plan.stage': 'operator',
  'plan.commit': 'operator',
  'plan.pause': 'operator',
  'plan.resume': 'operator',
  'plan.abort': 'operator',
  'plan.throttle': 'operator',
  'log-levels-set': 'operator',
  'profile-begin': 'operator',
  'actor-watch': 'operator',
  'actor-restart': 'operator',
  'actor-suspend': 'operator',
  'actor-resume': 'operator',
  'bucket-set': 'operator',
  'bucket-remove': 'operator',

  // These give access to all data.
  'recording-begin': 'data',
  'recording-end': 'data',
  'recording-piece': 'data',
  'backup-begin': 'data',
  'backup-open': 'data',
  'backup-nodes': 'data',
  'backup-page': 'data',
  'backup-users': 'data',

  // These can write any key.
  'restore-open': 'admin',
  'restore-records': 'admin',
  'restore-close': 'admin',

  users: 'admin',
  'restore-users': 'admin',
  'user-add': 'admin',
  'user-change': 'admin',
  'user-grant': 'admin',
  'user-revoke': 'admin',
  'user-rotate': 'admin',
  'user-remove': 'admin'
})

/** @returns why a user may not send this request; undefined if it may */
export function requestRefusal(access: Access, name: string, members: Members): string | undefined {
  const need = Object.hasOwn(requestNeeds, name) ? requestNeeds[name]! : 'admin'
  return needRefusal(access, need, namedIn(members))
}

/**
 * The bucket and prefix, read as the request's handler reads them. A prefix that is not a string counts as no prefix, which needs
 * access to the whole bucket.
 */
function namedIn({ bucket, prefix, prefix_base64: encoded }: Members): Named {
  const text = typeof prefix === 'string' ? prefix : ''
  const bytes = typeof encoded === 'string' ? Buffer.from(encoded, 'base64') : Buffer.from(encoded === undefined ? text : '')
  return { bucket: typeof bucket === 'string' ? bucket : 'default', prefix: bytes.toString('latin1') }
}
