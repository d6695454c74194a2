import { type Fault, fault, isFault } from '../model/fault.ts'
import { type Key, keyLengthOf, pairTooLarge } from '../model/key.ts'
import { limits } from '../model/limits.ts'
import { type JsonMembers, textMember } from '../model/json-text.ts'
import { jsonType } from './json-value.ts'

/** A value as received in a body. */
export interface GivenValue {
  readonly bytes: Buffer
  readonly contentType: string
  /** JSON members to include in the reply: `value`, and `encoding` and `content_type` if they were given. */
  readonly shown: string
}

const contentTypePattern = /^[\w!#$%&'*+.^`|~-]+\/[\w!#$%&'*+.^`|~-]+(?:[\t ]*;[\t\x20-\x7e]*)?$/

/**
 * Reads the value of a body. `value` is any JSON. With `"encoding":"base64"`, it holds bytes of type `content_type`. The members
 * that a read returns are accepted unchanged.
 */
export function valueOf(members: JsonMembers): GivenValue | Fault {
  const raw = members.get('value')
  if (raw === undefined) return fault('bad_request', 'the body has no "value": send any JSON value, including null')
  const encoding = textMember(members, 'encoding')
  if (isFault(encoding)) return encoding
  const contentType = textMember(members, 'content_type')
  if (isFault(contentType)) return contentType
  const wrongType = contentType === undefined ? undefined : contentTypeFault(contentType)
  if (wrongType !== undefined) return wrongType
  if (encoding !== undefined && encoding !== 'base64')
    return fault('bad_request', `"encoding" is ${JSON.stringify(encoding.slice(0, 64))}: expected base64, or none for JSON`)
  if (encoding === undefined && (contentType === undefined || contentType === jsonType)) {
    return { bytes: Buffer.from(raw, 'utf8'), contentType: jsonType, shown: `"value":${raw}` }
  }
  const text = textMember(members, 'value')
  if (isFault(text) || text === undefined)
    return fault('bad_request', '"value" is not a string, though "encoding" or "content_type" is given: send a string')
  const type = contentType ?? 'application/octet-stream'
  const typeMember = contentType === undefined ? '' : `,"content_type":${JSON.stringify(contentType)}`
  if (encoding === undefined) {
    if (!/^text\//i.test(type))
      return fault(
        'bad_request',
        `"content_type" is ${JSON.stringify(type)}, which is treated as binary: send the value as base64, with "encoding":"base64"`
      )
    return { bytes: Buffer.from(text, 'utf8'), contentType: type, shown: `"value":${raw}${typeMember}` }
  }
  const bytes = Buffer.from(text, 'base64')
  if (bytes.toString('base64') !== text) return fault('bad_request', '"value" is not valid base64')
  return { bytes, contentType: type, shown: `"value":${raw},"encoding":"base64"${typeMember}` }
}

export function contentTypeFault(contentType: string): Fault | undefined {
  const max = limits.contentTypeCharactersMax
  if (contentType.length > max) {
    return fault('too_large', `the content type has ${contentType.length} characters, over the limit of ${max}: shorten it`, {
      limit: max,
      size: contentType.length
    })
  }
  return contentTypePattern.test(contentType)
    ? undefined
    : fault('bad_request', 'the content type is not valid: use type/subtype, with any parameters in ASCII')
}

/** @returns a fault if the pair is too large */
export function pairFault(key: Key, valueBytes: number, pairBytesMax: number): Fault | undefined {
  const size = keyLengthOf(key) + valueBytes
  return size > pairBytesMax ? pairTooLarge(size, pairBytesMax) : undefined
}
