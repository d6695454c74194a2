import { isUtf8 } from 'node:buffer'
import { markedText } from '../../api/file-text.ts'
import { textOfBytes, jsonType, bytesType, bufferOf } from '../../api/json-value.ts'
import { base64Mark, keyLine } from '../../api/key-text.ts'

/** The inverse of `keyLine`. Text that begins with `base64:` but is not an output of `keyLine` is the key itself. */
export function keyOfLine(text: string): Uint8Array {
  const bytes = text.startsWith(base64Mark) ? bytesOfBase64(text.slice(base64Mark.length)) : undefined
  return bytes !== undefined && keyLine(bytes) === text ? bytes : Buffer.from(text, 'utf8')
}

const textType = 'text/plain; charset=utf-8'

/** Content type for bytes that came without one: JSON, other text, or binary. */
export function guessedType(value: Uint8Array): string {
  if (parsedJson(value) !== undefined) return jsonType
  return isUtf8(value) ? textType : bytesType
}

export function shownKey(key: Uint8Array): { key: string } | { key_base64: string } {
  return isUtf8(key) ? { key: textOfBytes(key) } : { key_base64: base64Of(key) }
}

/** A key as one line of text. */
export function keyText(key: Uint8Array): string {
  return isUtf8(key) ? textOfBytes(key) : `base64:${base64Of(key)}`
}

export function base64Of(bytes: Uint8Array): string {
  return bufferOf(bytes).toString('base64')
}

/** Decodes base64 or base64url, padded or not; undefined for anything else. */
export function bytesOfBase64(text: string): Buffer | undefined {
  if (!/^[A-Za-z0-9+/_-]*={0,2}$/.test(text)) return undefined
  const bytes = Buffer.from(text, 'base64')
  const bare = text.replace(/=+$/, '').replaceAll('-', '+').replaceAll('_', '/')
  return bytes.toString('base64').replace(/=+$/, '') === bare ? bytes : undefined
}

/** Parsed JSON, wrapped in an object because `null` is JSON too. */
export function parsedJson(value: Uint8Array): { readonly value: unknown } | undefined {
  const text = markedText(value) ?? (isUtf8(value) ? textOfBytes(value) : '')
  try {
    return { value: JSON.parse(text) }
  } catch {
    return undefined
  }
}

/** The bytes of a key as the client returns it. */
export function bytesOfKey(key: string | Uint8Array): Uint8Array {
  return typeof key === 'string' ? Buffer.from(key, 'utf8') : key
}
