import { hexWord } from '../../../model/hex-word.ts'

/** Redis's CRC-64 (Jones, reflected). The table is split into upper and lower halves, since a number cannot hold 64 bits. */
const polynomial = 0x95ac9329ac4bc9b5n
const upper = new Uint32Array(256)
const lower = new Uint32Array(256)
for (let byte = 0; byte < 256; byte++) {
  let value = BigInt(byte)
  for (let bit = 0; bit < 8; bit++) value = (value & 1n) === 0n ? value >> 1n : (value >> 1n) ^ polynomial
  upper[byte] = Number(value >> 32n)
  lower[byte] = Number(value & 0xffffffffn)
}

/** Checksum at the end of a Redis dump, computed while the dump is read. */
export class Crc64 {
  #upper = 0
  #lower = 0

  add(bytes: Uint8Array): void {
    let high = this.#upper
    let low = this.#lower
    for (let at = 0; at < bytes.length; at++) {
      const index = (low ^ bytes[at]!) & 0xff
      low = ((low >>> 8) | (high << 24)) ^ lower[index]!
      high = (high >>> 8) ^ upper[index]!
    }
    this.#upper = high
    this.#lower = low
  }

  /** The checksum as 16 hexadecimal digits. */
  get text(): string {
    return hexWord(this.#upper) + hexWord(this.#lower)
  }
}
