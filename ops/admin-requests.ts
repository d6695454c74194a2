import { type Access, fullAccess } from '../model/access/access.ts'
import { type Named, needRefusal } from '../model/access/need.ts'
import type { Act } from '../model/audit/audit.ts'
import { type Fault, fault } from '../model/fault.ts'
import { framedReply, isFramed } from '../model/framed-reply.ts'
import { isObject } from '../model/value-checks.ts'
import { badRequest, errorOf, StoreError } from '../api/requests/errors.ts'
import { jsonTextOf } from '../model/json-text.ts'
import type { Admin } from './admin.ts'
import { effectOf, requests } from './operations.ts'
import { type Call, valuesOf } from './parameter.ts'
import { checkMembers, type Members, valid } from '../api/request-members.ts'

/** Asked before each step that would do harm if it were late. @returns undefined if it may begin */
type LateRefusal = () => Fault | undefined
type Note = (act: Pick<Act, 'act' | 'arguments' | 'isPart' | 'outcome'>) => void

/**
 * Answers one admin request that arrived over NATS.
 * @param name end of the subject
 * @param payload a JSON object, or empty
 * @param note is called for each request that belongs in the audit
 * @param sender the sender's rights
 * @returns JSON, or Prometheus text for `metrics`
 * @throws {StoreError}
 */
export async function adminAnswer(
  admin: Admin,
  name: string,
  payload: Uint8Array,
  note: Note = () => {},
  sender: Access = fullAccess
): Promise<string> {
  return textOf(await resultOf({ admin, sender }, name, payload, note))
}

/** As `adminAnswer`, for a door whose replies may be bytes: see `framedReply`. */
export async function adminReply(
  admin: Admin,
  name: string,
  payload: Uint8Array,
  note: Note,
  sender: Access,
  lateRefusal?: LateRefusal
): Promise<string | Uint8Array> {
  const result = await resultOf({ admin, sender, takesFrames: true }, name, payload, note, lateRefusal)
  return isFramed(result) ? framedReply(result) : textOf(result)
}

function textOf(result: unknown): string {
  return typeof result === 'string' ? result : JSON.stringify(result)
}

async function resultOf(
  caller: Omit<Call, 'door' | 'body'>,
  name: string,
  payload: Uint8Array,
  note: Note,
  lateRefusal?: LateRefusal
): Promise<unknown> {
  const { admin, sender } = caller
  const operation = requests.get(name)
  if (operation === undefined) {
    const known = [...requests.keys()].join(', ')
    throw errorOf(fault('not_found', `there is no request ${JSON.stringify(name.slice(0, 64))}: expected one of ${known}`))
  }
  const { right, parameters, audit, checksMembers, handle } = operation
  const body = membersOf(payload)
  const why = sender === fullAccess ? undefined : needRefusal(sender, right, namedIn(body))
  if (why !== undefined) throw errorOf(fault('forbidden', why))
  const answer = async (): Promise<unknown> => {
    if (checksMembers !== true) checkMembers(body, Object.keys(parameters))
    // The steps of a restore may be repeated, but only until it has ended.
    if (effectOf(operation, body) === 'changes' || name.startsWith('restore-')) valid(lateRefusal?.())
    const call: Call = { door: 'nats', body, isAwaited: () => lateRefusal?.() === undefined, ...caller }
    return await handle(admin, valuesOf(parameters, body, call), call)
  }
  if (audit === 'never' || (audit !== 'always' && effectOf(operation, body) === 'reads')) return answer()
  // Steps that differ only in their cursor share an entry.
  const { cursor: _, ...given } = body
  const about = { act: name, arguments: given, isPart: audit === 'counted' }
  try {
    const reply = await answer()
    note({ ...about, outcome: 'done' })
    return reply
  } catch (error) {
    note({ ...about, outcome: error instanceof StoreError ? error.code : 'internal' })
    throw error
  }
}

function membersOf(payload: Uint8Array): Members {
  if (payload.length === 0) return {}
  const value: unknown = JSON.parse(valid(jsonTextOf(payload)))
  if (!isObject(value)) throw badRequest('the request is not a JSON object: send one')
  return value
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
