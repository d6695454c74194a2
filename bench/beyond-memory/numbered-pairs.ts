import { randomFillSync } from 'node:crypto'
import type { Bucket } from '../../api/client/bucket.ts'
import { mix32 } from '../../model/hash.ts'
import { writeAll } from '../targets/pairs.ts'

/** Random values that begin with the number of their key. No list of keys is kept, so there may be very many. */
export class NumberedPairs {
  readonly #bucket: Bucket<Uint8Array>
  readonly #count: number
  readonly #valueBytes: number
  readonly #scattered: number

  /** @param scattered number of keys that are written in random order. The rest are written in ascending order, which is faster */
  constructor(bucket: Bucket<Uint8Array>, count: number, valueBytes: number, scattered: number) {
    this.#bucket = bucket
    this.#count = count
    this.#valueBytes = valueBytes
    this.#scattered = scattered
  }

  /** Of a key and its value. */
  get pairBytes(): number {
    return this.#keyOf(this.#count - 1).length + this.#valueBytes
  }

  setAll(): Promise<void> {
    return writeAll({ length: this.#count, at: index => index }, number => this.#set(number))
  }

  /** Reads in key order, so that each page comes from the disk once. @throws {Error} if a key is wrong, missing, or cleared */
  async checkAll(isHalved: boolean): Promise<void> {
    let [found, last] = [0, '']
    for await (const { key, value } of this.#bucket.entries()) {
      const number = numberIn(value)
      if (key <= last || number >= this.#count || key !== this.#keyOf(number)) throw new Error(`the value of ${key} is wrong`)
      if (isHalved && number % 2 === 1) throw new Error(`${key} was cleared`)
      found++
      last = key
    }
    const expected = isHalved ? Math.ceil(this.#count / 2) : this.#count
    if (found !== expected) throw new Error(`${found} keys were found, expected ${expected}`)
  }

  /** A set or a get of any key that `clearHalf` keeps. */
  readonly request = (): Promise<unknown> => (Math.random() < 0.5 ? this.setAny() : this.getAny())

  readonly setAny = (): Promise<unknown> => this.#set(this.#anyKept())

  readonly getAny = (): Promise<unknown> => this.#check(this.#anyKept())

  async clearHalf(): Promise<void> {
    await this.#bucket.clear({ prefix: 'gone-' })
  }

  #anyKept(): number {
    return 2 * Math.floor((Math.random() * this.#count) / 2)
  }

  /** Keys with odd numbers share a prefix. */
  #keyOf(number: number): string {
    const place = number < this.#scattered ? (mix32(number, 0) >>> 0).toString(36) : `z${number.toString(36).padStart(6, '0')}`
    return `${number % 2 === 0 ? 'kept' : 'gone'}-${place}-${number}`
  }

  #set(number: number): Promise<unknown> {
    const value = randomFillSync(Buffer.allocUnsafe(this.#valueBytes))
    value.writeUInt32LE(number)
    return this.#bucket.set(this.#keyOf(number), value)
  }

  async #check(number: number): Promise<void> {
    const key = this.#keyOf(number)
    const got = await this.#bucket.get(key)
    if (got === undefined || numberIn(got.value) !== number) throw new Error(`the value of ${key} is wrong`)
  }
}

function numberIn(value: Uint8Array): number {
  return new DataView(value.buffer, value.byteOffset, value.length).getUint32(0, true)
}
