import { isUtf8 } from 'node:buffer'
import { markedText } from './file-text.ts'

export const jsonType = 'application/json'
export const bytesType = 'application/octet-stream'

export const jsonTypes = /^application\/(?:[a-z0-9.+-]+\+)?json\s*(?:;|$)/i
export const textTypes = /^text\//i

/**
 * A stored value as members of a JSON object, without the braces:
 *
 * | stored as | members |
 * |---|---|
 * | JSON | `"value":` and the stored text itself, without a byte-order mark, so that its numbers, names and order are preserved |
 * | `text/…` in UTF-8 | `"value":"…","content_type":"…"` |
 * | anything else | `"value":"<base64>","encoding":"base64","content_type":"…"` |
 */
export function valueMembers(value: Uint8Array, contentType: string): string {
  const bytes = bufferOf(value)
  const isPlainJson = contentType === jsonType
  if (isPlainJson || jsonTypes.test(contentType)) {
    const text = markedText(bytes) ?? (isUtf8(bytes) ? bytes.toString('utf8') : '')
    // Any door may have stored the value, so a reply may only include it as JSON after a check.
    if (isJson(text)) return isPlainJson ? `"value":${text}` : `"value":${text},${typeMember(contentType)}`
  } else if (textTypes.test(contentType) && isUtf8(bytes)) {
    return `"value":${JSON.stringify(bytes.toString('utf8'))},${typeMember(contentType)}`
  }
  return `"value":"${bytes.toString('base64')}","encoding":"base64",${typeMember(contentType)}`
}

export function isJson(text: string): boolean {
  return parseJson(text) !== undefined
}

/** A Buffer over the same memory, not a copy. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

export function textOfBytes(bytes: Uint8Array): string {
  return bufferOf(bytes).utf8Slice()
}

function typeMember(contentType: string): string {
  return `"content_type":${JSON.stringify(contentType)}`
}

/** @returns the value of a JSON text; undefined if the text is not JSON */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** The member `etag`, with a leading comma. Its value is that of the header, quotes included. */
export function etagMember(etag: string | undefined): string {
  return etag === undefined ? '' : `,"etag":${JSON.stringify(etag)}`
}
