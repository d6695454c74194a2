import { headers, type MsgHdrs } from 'nats'
import type { Got, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { encodeContext } from '../../model/causal-context.ts'
import { type Fault, fault, statusOf } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { bytesType, jsonType, valueMembers } from '../json-value.ts'
import { CorruptRecord } from '../client/errors.ts'
import { type Reading, readingOf, writtenEtag } from '../reading.ts'
import type { Shown } from './kv-request.ts'
import { headerText } from './connection.ts'

/** Reply to the requester. */
export interface KvReply {
  readonly payload: Uint8Array
  readonly headers: MsgHdrs
}

const nothing = new Uint8Array(0)
const textEncoder = new TextEncoder()
/** Space for the headers of a reply, with a context of `limits.contextEntriesMax` entries. */
const headerBytesMax = 64 * 1024

/** Names the request in `carillon slow` and in logs. */
export const requestIdHeader = 'Carillon-Request-Id'

const notFound = fault('not_found', 'there is no value under this key')

/** @returns a fault if the value cannot be read, or is too large for one message */
export function gotReply(got: Got, shows: Shown, nowMs: number): KvReply | Fault {
  try {
    return readReply(got, readingOf(got, nowMs), shows)
  } catch (error) {
    if (error instanceof CorruptRecord) return error.fault
    throw error
  }
}

function readReply(got: Got, { versions, context, etag }: Reading, shows: Shown): KvReply | Fault {
  const newest = versions[0]
  const head = newest === undefined ? faultHeaders(notFound) : headers()
  if (context !== undefined) head.set('Carillon-Context', context)
  head.set('Carillon-Siblings', String(versions.length))
  if (got.receipt !== undefined) head.set('Carillon-Receipt', JSON.stringify(got.receipt))
  head.set('Carillon-Consistency', got.strength)
  if (newest === undefined) return { payload: problemBytes(notFound), headers: head }
  if (etag !== undefined) head.set('Carillon-ETag', etag)
  if (shows !== 'siblings') {
    const shown = versions[shows]
    if (shown === undefined)
      return fault(
        'bad_request',
        `the key has ${versions.length} concurrent values, and number ${shows} does not exist: count from 0`
      )
    head.set('Content-Type', headerText(shown.contentType || bytesType))
    return { payload: shown.value, headers: head }
  }
  head.set('Content-Type', jsonType)
  const payload = textEncoder.encode(
    `[${versions.map(version => `{${valueMembers(version.value, version.contentType)}}`).join(',')}]`
  )
  const limit = limits.busMessageBytesMax - headerBytesMax
  if (payload.length > limit) {
    const detail = `the ${versions.length} siblings together are ${payload.length} bytes, over the limit of ${limit} for one message: request each with Carillon-Accept: sibling=0, sibling=1, …, while Carillon-ETag stays the same`
    return fault('too_large', detail, { limit, size: payload.length })
  }
  return { payload, headers: head }
}

export function writtenReply(written: Written): KvReply {
  const head = headers()
  head.set('Carillon-Context', encodeContext(written.context))
  head.set('Carillon-Consistency', written.strength)
  const etag = writtenEtag(written)
  if (etag !== undefined) head.set('Carillon-ETag', etag)
  if (written.receipt !== undefined) head.set('Carillon-Receipt', JSON.stringify(written.receipt))
  if (written.value !== undefined) head.set('Content-Type', jsonType)
  return { payload: written.value ?? nothing, headers: head }
}

/** Follows the convention of NATS services. The payload repeats the fault as JSON, for programs. */
export function faultReply(why: Fault): KvReply {
  const head = faultHeaders(why)
  head.set('Content-Type', 'application/problem+json')
  return { payload: problemBytes(why), headers: head }
}

function faultHeaders(why: Fault): MsgHdrs {
  const head = headers()
  head.set('Nats-Service-Error', headerText(why.detail))
  head.set('Nats-Service-Error-Code', String(statusOf(why)))
  head.set('Carillon-Code', why.code)
  if (why.etag !== undefined) head.set('Carillon-ETag', why.etag)
  if (why.retryAfterMs !== undefined) head.set('Carillon-Retry-After-Ms', String(why.retryAfterMs))
  if (why.requestId !== undefined) head.set(requestIdHeader, why.requestId)
  return head
}

function problemBytes(why: Fault): Uint8Array {
  const { retryAfterMs, requestId, ...figures } = why
  const renamed = { retry_after_ms: retryAfterMs, request_id: requestId }
  return textEncoder.encode(JSON.stringify({ status: statusOf(why), ...figures, ...renamed }))
}
