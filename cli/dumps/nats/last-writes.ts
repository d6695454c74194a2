import { hash32 } from '../../../model/hash.ts'
import { DamagedDump } from '../byte-reader.ts'

const initialSlots = 1_024
/** A slot takes 16 bytes, so this is at most 2 GB, enough for 90 million keys. */
const slotsMax = 2 ** 27
const loadFactorMax = 0.7
const secondSeed = 0x51ed270b

/**
 * The sequence number of each key's last message. Keys are identified by 64 bits of hash, so their names take no memory. With 10
 * million keys, the chance of any collision is below 1 in 100,000.
 */
export class LastWrites {
  #size = initialSlots
  #first = new Uint32Array(this.#size)
  #second = new Uint32Array(this.#size)
  /** 0 in empty slots. */
  #sequences = new Float64Array(this.#size)
  #count = 0

  /** @param sequence ≥ 1 @throws {DamagedDump} there are too many keys */
  set(key: Uint8Array, sequence: number): void {
    if (this.#count >= this.#size * loadFactorMax) this.#grow()
    this.#put(hash32(key, 0), hash32(key, secondSeed), sequence)
  }

  /** @returns 0 if the key is unknown */
  get(key: Uint8Array): number {
    return this.#sequences[this.#slotOf(hash32(key, 0), hash32(key, secondSeed))]!
  }

  #put(first: number, second: number, sequence: number): void {
    const slot = this.#slotOf(first, second)
    if (this.#sequences[slot] === 0) this.#count += 1
    this.#first[slot] = first
    this.#second[slot] = second
    this.#sequences[slot] = sequence
  }

  /** The slot that has the key, or the empty slot where it belongs. */
  #slotOf(first: number, second: number): number {
    let slot = first % this.#size
    while (this.#sequences[slot] !== 0 && (this.#first[slot] !== first || this.#second[slot] !== second))
      slot = (slot + 1) % this.#size
    return slot
  }

  #grow(): void {
    if (this.#size === slotsMax) throw new DamagedDump('it has more than 90 million keys: split the bucket')
    const [first, second, sequences] = [this.#first, this.#second, this.#sequences]
    this.#size *= 2
    this.#count = 0
    this.#first = new Uint32Array(this.#size)
    this.#second = new Uint32Array(this.#size)
    this.#sequences = new Float64Array(this.#size)
    for (const [slot, sequence] of sequences.entries()) if (sequence !== 0) this.#put(first[slot]!, second[slot]!, sequence)
  }
}
