import type { SegmentName } from './log-segment.ts'
import { readSegment, segmentContent, type SegmentContent } from './segment-reader.ts'

/** Learns of damage in the log. Each text names a file and a place in it. */
export interface DamageListener {
  /** Flushed writes are lost. This is called while the file still shows that. If it throws, the file stays as it is. */
  lost(damage: readonly string[]): void
  /** A file was damaged, but no write is lost. */
  repaired(damage: readonly string[]): void
  /** A recovery has ended, and has renamed the files that lost writes. */
  recovered(): void
}

export interface SealedContent {
  readonly content: SegmentContent
  /** What was wrong with the file. */
  readonly repaired: readonly string[]
}

/**
 * Reads sealed segments for the table writer, one at a time. A data thread keeps a segment's records in memory until they are in
 * the table, so it is asked for a copy if the file is damaged. If the thread has ended, its log is left to recovery from there on.
 */
export class SealedSegments {
  /** Threads that have ended and are not recovered yet, with whether one of their segments was left to recovery. */
  readonly #ended = new Map<number, boolean>()
  #awaited: { readonly thread: number; readonly take: (copy: Uint8Array | undefined) => void } | undefined
  #isClosed = false

  /** @returns undefined if the segment is left to recovery */
  async read(path: string, name: SegmentName, sealedBytes: number, askForCopy: () => void): Promise<SealedContent | undefined> {
    const { thread } = name
    if (this.#ended.get(thread) === true) return undefined
    const found = await readSegment(path, name, { sealedBytes })
    if (found.damage.length === 0) return { content: found, repaired: found.flaws }
    const copy = await this.#copyFrom(thread, askForCopy)
    if (copy === undefined) {
      this.#ended.set(thread, true)
      return undefined
    }
    const content = await segmentContent(Buffer.from(copy), path, name, { sealedBytes: copy.length })
    if (content.damage.length > 0) throw new Error(`${content.damage.join('; ')}, also in memory`)
    return { content, repaired: found.damage }
  }

  async #copyFrom(thread: number, ask: () => void): Promise<Uint8Array | undefined> {
    if (this.#isClosed || this.#ended.has(thread)) return undefined
    return await new Promise(take => {
      this.#awaited = { thread, take }
      ask()
    })
  }

  takeCopy(copy: Uint8Array | undefined): void {
    this.#awaited?.take(copy)
    this.#awaited = undefined
  }

  threadEnded(thread: number): void {
    if (!this.#ended.has(thread)) this.#ended.set(thread, false)
    if (this.#awaited?.thread === thread) this.takeCopy(undefined)
  }

  threadRecovered(thread: number): void {
    this.#ended.delete(thread)
  }

  close(): void {
    this.#isClosed = true
    this.takeCopy(undefined)
  }
}
