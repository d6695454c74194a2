import { isUtf8 } from 'node:buffer'
import { fault, type Fault } from '../model/fault.ts'
import { keyFault } from '../model/key.ts'

export const keyEncodings = ['utf8', 'base64url'] as const
export type KeyEncoding = (typeof keyEncodings)[number]

const base64url = /^[A-Za-z0-9_-]*$/
/** Half of a UTF-16 surrogate pair, which has no UTF-8 encoding. */
const loneSurrogate = /\p{Surrogate}/u

/** A key as received by a door, converted to bytes. Any sequence of bytes is valid. */
export function keyBytesOf(text: string, encoding: KeyEncoding): Buffer | Fault {
  if (encoding === 'base64url') {
    const bytes = base64url.test(text) ? Buffer.from(text, 'base64url') : undefined
    if (bytes === undefined || bytes.toString('base64url') !== text) {
      return fault('bad_request', 'the key is not base64url: use A-Z a-z 0-9 _ - without padding')
    }
    return keyFault(bytes.length) ?? bytes
  }
  if (loneSurrogate.test(text)) {
    return fault(
      'bad_request',
      'the key contains half of a surrogate pair, which has no UTF-8 encoding: send its bytes with encoding=base64url'
    )
  }
  const bytes = Buffer.from(text, 'utf8')
  return keyFault(bytes.length) ?? bytes
}

/** @returns the key as text; undefined if its bytes are not UTF-8 */
export function textOfKey(bytes: Buffer): string | undefined {
  return isUtf8(bytes) ? bytes.toString('utf8') : undefined
}

export const base64Mark = 'base64:'

/**
 * Prints a key on one line, in a form that commands accept as KEY: usually its text. The form is `base64:…` if the key is not
 * text, contains control characters or line breaks, begins or ends with white space, or begins with `base64:`.
 */
export function keyLine(key: Uint8Array): string {
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.byteLength)
  const text = textOfKey(bytes)
  const isPlain =
    text !== undefined && text.trim() === text && !text.startsWith(base64Mark) && !/[\p{Cc}\u2028\u2029]/u.test(text)
  return isPlain ? text : base64Mark + bytes.toString('base64')
}
