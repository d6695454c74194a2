import type { Got, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { withHeaders } from '../../bus/nats/nats-wire.ts'
import { encodeContext } from '../../model/causal-context.ts'
import { type Fault, fault, statusOf } from '../../model/fault.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { bytesType, jsonType, valueMembers } from '../json-value.ts'
import { CorruptRecord } from '../requests/errors.ts'
import { type Reading, readingOf, ttlSecondsOf, writtenEtag, writtenFence, writtenTtlSeconds } from '../reading.ts'
import type { Shown } from './kv-request.ts'
import { type DoorConnection, headerJson, headerText } from './connection.ts'

/** Reply to the requester. */
export interface KvReply {
  readonly payload: Uint8Array
  /** Lines of `Name: value`, each ending in CRLF. */
  readonly headers: string
}

const nothing = new Uint8Array(0)
/** Space for the headers of a reply, with a context of `limits.contextEntriesMax` entries. */
const headerBytesMax = 64 * 1024

/** Names the request in `carillon slow` and in logs. */
export const requestIdHeader = 'Carillon-Request-Id'

const preparedReplies = new Map<Fault, KvReply>()

const notFound = fault('not_found', 'there is no value under this key')
const { payload: notFoundBytes } = faultReply(notFound)
const notFoundHeaders = faultHeaders(notFound)

/** A failure is only logged: the connection is closed or the subject is invalid, and the requester has its own timeout. */
export function sendReply(connection: DoorConnection, subject: string, { payload, headers }: KvReply, log: Log): void {
  try {
    if (subject !== '') connection.publish(subject, payload, withHeaders(headers))
  } catch (error) {
    log.debug({ error: String(error) }, 'a reply could not be sent')
  }
}

export function textReply(text: string, headers = ''): KvReply {
  return { payload: Buffer.from(text), headers }
}

/** @param value printable ASCII @returns '' if there is no value */
export function header(name: string, value: string | number | undefined): string {
  return value === undefined ? '' : `${name}: ${value}\r\n`
}

/** @returns a fault if the value cannot be read, or is too large for one message */
export function gotReply(got: Got, shows: Shown, nowMs: number): KvReply | Fault {
  try {
    return readReply(got, readingOf(got, nowMs), shows, nowMs)
  } catch (error) {
    if (error instanceof CorruptRecord) return error.fault
    throw error
  }
}

function readReply(got: Got, { versions, context, etag }: Reading, shows: Shown, nowMs: number): KvReply | Fault {
  const seen = `${header('Carillon-Context', context)}Carillon-Siblings: ${versions.length}\r\n${receiptHeader(got)}Carillon-Consistency: ${got.strength}\r\n`
  if (versions.length === 0) return { payload: notFoundBytes, headers: notFoundHeaders + seen }
  const shown = versions[shows === 'siblings' ? 0 : shows]
  if (shown === undefined)
    return fault(
      'bad_request',
      `the key has ${versions.length} concurrent values, so sibling ${shows} does not exist: siblings are numbered from 0`
    )
  const headers = seen + header('Carillon-ETag', etag) + header('Carillon-TTL', ttlSecondsOf(shown, nowMs))
  if (shows !== 'siblings') {
    const type = shown.contentType === bytesType ? bytesType : headerText(shown.contentType || bytesType).trim()
    return { payload: shown.value, headers: `${headers}Content-Type: ${type}\r\n` }
  }
  const payload = Buffer.from(`[${versions.map(version => `{${valueMembers(version.value, version.contentType)}}`).join(',')}]`)
  const limit = limits.busMessageBytesMax - headerBytesMax
  if (payload.length > limit) {
    const detail = `the ${versions.length} siblings together are ${payload.length} bytes, over the limit of ${limit} for one message: request each with Carillon-Accept: sibling=0, sibling=1, …, and start again if Carillon-ETag changes`
    return fault('too_large', detail, { limit, size: payload.length })
  }
  return { payload, headers: headers + header('Content-Type', jsonType) }
}

export function writtenReply(written: Written, key: Key, nowMs: number): KvReply {
  const { context, strength, value } = written
  const etag = header('Carillon-ETag', writtenEtag(written)) + header('Carillon-Fence', writtenFence(written, bucketOf(key)))
  const headers = `Carillon-Context: ${encodeContext(context)}\r\nCarillon-Consistency: ${strength}\r\n${etag}${receiptHeader(written)}`
  return value === undefined
    ? { payload: nothing, headers }
    : {
        payload: value,
        headers: headers + header('Carillon-TTL', writtenTtlSeconds(written, nowMs)) + header('Content-Type', jsonType)
      }
}

/** It has no context, since the client has seen no value. */
export function touchedReply(written: Written): KvReply {
  if (written.digest === undefined) return { payload: notFoundBytes, headers: notFoundHeaders }
  const headers = header('Carillon-Consistency', written.strength) + header('Carillon-ETag', writtenEtag(written))
  return { payload: nothing, headers: headers + receiptHeader(written) }
}

function receiptHeader({ receipt }: Got | Written): string {
  return receipt === undefined ? '' : header('Carillon-Receipt', headerJson(receipt))
}

/** Makes a constant for a refusal that has to be cheap: its reply is encoded only once. */
export function overloadFault(detail: string, limit?: number): Fault {
  const terms = { outcome: 'refused', retryAfterMs: limits.overloadRetryMs } as const
  const why = Object.freeze(fault('overloaded', detail, limit === undefined ? terms : { limit, ...terms }))
  preparedReplies.set(why, faultReply(why))
  return why
}

/** Follows the convention of NATS services. The payload repeats the fault as JSON, for programs. */
export function faultReply(why: Fault): KvReply {
  const prepared = preparedReplies.get(why)
  if (prepared !== undefined) return prepared
  const { retryAfterMs, requestId, ...figures } = why
  const problem = { status: statusOf(why), ...figures, retry_after_ms: retryAfterMs, request_id: requestId }
  return textReply(JSON.stringify(problem), faultHeaders(why) + header('Content-Type', 'application/problem+json'))
}

function faultHeaders(why: Fault): string {
  return (
    header('Nats-Service-Error', headerText(why.detail).trim()) +
    header('Nats-Service-Error-Code', statusOf(why)) +
    header('Carillon-Code', why.code) +
    header('Carillon-ETag', why.etag) +
    header('Carillon-Retry-After-Ms', why.retryAfterMs) +
    header(requestIdHeader, why.requestId)
  )
}
