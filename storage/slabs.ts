/** Small records share buffers of this size. Large ones have buffers of their own. */
export const slabBytes = 32 * 1024
const ownBufferBytesMin = slabBytes / 8

/** A buffer that records share. A single one of them keeps all of it alive. */
export interface Slab {
  readonly buffer: Buffer
  readonly owner: Slabs
  /** Bytes of its records that are still in use. */
  usedBytes: number
}

/** Allocates consecutive records from one slab after another, and counts the slabs that records keep alive. */
export class Slabs {
  /** Size of all slabs with a record in use. */
  heldBytes = 0
  #current: Slab = { buffer: Buffer.alloc(0), owner: this, usedBytes: 0 }
  #at = 0

  allocate(bytes: number): Buffer {
    if (bytes >= ownBufferBytesMin) return Buffer.allocUnsafeSlow(bytes)
    if (this.#at + bytes > this.#current.buffer.length) {
      this.#current = { buffer: Buffer.allocUnsafeSlow(slabBytes), owner: this, usedBytes: 0 }
      this.#at = 0
    }
    const at = this.#at
    this.#at = at + bytes
    return this.#current.buffer.subarray(at, at + bytes)
  }

  /** Counts the record that was allocated last as in use. @returns its slab; undefined if it has a buffer of its own */
  use(record: Uint8Array): Slab | undefined {
    const slab = this.#current
    if (record.length === 0 || record.buffer !== slab.buffer.buffer) return undefined
    if (slab.usedBytes === 0) this.heldBytes += slabBytes
    slab.usedBytes += record.length
    return slab
  }
}

/** Counts a record as no longer in use. @param slab as returned by `use` */
export function release(slab: Slab | undefined, record: Uint8Array): void {
  if (slab === undefined) return
  slab.usedBytes -= record.length
  if (slab.usedBytes === 0) slab.owner.heldBytes -= slabBytes
}
