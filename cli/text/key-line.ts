import { isUtf8 } from 'node:buffer'
import { textOfBytes } from '../../api/json-value.ts'
import { base64Of, bytesOfBase64 } from './pair-text.ts'

const mark = 'base64:'

/**
 * Prints a key on one line, in a form that commands accept as KEY: usually its text. The form is `base64:…` if the key is not
 * text, contains control characters or line breaks, begins or ends with white space, or begins with `base64:`.
 */
export function keyLine(key: Uint8Array): string {
  return isPlain(key) ? textOfBytes(key) : mark + base64Of(key)
}

/** The inverse of `keyLine`. Text that begins with `base64:` but is not an output of `keyLine` is the key itself. */
export function keyOfLine(text: string): Uint8Array {
  const bytes = text.startsWith(mark) ? bytesOfBase64(text.slice(mark.length)) : undefined
  return bytes !== undefined && keyLine(bytes) === text ? bytes : Buffer.from(text, 'utf8')
}

function isPlain(key: Uint8Array): boolean {
  if (!isUtf8(key)) return false
  const text = textOfBytes(key)
  return text.trim() === text && !text.startsWith(mark) && !/[\p{Cc}\u2028\u2029]/u.test(text)
}
