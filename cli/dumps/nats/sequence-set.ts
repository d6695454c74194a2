import { DamagedDump } from '../byte-reader.ts'

const bitsPerPage = 2 ** 16
/** A page takes 8 KB, so this is at most 128 MB, enough for a billion consecutive sequence numbers. */
const pagesMax = 16_384

/** A set of sequence numbers, stored as one bit each, since they are mostly close together. */
export class SequenceSet {
  readonly #pages = new Map<number, Uint8Array>()

  /** @throws {DamagedDump} the numbers are too far apart to be real */
  add(sequence: number): void {
    const number = Math.floor(sequence / bitsPerPage)
    let page = this.#pages.get(number)
    if (page === undefined) {
      if (this.#pages.size === pagesMax) throw new DamagedDump('its deleted messages are too many to keep track of')
      page = new Uint8Array(bitsPerPage / 8)
      this.#pages.set(number, page)
    }
    const bit = sequence % bitsPerPage
    page[bit >> 3]! |= 1 << (bit & 7)
  }

  has(sequence: number): boolean {
    const bit = sequence % bitsPerPage
    const byte = this.#pages.get(Math.floor(sequence / bitsPerPage))?.[bit >> 3] ?? 0
    return (byte & (1 << (bit & 7))) !== 0
  }
}
