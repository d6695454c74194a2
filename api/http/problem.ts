import { type Fault, type FaultCode, statusOf } from '../../model/fault.ts'
import type { HttpReply } from './exchange.ts'

/** @see RFC 9457 */
export const problemType = 'application/problem+json'

const titles: Readonly<Record<FaultCode, string>> = Object.freeze({
  bad_request: 'Bad request',
  unauthorized: 'Credentials are needed',
  forbidden: 'Not permitted',
  not_found: 'Not found',
  not_allowed: 'Method not allowed',
  key_exists: 'The key exists',
  too_many_siblings: 'Too many concurrent values',
  already_running: 'Already running',
  precondition_failed: 'Precondition failed',
  too_large: 'Too large',
  unsupported_media_type: 'Unsupported media type',
  rate_limited: 'Too many requests',
  internal: 'Internal error',
  overloaded: 'Overloaded',
  unavailable: 'Unavailable',
  quorum_unavailable: 'Quorum unavailable',
  timeout: 'Time-out',
  storage_full: 'Storage is full',
  storage_failed: 'Storage failed',
  corrupt_record: 'Corrupt record',
  aborted: 'Aborted'
})

/** A fault as members of a problem document, ordered for human readers. */
export function problemOf(fault: Fault, status: number = statusOf(fault)): Readonly<Record<string, unknown>> {
  const { code, detail, needed, answered, limit, size, retryAfterMs, etag, outcome, requestId } = fault
  const type = `urn:carillon:error:${code}`
  return {
    type,
    title: titles[code] ?? code,
    status,
    code,
    detail,
    needed,
    answered,
    limit,
    size,
    retry_after_ms: retryAfterMs,
    etag,
    outcome,
    request_id: requestId
  }
}

/** @param status if it differs from the code's usual status, as for 431 */
export function sendFault<Reply extends HttpReply>(reply: Reply, given: Fault, status: number = statusOf(given)): Reply {
  const requestId = given.requestId ?? reply.request.trace?.id
  const fault = requestId === undefined ? given : { ...given, requestId }
  if (requestId !== undefined) reply.header('carillon-request-id', requestId)
  if (status === 401) reply.header('www-authenticate', 'Bearer realm="carillon"')
  if (fault.code === 'overloaded' || fault.code === 'unavailable' || fault.code === 'rate_limited')
    reply.header('retry-after', String(Math.max(1, Math.ceil((fault.retryAfterMs ?? 0) / 1000))))
  if (fault.etag !== undefined) reply.header('etag', fault.etag)
  // A reply to HEAD has no body, so the headers carry the error.
  if (reply.request.method === 'HEAD') reply.header('carillon-error', `${fault.code}: ${headerText(fault.detail)}`)
  return reply
    .code(status)
    .header('content-type', `${problemType}; charset=utf-8`)
    .send(JSON.stringify(problemOf(fault, status)))
}

function headerText(text: string): string {
  return text.slice(0, 500).replaceAll(/[^\x20-\x7e]/g, '?')
}
