import { randomFillSync } from 'node:crypto'
import type { Bucket } from '../../api/client/bucket.ts'
import { mix32 } from '../../model/hash.ts'
import { writeAll } from '../targets/pairs.ts'

/** Keys with odd numbers share a prefix. All are in random order. */
function keyOf(number: number): string {
  return `${number % 2 === 0 ? 'kept' : 'gone'}-${(mix32(number, 0) >>> 0).toString(36)}-${number}`
}

/** Random values that begin with the number of their key. No list of keys is kept, so there may be very many. */
export class NumberedPairs {
  readonly #bucket: Bucket<Uint8Array>
  readonly #count: number
  readonly #valueBytes: number
  #isHalved = false

  constructor(bucket: Bucket<Uint8Array>, count: number, valueBytes: number) {
    this.#bucket = bucket
    this.#count = count
    this.#valueBytes = valueBytes
  }

  /** Of a key and its value. */
  get pairBytes(): number {
    return keyOf(this.#count).length + this.#valueBytes
  }

  setAll(): Promise<void> {
    return this.#forAll(number => this.#set(number))
  }

  /** @throws {Error} if a key has a wrong value, or should have none */
  checkAll(): Promise<void> {
    return this.#forAll(number => this.#check(number))
  }

  /** A set or a get of any key that `clearHalf` keeps. */
  readonly request = (): Promise<unknown> => {
    const number = 2 * Math.floor((Math.random() * this.#count) / 2)
    return Math.random() < 0.5 ? this.#set(number) : this.#check(number)
  }

  async clearHalf(): Promise<void> {
    await this.#bucket.clear({ prefix: 'gone-' })
    this.#isHalved = true
  }

  #forAll(work: (number: number) => Promise<unknown>): Promise<void> {
    return writeAll({ length: this.#count, at: index => index }, work)
  }

  #set(number: number): Promise<unknown> {
    const value = randomFillSync(Buffer.allocUnsafe(this.#valueBytes))
    value.writeUInt32LE(number)
    return this.#bucket.set(keyOf(number), value)
  }

  async #check(number: number): Promise<void> {
    const value = (await this.#bucket.get(keyOf(number)))?.value
    const expected = this.#isHalved && number % 2 === 1 ? undefined : number
    if ((value && Buffer.from(value).readUInt32LE()) !== expected) throw new Error(`the value of ${keyOf(number)} is wrong`)
  }
}
