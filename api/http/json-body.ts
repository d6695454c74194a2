import { isFault } from '../../model/fault.ts'
import { checkMembers } from '../../ops/request-members.ts'
import { badRequest, errorOf } from '../client/errors.ts'
import { jsonTextOf } from '../json-text.ts'

/**
 * @param body the raw bytes, as read by Fastify
 * @param known the members that it may have; default: the caller checks them
 * @throws {StoreError} the body is not such a JSON object
 */
export function jsonOf(body: unknown, known?: readonly string[]): Readonly<Record<string, unknown>> {
  if (!Buffer.isBuffer(body) || body.length === 0) throw badRequest('the body is missing: send a JSON object')
  const text = jsonTextOf(body)
  if (isFault(text)) throw errorOf(text)
  const value: unknown = JSON.parse(text)
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw badRequest('the body is not a JSON object: send one')
  if (known !== undefined) checkMembers(value, known)
  return value as Readonly<Record<string, unknown>>
}
