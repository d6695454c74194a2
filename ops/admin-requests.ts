import { isUtf8 } from 'node:buffer'
import { type Access, fullAccess } from '../model/access/access.ts'
import { fault, isFault } from '../model/fault.ts'
import { limits } from '../model/limits.ts'
import type { ChangeOrder } from '../actors/membership/gossip-protocol.ts'
import type { Admin } from './admin.ts'
import { auditSearchMembers } from './audit/audit.ts'
import { levelsChangeOf, noLevels } from './log/log-levels.ts'
import { logSearchMembers } from './log/log.ts'
import { throttleOf, wantedChangeOf } from './plans/plan.ts'
import { actorRequests } from './actors/actor-requests.ts'
import { isAudited, isPartOfAct } from './admin-readings.ts'
import { requestRefusal } from './request-needs.ts'
import { backupRequests } from './backup/backup-requests.ts'
import { type AdminRequest, userRequests } from './users/user-requests.ts'
import { checkedLimit, type KeysPage } from './keys/keys.ts'
import { checkMembers, flagOf, type Members, numberTextOf, requiredTextOf, textOf } from './request-members.ts'
import type { Act } from './audit/audit-trail.ts'
import { badRequest, errorOf, StoreError } from '../api/client/errors.ts'
import { jsonTextOf } from '../api/json-text.ts'
import { keyBytesOf } from '../api/key-text.ts'
import { listedMembers } from '../api/reading.ts'
import { wholeNumber } from '../api/request-options.ts'

/** Limit on the bytes of keys and values in one page. Escaping for JSON can turn one byte into six. */
const pageBytesMax = 128 * 1024

/** Answers to admin requests over NATS, by name. */
export const requests: Readonly<Record<string, AdminRequest>> = Object.freeze({
  cluster: async admin => JSON.stringify(await admin.cluster()),
  ring: async admin => JSON.stringify(await admin.ring()),
  actors: async (admin, request) => JSON.stringify(await admin.actors(textOf(request, 'host'))),
  ...actorRequests,
  history: async (admin, request) =>
    JSON.stringify(
      await admin.history(textOf(request, 'host'), { samples: numberTextOf(request, 'samples'), isLive: flagOf(request, 'live') })
    ),
  log: async (admin, request) =>
    JSON.stringify(await admin.log.search(Object.fromEntries(logSearchMembers.map(name => [name, numberTextOf(request, name)])))),
  slow: async (admin, request) =>
    JSON.stringify(
      await admin.slow(textOf(request, 'host'), {
        order: textOf(request, 'order'),
        limit: numberTextOf(request, 'limit'),
        id: textOf(request, 'id')
      })
    ),
  busiest: async (admin, request) => JSON.stringify(await admin.busiest(textOf(request, 'host'))),
  audit: async (admin, request) =>
    JSON.stringify(
      await admin.audit.search(Object.fromEntries(auditSearchMembers.map(name => [name, numberTextOf(request, name)])))
    ),
  'audit-check': async (admin, request) => JSON.stringify(await admin.audit.check(textOf(request, 'host'))),
  'log-levels-get': async (admin, request) => JSON.stringify(await admin.log.levels(textOf(request, 'host'), noLevels)),
  'log-levels-set': async (admin, request) => {
    const change = levelsChangeOf(request['levels'], textOf(request, 'for'))
    return JSON.stringify(await admin.log.levels(textOf(request, 'host'), change))
  },
  reach: async (admin, request) => JSON.stringify(await admin.reach(textOf(request, 'host'))),
  work: async admin => JSON.stringify(await admin.work()),
  checkup: async (admin, _, sender) => JSON.stringify(await admin.checkup(sender)),
  replication: async admin => JSON.stringify(await admin.replication()),
  'replication-keys': async (admin, request) =>
    JSON.stringify(
      await admin.owedKeys({
        to: textOf(request, 'to') ?? '',
        cursor: textOf(request, 'cursor') ?? '',
        limit: checkedLimit(Number(textOf(request, 'limit') ?? 100))
      })
    ),
  repair: async admin => JSON.stringify(await admin.repair()),
  leave: async (admin, request) => JSON.stringify(await admin.leave(requiredTextOf(request, 'host'), orderOf(request))),
  remove: async (admin, request) => JSON.stringify(await admin.remove(requiredTextOf(request, 'host'), orderOf(request))),
  'remove-datacenter': async (admin, request) =>
    JSON.stringify(await admin.removeDatacenter(requiredTextOf(request, 'datacenter'))),
  plan: async (admin, request) =>
    JSON.stringify({ plan: await (flagOf(request, 'brief') ? admin.plans.brief() : admin.plans.shown()) }),
  'plan.stage': async (admin, request) => JSON.stringify({ plan: await admin.plans.stage(wantedChangeOf(request)) }),
  'plan.commit': async admin => JSON.stringify({ plan: await admin.plans.order({ what: 'commit' }) }),
  'plan.pause': async admin => JSON.stringify({ plan: await admin.plans.order({ what: 'pause' }) }),
  'plan.resume': async admin => JSON.stringify({ plan: await admin.plans.order({ what: 'resume' }) }),
  'plan.abort': async admin => JSON.stringify({ plan: await admin.plans.order({ what: 'abort' }) }),
  'plan.throttle': async (admin, request) => {
    const bytesPerSecond = throttleOf(request['bytes_per_second'])
    return JSON.stringify({ plan: await admin.plans.order({ what: 'throttle', bytesPerSecond }) })
  },
  metrics: (admin, _, sender) => admin.metrics(sender),
  'profile-begin': async (admin, request) => {
    const host = admin.hostNamed(textOf(request, 'host'))
    return JSON.stringify(await admin.profiles.begin(host, textOf(request, 'thread'), numberTextOf(request, 'seconds')))
  },
  profile: async (admin, request) =>
    JSON.stringify(await admin.profiles.state(admin.hostNamed(textOf(request, 'host')), numberTextOf(request, 'top'))),
  'profile-piece': async (admin, request) => {
    const host = admin.hostNamed(textOf(request, 'host'))
    const piece = await admin.profiles.piece(host, textOf(request, 'id') ?? '', numberTextOf(request, 'offset'))
    const { id, offset, size, bytes } = piece
    return JSON.stringify({ host, id, offset, size, bytes_base64: Buffer.from(bytes).toString('base64') })
  },
  explain: async (admin, request) => {
    const bucket = textOf(request, 'bucket') ?? 'default'
    const key = keyOfRequest(request)
    const shown = isUtf8(key) ? { key: key.toString('utf8') } : { key_base64: key.toString('base64') }
    return JSON.stringify({ bucket, ...shown, ...(await admin.explain(bucket, key)) })
  },
  'bucket-get': async (admin, request) => {
    const bucket = requiredTextOf(request, 'bucket')
    return JSON.stringify({ bucket, ...(await admin.buckets.properties(bucket)) })
  },
  'bucket-set': async (admin, request) => {
    const bucket = requiredTextOf(request, 'bucket')
    return JSON.stringify({ bucket, ...(await admin.buckets.set(bucket, request['properties'])) })
  },
  'bucket-remove': async (admin, request) => {
    const bucket = requiredTextOf(request, 'bucket')
    return JSON.stringify({ bucket, ...(await admin.buckets.reset(bucket)) })
  },
  buckets: async (admin, request) => {
    const buckets = await admin.buckets.names()
    return JSON.stringify(flagOf(request, 'sizes') ? { buckets, ...(await admin.bucketSizes()) } : { buckets })
  },
  keys: async (admin, request) => {
    const bucket = textOf(request, 'bucket') ?? 'default'
    const values = flagOf(request, 'values')
    const quorum = flagOf(request, 'quorum')
    if (quorum && values) throw badRequest('"quorum" cannot be combined with "values": list the keys, and then read them')
    const { limit = 100 } = request
    const timeout = numberTextOf(request, 'timeout_ms')
    const timeoutMs = timeout === undefined ? undefined : wholeNumber('"timeout_ms"', timeout, 1, limits.requestTimeoutMsMax)
    if (isFault(timeoutMs)) throw errorOf(timeoutMs)
    const page = await admin.keys({
      bucket,
      prefix: keyPartOf(request, 'prefix') ?? Buffer.alloc(0),
      from: keyPartOf(request, 'from'),
      to: keyPartOf(request, 'to'),
      cursor: textOf(request, 'cursor') ?? '',
      limit: checkedLimit(Number(limit)),
      strict: flagOf(request, 'strict'),
      values,
      quorum,
      timeoutMs,
      bytesMax: pageBytesMax
    })
    return pageJson(bucket, page, values)
  },
  ...backupRequests,
  ...userRequests
})

/**
 * The members that each request takes. Changes of plans and users check their own. The requests of backups and restores are not
 * listed, since only our own commands send them.
 */
const membersByRequest: ReadonlyMap<string, readonly string[]> = new Map([
  ...taking([], 'cluster', 'ring', 'work', 'checkup', 'replication', 'repair', 'metrics', 'users'),
  ...taking([], 'plan.commit', 'plan.pause', 'plan.resume', 'plan.abort'),
  ...taking(['host'], 'actors', 'busiest', 'audit-check', 'log-levels-get', 'reach', 'recording'),
  ...taking(['host', 'actor'], 'actor-show', 'actor-restart', 'actor-resume'),
  ...taking(['host', 'order'], 'leave', 'remove'),
  ...taking(['host', 'id', 'offset'], 'profile-piece', 'recording-piece'),
  ...taking(['bucket'], 'bucket-get', 'bucket-remove'),
  ...taking(['user'], 'user-remove', 'user-rotate'),
  ['actor-watch', ['host', 'actor', 'seconds', 'messages']],
  ['actor-watched', ['host', 'actor', 'after']],
  ['actor-suspend', ['host', 'actor', 'seconds', 'force']],
  ['recording-begin', ['host', 'seconds', 'megabytes', 'actors']],
  ['recording-end', ['host', 'discard']],
  ['history', ['host', 'samples', 'live']],
  ['log', logSearchMembers],
  ['log-levels-set', ['host', 'levels', 'for']],
  ['audit', auditSearchMembers],
  ['slow', ['host', 'order', 'limit', 'id']],
  ['replication-keys', ['to', 'cursor', 'limit']],
  ['remove-datacenter', ['datacenter']],
  ['plan', ['brief']],
  ['plan.throttle', ['bytes_per_second']],
  ['profile-begin', ['host', 'thread', 'seconds']],
  ['profile', ['host', 'top']],
  ['explain', ['bucket', 'key', 'key_base64']],
  ['bucket-set', ['bucket', 'properties']],
  ['buckets', ['sizes']],
  ['keys', 'bucket prefix prefix_base64 from from_base64 to to_base64 cursor limit strict values quorum timeout_ms'.split(' ')]
])

function taking(members: readonly string[], ...names: readonly string[]): (readonly [string, readonly string[]])[] {
  return names.map(name => [name, members])
}

/**
 * Answers one admin request that arrived over NATS.
 * @param name end of the subject, a name in `requests`
 * @param payload a JSON object, or empty
 * @param note is called for each request that belongs in the audit
 * @param access the sender's rights
 * @returns JSON, or Prometheus text for `metrics`
 * @throws {StoreError}
 */
export async function adminAnswer(
  admin: Admin,
  name: string,
  payload: Uint8Array,
  note: (act: Pick<Act, 'act' | 'arguments' | 'isPart' | 'outcome'>) => void = () => {},
  access: Access = fullAccess
): Promise<string> {
  const answer = Object.hasOwn(requests, name) ? requests[name] : undefined
  if (answer === undefined)
    throw errorOf(
      fault(
        'not_found',
        `there is no request ${JSON.stringify(name.slice(0, 64))}: there are ${Object.keys(requests).join(', ')}`
      )
    )
  const members = membersOf(payload)
  const why = access === fullAccess ? undefined : requestRefusal(access, name, members)
  if (why !== undefined) throw errorOf(fault('forbidden', why))
  const checkedAnswer = (): Promise<string> => {
    checkMembers(members, membersByRequest.get(name) ?? Object.keys(members))
    return answer(admin, members, access)
  }
  if (!isAudited(name, members)) return checkedAnswer()
  const about = { act: name, arguments: members, isPart: isPartOfAct(name) }
  try {
    const reply = await checkedAnswer()
    note({ ...about, outcome: 'done' })
    return reply
  } catch (error) {
    note({ ...about, outcome: error instanceof StoreError ? error.code : 'internal' })
    throw error
  }
}

function membersOf(payload: Uint8Array): Members {
  if (payload.length === 0) return {}
  const text = jsonTextOf(payload)
  if (isFault(text)) throw errorOf(text)
  const value: unknown = JSON.parse(text)
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw badRequest('the request is not a JSON object: send one')
  return value as Members
}

function pageJson(bucket: string, page: KeysPage, values: boolean): string {
  const shown: string[] = []
  for (const { key, siblings } of page.pairs) {
    const text = isUtf8(key) ? JSON.stringify(key.toString('utf8')) : undefined
    const encoded = `"key_base64":"${key.toString('base64')}"`
    if (!values) {
      shown.push(text ?? `{${encoded}}`)
      continue
    }
    const members = listedMembers(siblings, Date.now())
    if (members !== undefined) shown.push(`{${text === undefined ? encoded : `"key":${text}`},${members}}`)
  }
  const list = values ? 'pairs' : 'keys'
  return `{"bucket":${JSON.stringify(bucket)},"${list}":[${shown.join(',')}],"cursor":${JSON.stringify(page.cursor ?? null)},"coverage":${page.coverage}}`
}

function keyOfRequest(request: Members): Buffer {
  const text = textOf(request, 'key')
  const encoded = textOf(request, 'key_base64')
  if ((text === undefined) === (encoded === undefined))
    throw badRequest('the request needs either "key" or "key_base64": send one of them')
  const key = text === undefined ? bytesOf(encoded!, 'key_base64') : keyBytesOf(text, 'utf8')
  if (isFault(key)) throw errorOf(key)
  return key
}

/** A key or a prefix, as text or, under NAME_base64, as bytes. */
function keyPartOf(request: Members, name: 'prefix' | 'from' | 'to'): Buffer | undefined {
  const [text, encoded] = [textOf(request, name), textOf(request, `${name}_base64`)]
  if (text === undefined && encoded === undefined) return undefined
  if (text !== undefined && encoded !== undefined)
    throw badRequest(`the request has both "${name}" and "${name}_base64": send one of them`)
  const bytes = encoded === undefined ? Buffer.from(text!, 'utf8') : bytesOf(encoded, `${name}_base64`)
  if (bytes.length > limits.keyBytesMax)
    throw badRequest(`${name} has ${bytes.length} bytes, over the limit of ${limits.keyBytesMax} for a key: shorten it`)
  return bytes
}

function bytesOf(encoded: string, name: string): Buffer {
  const bytes = Buffer.from(encoded, 'base64')
  if (bytes.toString('base64') !== encoded && bytes.toString('base64url') !== encoded) throw badRequest(`${name} is not base64`)
  return bytes
}

function orderOf(request: Members): ChangeOrder {
  const order = textOf(request, 'order') ?? 'begin'
  const known = orders.find(each => each === order)
  if (known === undefined) throw badRequest(`"order" is ${JSON.stringify(order.slice(0, 64))}: expected ${orders.join(', ')}`)
  return known
}

const orders = ['begin', 'give-up', 'tell'] as const
