import { bytesType, jsonType, jsonTypes, textTypes } from '../../json-value.ts'
import type { Version } from './found.ts'
import type { EncodedValue } from './value-codec.ts'

const charset = /(;\s*charset=)("?)(?!utf-?8\b)[\w.:-]+\2/i
const printable = /^[\x20-\x7e]+$/

/**
 * Gives a value of the default codec the content type of the values that it was made from, so that other readers find the same
 * format. The newest type that can hold the value counts. If there is none, as for a text that has become an object,
 * nothing changes.
 * @param encoded `value` as the default codec stores it
 * @param read newest first
 */
export function withKeptType(
  value: unknown,
  encoded: EncodedValue,
  read: readonly Pick<Version<unknown>, 'value' | 'contentType'>[]
): EncodedValue {
  const isBytes = encoded.contentType === bytesType
  for (const { value: before, contentType } of read) {
    if (before instanceof Uint8Array !== isBytes) continue
    if (contentType === encoded.contentType) return encoded
    // Hosts refuse other types from a client.
    if (!printable.test(contentType)) continue
    // Malformed text or JSON is read as bytes. With its type, the new bytes might be read as something else.
    if (isBytes && (jsonTypes.test(contentType) || textTypes.test(contentType))) continue
    if (isBytes) return { bytes: encoded.bytes, contentType }
    if (jsonTypes.test(contentType)) return { bytes: encoded.bytes, contentType: keptJsonType(contentType) }
    if (textTypes.test(contentType) && typeof value === 'string') return asText(value, contentType) ?? encoded
  }
  return encoded
}

/** The type of JSON in UTF-8 that replaces a value of this type. */
export function keptJsonType(contentType: string): string {
  return contentType !== jsonType && jsonTypes.test(contentType) && printable.test(contentType) ? inUtf8(contentType) : jsonType
}

/** @returns undefined if the text has half of a surrogate pair, which only JSON can hold */
function asText(text: string, contentType: string): EncodedValue | undefined {
  const bytes = Buffer.from(text, 'utf8')
  if (bytes.length === text.length) return { bytes, contentType }
  return bytes.toString('utf8') === text ? { bytes, contentType: inUtf8(contentType) } : undefined
}

function inUtf8(contentType: string): string {
  return contentType.replace(charset, '$1utf-8')
}
