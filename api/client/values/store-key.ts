import { keyFault, keyOf, keyOfText, type Key } from '../../../model/key.ts'
import { badRequest, errorOf } from '../../requests/errors.ts'

/** Text, whose UTF-8 bytes are the key, or any bytes. */
export type StoreKey = string | Uint8Array

const loneSurrogate = /\p{Surrogate}/u

/** @throws {StoreError} */
export function keyIn(bucket: string, key: StoreKey): Key {
  if (typeof key === 'string') {
    const bytes = Buffer.byteLength(key)
    const wrong = keyFault(bytes)
    if (wrong !== undefined) throw errorOf(wrong)
    if (bytes === key.length) return `${bucket}\0${key}` as Key
    if (loneSurrogate.test(key))
      throw badRequest('the key contains half of a surrogate pair, which has no UTF-8 encoding: pass the key as Uint8Array')
    return keyOfText(bucket, key)
  }
  if (!(key instanceof Uint8Array))
    throw badRequest(`a key must be a string or Uint8Array, not ${key === null ? 'null' : typeof key}`)
  const wrong = keyFault(key.length)
  if (wrong !== undefined) throw errorOf(wrong)
  return keyOf(bucket, key)
}

/** The key as it is now, even if the caller reuses its buffer. */
export function copyOfKey(key: StoreKey): StoreKey {
  return key instanceof Uint8Array ? new Uint8Array(key) : key
}
