import { hash53 } from '../../../model/hash.ts'
import type { Counter, Metrics } from '../../../runtime/metrics/metrics.ts'
import type { RecordPage } from './record-page.ts'

/** A part of a page that is too large for the window. Its parts share `page`, and may arrive in any order, or twice. */
export interface PagePiece {
  /** The sender's number for the page, with the length and hash of its bytes. */
  readonly page: { readonly id: number; readonly length: number; readonly hash: number; readonly isDeflated: boolean }
  readonly offset: number
  readonly bytes: Uint8Array
}

/** Cuts a page into pieces, as the window lets them go. */
export class PageCutter {
  readonly #records: Uint8Array
  readonly #page: PagePiece['page']
  #offset = 0

  constructor(id: number, { records, isDeflated }: RecordPage) {
    this.#records = records
    this.#page = { id, length: records.length, hash: hash53(records), isDeflated }
  }

  get isDone(): boolean {
    return this.#offset === this.#records.length
  }

  next(bytesMax: number): PagePiece {
    const offset = this.#offset
    const bytes = this.#records.subarray(offset, offset + Math.ceil(bytesMax))
    this.#offset += bytes.length
    return { page: this.#page, offset, bytes }
  }
}

interface Assembly {
  /** By offset. */
  readonly pieces: Map<number, Uint8Array>
  bytes: number
  latestMs: number
}

/** Bytes of incomplete pages at one coordinator. It exceeds the largest record. */
const assembledBytesMax = 64 * 1024 * 1024
/** A page whose pieces have stopped coming for this long is dropped. */
const idleMsMax = 30_000

/** Puts pages together again. If one is dropped, its sender gets no confirmation, and sends the record again. */
export class PageAssembler {
  /** In the order of their latest pieces. */
  readonly #assemblies = new Map<string, Assembly>()
  readonly #dropped: Counter
  #bytes = 0

  constructor(metrics: Metrics) {
    this.#dropped = metrics.counter('shipments_incomplete_total', 'Large writes from other datacenters that arrived only in part')
  }

  /**
   * @param sender its address
   * @returns the page, if this piece completes it
   * @throws {Error} if the pieces do not make up the page
   */
  add(sender: string, { page, offset, bytes }: PagePiece, nowMs: number): RecordPage | undefined {
    // A sender that has restarted uses its numbers again.
    const name = `${sender} ${page.id} ${page.hash}`
    const assembly = this.#remove(name) ?? { pieces: new Map<number, Uint8Array>(), bytes: 0, latestMs: nowMs }
    assembly.bytes += bytes.length - (assembly.pieces.get(offset)?.length ?? 0)
    assembly.pieces.set(offset, bytes)
    assembly.latestMs = nowMs
    if (assembly.bytes >= page.length) {
      const records = Buffer.concat([...assembly.pieces].sort(([a], [b]) => a - b).map(([, piece]) => piece))
      if (hash53(records) !== page.hash) throw new Error('the reassembled pieces do not match their hash')
      return { records, isDeflated: page.isDeflated }
    }
    this.#assemblies.set(name, assembly)
    this.#bytes += assembly.bytes
    this.prune(nowMs)
    return undefined
  }

  prune(nowMs: number): void {
    for (const [name, { latestMs }] of this.#assemblies) {
      if (this.#bytes <= assembledBytesMax && nowMs - latestMs < idleMsMax) return
      this.#remove(name)
      this.#dropped.add()
    }
  }

  #remove(name: string): Assembly | undefined {
    const assembly = this.#assemblies.get(name)
    this.#assemblies.delete(name)
    this.#bytes -= assembly?.bytes ?? 0
    return assembly
  }
}
