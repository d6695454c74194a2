import { existsSync } from 'node:fs'
import type { SegmentName } from './log-segment.ts'
import { readSealedSegment, segmentContent, type SegmentContent } from './segment-reader.ts'
import { segmentVerdict, type SegmentVerdict } from './segment-verdict.ts'
import { replaceFile } from '../directory/durable-file.ts'

/** Learns of damage in the log. Each text names a file and a place in it. */
export interface DamageListener {
  /** Flushed writes are lost. This is called while the file still shows that. If it throws, the file stays as it is. */
  lost(damage: readonly string[]): void
  /** A file was damaged, but no write is lost. */
  repaired(damage: readonly string[]): void
  /** Writes were only in memory when their thread ended, and their segments could not be written again. */
  unsaved?(failures: readonly string[]): void
  /** A recovery has ended, and has renamed the files that lost writes. */
  recovered(): void
}

export interface SealedContent {
  readonly content: SegmentContent
  /** What was wrong with the file. */
  readonly faults: readonly string[]
  readonly verdict: SegmentVerdict
}

/** Longer than a segment's header, so recovery takes it for a segment that has lost all its writes. */
export const substitute =
  'This segment of the commit log was removed while its host ran, before its writes had reached the table.\n'

/**
 * Reads sealed segments for the table writer, one at a time. A data thread keeps a segment's records in memory until they are in
 * the table, so it is asked for a copy if `segmentVerdict` says so.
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
    const found = await readSealedSegment(path, name, sealedBytes)
    const faults = [...found.damage, ...found.flaws]
    const verdict = segmentVerdict(found, this.#isClosed || this.#ended.has(thread) ? 'ended' : 'running')
    if (verdict.records === 'file') return { content: found, faults, verdict }
    const copy = verdict.records === 'memory' ? await this.#copyFrom(thread, askForCopy) : undefined
    if (copy === undefined) {
      // The thread may have ended while it was asked.
      if (segmentVerdict(found, 'ended').file === 'substitute' && !existsSync(path)) replaceFile(path, substitute)
      this.#ended.set(thread, true)
      return undefined
    }
    const content = await segmentContent(Buffer.from(copy), path, name, { sealedBytes: copy.length })
    if (content.damage.length > 0) throw new Error(`${content.damage.join('; ')}, and the copy in memory is damaged too`)
    return { content, faults, verdict }
  }

  async #copyFrom(thread: number, ask: () => void): Promise<Uint8Array | undefined> {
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
