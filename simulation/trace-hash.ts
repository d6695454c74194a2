import { hexWord } from '../model/hex-word.ts'

const firstHigh = 0x2127599b
const firstLow = 0x0f4a5c61

/**
 * A 64-bit digest of a history, updated one number at a time. It is cheap enough to include every message.
 * It is not cryptographic: it only distinguishes histories that differ by accident.
 */
export class TraceHash {
  #high = firstHigh
  #low = firstLow
  #count = 0
  readonly #texts = new Map<string, number>()
  readonly #double = new Float64Array(1)
  readonly #words = new Uint32Array(this.#double.buffer)

  /** @param value any number; all its bits are included */
  number(value: number): void {
    const small = value | 0
    if (small === value) return this.#add(small)
    this.#double[0] = value
    this.#add(this.#words[0]! ^ 0x5bd1e995)
    this.#add(this.#words[1]!)
  }

  /** Adds a text of a small set, such as names. Each text is hashed once and remembered. */
  text(value: string): void {
    let hash = this.#texts.get(value)
    if (hash === undefined) this.#texts.set(value, (hash = hashOf(value)))
    this.#add(hash)
  }

  /** Counts one more event, for `digest`. */
  event(): void {
    this.#count++
  }

  /** Number of events, followed by the hash: `1234:0123456789abcdef`. */
  get digest(): string {
    return `${this.#count}:${hexWord(this.#high)}${hexWord(this.#low)}`
  }

  #add(word: number): void {
    const low = Math.imul(this.#low ^ word, 0x9e3779b1)
    const high = Math.imul(this.#high ^ ((word << 16) | (word >>> 16)), 0x85ebca77)
    this.#low = (low ^ (high >>> 15)) | 0
    this.#high = (high ^ (low >>> 13)) | 0
  }
}

function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash ^ (hash >>> 15)
}
