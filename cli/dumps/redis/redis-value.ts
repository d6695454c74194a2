import { limits } from '../../../model/limits.ts'

/** A Redis value, or the reason why it cannot be imported. */
export type RedisValue =
  | { readonly kind: 'string'; readonly bytes: Buffer }
  /** A value of the RedisJSON module. */
  | { readonly kind: 'json'; readonly bytes: Buffer }
  | { readonly kind: 'list' | 'set'; readonly elements: readonly Buffer[] }
  /** Alternating fields and values, or members and scores. */
  | { readonly kind: 'hash' | 'sorted set'; readonly elements: readonly Buffer[] }
  | { readonly kind: 'stream'; readonly entries: readonly StreamEntry[] }
  | { readonly kind: 'refused'; readonly why: string }

export interface StreamEntry {
  /** As in Redis: `milliseconds-number`. */
  readonly id: string
  /** Alternating fields and values. */
  readonly fields: readonly Buffer[]
}

/** No cluster can be configured to store a larger pair. Larger values are skipped without being held in memory. */
const valueBytesMax = limits.pairBytesCeiling

export const tooLarge: RedisValue = Object.freeze({
  kind: 'refused',
  why: `the value has over ${valueBytesMax} bytes, which is the largest size that a cluster can be configured to accept: split the value`
})

/** Collects the parts of a value, until they are too large to fit in a pair. */
export class Collected {
  readonly #parts: Buffer[] = []
  #bytes = 0

  /** Undefined if the parts exceed the size limit. */
  get parts(): readonly Buffer[] | undefined {
    return this.#bytes > valueBytesMax ? undefined : this.#parts
  }

  /** @param part undefined if the part alone was over the size limit */
  add(part: Buffer | undefined): void {
    // In JSON, each part takes at least two more bytes.
    this.#bytes += part === undefined ? valueBytesMax + 1 : part.length + 2
    if (part !== undefined && this.#bytes <= valueBytesMax) this.#parts.push(part)
    else this.#parts.length = 0
  }
}
