import { type Address, isToken, type ThreadAddress } from '../bus.ts'
import type { Reader } from './reader.ts'
import { isThreadAddress } from '../subjects/subject.ts'

const slots = 2048

/**
 * Recently seen addresses, looked up by their bytes, so that decoding an address allocates no string. The size is bounded: each
 * slot holds the last address that hashed to it. All cached parts have been checked to be valid tokens.
 */
export class AddressCache {
  readonly #threads: (ThreadAddress | undefined)[] = new Array(slots).fill(undefined)
  readonly #addresses: (Address | undefined)[] = new Array(slots).fill(undefined)
  /** The thread part of each entry of `#addresses`. */
  readonly #homes: (ThreadAddress | undefined)[] = new Array(slots).fill(undefined)
  /** Hash of the thread address that was read last. Pass it to `actor` as the seed. */
  seed = 0

  /**
   * Reads a length, then `host.thread`. Sets `seed`.
   * @throws {MalformedFrame} if it is not a thread address
   */
  thread(reader: Reader): ThreadAddress {
    const length = reader.u8()
    const at = reader.position
    const hash = hashOf(reader, length, length)
    const slot = hash & (slots - 1)
    this.seed = hash
    const known = this.#threads[slot]
    if (known !== undefined && known.length === length && same(known, 0, reader.buffer, at, length)) return known
    const text = reader.buffer.latin1Slice(at, at + length)
    if (!isThreadAddress(text)) reader.fail('a thread address is invalid')
    this.#threads[slot] = text as ThreadAddress
    return text as ThreadAddress
  }

  /**
   * Reads a length, then the name of an actor.
   * @param thread where the actor lives
   * @param seed any number specific to the thread; spreads equal names on different threads over the slots
   * @throws {MalformedFrame} if it is not a valid name
   */
  actor(reader: Reader, thread: ThreadAddress, seed: number): Address {
    const length = reader.u8()
    const at = reader.position
    const slot = hashOf(reader, length, seed) & (slots - 1)
    if (this.#homes[slot] === thread) {
      const known = this.#addresses[slot] as Address
      const before = thread.length + 1
      if (known.length === before + length && same(known, before, reader.buffer, at, length)) return known
    }
    const text = reader.buffer.latin1Slice(at, at + length)
    if (!isToken(text)) reader.fail('the name of an actor is invalid')
    const address = `${thread}.${text}` as Address
    this.#addresses[slot] = address
    this.#homes[slot] = thread
    return address
  }
}

/** Hashes the next bytes and moves the reader past them. */
function hashOf(reader: Reader, length: number, seed: number): number {
  const { buffer, position } = reader
  if (length > reader.remaining) reader.fail('it ends too early')
  const end = position + length
  let hash = seed
  for (let at = position; at < end; at++) hash = (Math.imul(hash, 31) + (buffer[at] as number)) | 0
  reader.position = end
  return hash ^ (hash >>> 15)
}

function same(text: string, from: number, buffer: Buffer, at: number, length: number): boolean {
  for (let index = 0; index < length; index++) {
    if (text.charCodeAt(from + index) !== buffer[at + index]) return false
  }
  return true
}
