import { createCipheriv, createDecipheriv, createHash, randomFillSync } from 'node:crypto'
import { hash32 } from '../../model/hash.ts'
import type { Key } from '../../model/key.ts'
import {
  checksumFaultOf,
  encryptedFlag,
  formatVersion,
  hasPackedFlag,
  packedFlag,
  plainFormat,
  type RecordFormat,
  recordHeaderBytes,
  recordSeed,
  writeChecksum,
  writeKey
} from './record.ts'
import { CorruptRecord } from '../record-store.ts'

/** Identifies a key in the records that it encrypts: 8 hex digits that are derived from the key but do not reveal it. */
export type KeyId = string

/** The key id of records that are not encrypted. */
export const noKey: KeyId = 'none'

export const keyBytes = 32
const nonceBytes = 12
const nonceRandomBytes = 8
const tagBytes = 16
const [idAt, nonceAt] = [recordHeaderBytes, recordHeaderBytes + 4]
const tagAt = nonceAt + nonceBytes
const bodyAt = tagAt + tagBytes
const algorithm = 'aes-256-gcm'

interface RecordKey {
  readonly id: KeyId
  readonly secret: Uint8Array
}

/** A record is intact, but encrypted under a key that this host does not have. */
export class UnknownKey extends Error {
  constructor(id: KeyId) {
    super(`a record is encrypted under the key ${id}, which this host does not have: add it to storage.keys`)
    this.name = 'UnknownKey'
  }
}

/** Size of a record without its header, whether it is encrypted or not. */
export function bodyBytesOf(framed: Buffer): number {
  return framed.length - ((framed[1]! & encryptedFlag) === 0 ? recordHeaderBytes : bodyAt)
}

export function keyIdOf(secret: Uint8Array): KeyId {
  return createHash('sha256').update('carillon record key').update(secret).digest('hex').slice(0, 8)
}

/**
 * Encrypts records with AES-256-GCM. An encrypted record has the header of a plain one (`record.ts`), then:
 *
 *     6   u32  id of the key
 *     10  12   nonce: 8 random bytes for each start of a thread, and a counter
 *     22  16   authentication tag, which also covers partition, key and whether the record is packed
 *     38  …    encrypted payload
 *
 * The checksum covers all of this, so damage can be detected without the key and is repaired like any other damage.
 */
export class RecordCipher implements RecordFormat {
  #keys: readonly RecordKey[]
  readonly #nonce = Buffer.allocUnsafe(nonceBytes)
  #count = 0
  #place: Buffer = Buffer.allocUnsafe(1_024)

  /** @param keys the first one encrypts; the others only decrypt */
  constructor(keys: readonly Uint8Array[]) {
    this.#keys = recordKeys(keys)
    this.#beginNonces()
  }

  /** Replaces the keys. */
  renew(keys: readonly Uint8Array[]): void {
    this.#keys = recordKeys(keys)
    this.#beginNonces()
  }

  get current(): KeyId {
    return this.#keys[0]!.id
  }

  sizeOf(payload: Uint8Array): number {
    return bodyAt + payload.length
  }

  write(target: Uint8Array, at: number, partition: number, key: Key, payload: Uint8Array, isPacked = false): number {
    const flags = encryptedFlag | (isPacked ? packedFlag : 0)
    const { id, secret } = this.#keys[0]!
    const cipher = createCipheriv(algorithm, secret, this.#nextNonce())
    cipher.setAAD(this.#placeOf(partition, key, isPacked))
    const body = cipher.update(payload)
    cipher.final()
    const end = at + bodyAt + body.length
    target[at] = formatVersion
    target[at + 1] = flags
    for (let byte = 0; byte < 4; byte++) target[at + idAt + byte] = Number.parseInt(id.slice(2 * byte, 2 * byte + 2), 16)
    target.set(this.#nonce, at + nonceAt)
    target.set(cipher.getAuthTag(), at + tagAt)
    target.set(body, at + bodyAt)
    writeChecksum(target, at, hash32(target.subarray(at + idAt, end), recordSeed(partition, key, flags)))
    return end
  }

  /** @throws {UnknownKey} if the record's key is missing. Such a record is not damaged, so it must not be repaired */
  read(framed: Buffer, length: number, partition: number, key: Key, allocate = Buffer.allocUnsafe, isPacked = false): Uint8Array {
    const flags = encryptedFlag | (isPacked ? packedFlag : 0)
    if (framed[1] !== flags || framed[0] !== formatVersion) {
      const payload = plainFormat.read(framed, length, partition, key, allocate, isPacked)
      // The checksum covers the flags only of packed records.
      if (length >= bodyAt && Buffer.isBuffer(this.#decrypted(framed, length, partition, key)))
        throw new CorruptRecord(key, 'its flags mark it as unencrypted, but it is encrypted')
      return payload
    }
    if (length < bodyAt) throw new CorruptRecord(key, `it has ${length} bytes, fewer than its header`)
    const why = checksumFaultOf(framed, hash32(framed.subarray(idAt, length), recordSeed(partition, key, flags)))
    if (why !== undefined) throw new CorruptRecord(key, why)
    const body = this.#decrypted(framed, length, partition, key)
    if (body === undefined) throw new UnknownKey(framed.toString('hex', idAt, nonceAt))
    if (body === 'changed') throw new CorruptRecord(key, 'it failed authentication, so it may have been tampered with')
    const payload = allocate(body.length)
    payload.set(body)
    return payload
  }

  /** @returns undefined if the record's key is missing, or 'changed' if authentication fails */
  #decrypted(framed: Buffer, length: number, partition: number, key: Key): Buffer | 'changed' | undefined {
    const id = framed.toString('hex', idAt, nonceAt)
    const secret = this.#keys.find(each => each.id === id)?.secret
    if (secret === undefined) return undefined
    const decipher = createDecipheriv(algorithm, secret, framed.subarray(nonceAt, tagAt), { authTagLength: tagBytes })
    decipher.setAAD(this.#placeOf(partition, key, hasPackedFlag(framed)))
    decipher.setAuthTag(framed.subarray(tagAt, bodyAt))
    const body = decipher.update(framed.subarray(bodyAt, length))
    try {
      decipher.final()
    } catch {
      return 'changed'
    }
    return body
  }

  isCurrent(framed: Buffer): boolean {
    return (framed[1]! & ~packedFlag) === encryptedFlag && framed.toString('hex', idAt, nonceAt) === this.current
  }

  #beginNonces(): void {
    randomFillSync(this.#nonce, 0, nonceRandomBytes)
    this.#count = 0
  }

  #nextNonce(): Buffer {
    if (this.#count === 2 ** 32) this.#beginNonces()
    this.#nonce.writeUInt32LE(this.#count++, nonceRandomBytes)
    return this.#nonce
  }

  #placeOf(partition: number, key: Key, isPacked: boolean): Buffer {
    if (key.length + 3 > this.#place.length) this.#place = Buffer.allocUnsafe(key.length + 3)
    this.#place.writeUInt16LE(partition)
    // No pair's key begins with this byte.
    this.#place[2] = 0xff
    return this.#place.subarray(0, writeKey(this.#place, isPacked ? 3 : 2, key))
  }
}

function recordKeys(secrets: readonly Uint8Array[]): readonly RecordKey[] {
  if (secrets.length === 0 || secrets.some(secret => secret.length !== keyBytes))
    throw new RangeError(`encryption needs at least one key, each of ${keyBytes} bytes`)
  return secrets.map(secret => ({ id: keyIdOf(secret), secret }))
}
