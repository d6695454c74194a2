import type { Accepted } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Interest } from '../../bus/interest.ts'
import { withHeaders } from '../../bus/nats-wire.ts'
import { eventSubject, keyHeader } from '../../bus/subject.ts'
import { encodeContext } from '../../model/causal-context.ts'
import { keyBytesOf } from '../../model/key.ts'
import { textOfKey } from '../key-text.ts'
import type { DoorConnection } from './connection.ts'
import { header } from './kv-reply.ts'

const ascii = /^[\x20-\x7e]*$/
/** ASCII that needs no escaping in JSON. */
const plain = /^[ !#-[\]-~]*$/

export interface EventDestination {
  readonly connection: DoorConnection
  readonly cluster: string
  /** Undefined: publish even if there are no subscribers. */
  readonly interest: Pick<Interest, 'has'> | undefined
}

/**
 * Publishes one accepted write on `<cluster>.event.<bucket>.<key>`. The payload is JSON:
 * `{"bucket","key","op":"put"|"delete","content_type","context","publisher","number"}`, with `key_base64` instead of `key` if the
 * key is not UTF-8. If the key cannot be part of a subject, the subject ends at the bucket and the header `Carillon-Key` holds
 * the key.
 * @param publisher the member `publisher` as JSON
 * @param number increases by one with each event of this bucket from this publisher
 * @throws {Error} the connection is closed
 */
export function publishEvent(
  { connection, cluster, interest }: EventDestination,
  bucket: string,
  { key, operation, contentType, context }: Accepted,
  publisher: string,
  number: number
): void {
  const binary = key.slice(bucket.length + 1)
  // Most keys are ASCII. Then their binary string is already the text.
  const text = ascii.test(binary) ? binary : textOfKey(keyBytesOf(key))
  const { subject, hasKey } = eventSubject(cluster, bucket, text)
  if (interest?.has(subject) === false) return
  const shownKey = text === undefined ? `"key_base64":"${keyBytesOf(key).toString('base64')}"` : `"key":${quoted(text)}`
  const type = operation === 'put' ? `,"content_type":${quoted(contentType)}` : ''
  const payload = Buffer.from(
    `{"bucket":"${bucket}",${shownKey},"op":"${operation}"${type},"context":"${encodeContext(context)}",${publisher},"number":${number}}`
  )
  connection.publish(subject, payload, withHeaders(hasKey ? '' : header(keyHeader, keyBytesOf(key).toString('base64url'))))
}

/** Text as JSON. Most texts only need quotes, which is faster. */
function quoted(text: string): string {
  return plain.test(text) ? `"${text}"` : JSON.stringify(text)
}
