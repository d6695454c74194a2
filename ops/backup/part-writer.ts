import type { KeyClasses } from '../../actors/ring/key-classes.ts'
import type { Key } from '../../model/key.ts'
import { isDeleted } from '../../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../../model/versions/siblings-codec.ts'
import type { BackupDirectory } from './backup-directory.ts'
import type { PartCut } from './manifest.ts'
import type { PartRecord } from './part-records.ts'
import { RecordTrees } from './record-trees.ts'
import type { SegmentHeader, WrittenSegment } from './segment-format.ts'
import { SegmentWriter } from './segment-writer.ts'

export type PartFigures = Pick<PartCut, 'records' | 'tombstones' | 'bytes' | 'trees' | 'segments'>

/** A partition of the parent cut. */
export interface PartBase {
  readonly segments: readonly WrittenSegment[]
  /** Ascending by key. */
  readonly records: AsyncGenerator<PartRecord>
  /** Whether a key was read from the cluster. For all others, the parent is up to date. */
  readonly isAsked: (key: Key) => boolean
}

/** Takes the records of one partition, ascending by key, and writes those that the parent does not have. */
export class PartWriter {
  readonly #writer: SegmentWriter
  readonly #trees: RecordTrees
  readonly #base: PartBase | undefined
  #held: PartRecord | undefined
  #isStarted = false
  #records = 0
  #tombstones = 0
  #bytes = 0

  constructor(
    directory: BackupDirectory,
    place: Omit<SegmentHeader, 'isDelta'>,
    classes: KeyClasses,
    base: PartBase | undefined
  ) {
    this.#writer = new SegmentWriter(directory, { ...place, isDelta: base !== undefined })
    this.#trees = new RecordTrees(classes)
    this.#base = base
  }

  /** See `SegmentWriter.added`. */
  get added(): string | undefined {
    return this.#writer.added
  }

  async add({ key, record }: PartRecord): Promise<void> {
    await this.#passBefore(key)
    const held = this.#held?.key === key ? this.#held : undefined
    this.#count(key, record)
    if (held !== undefined) {
      this.#held = await this.#nextHeld()
      if (digestOf(held.record) === digestOf(record)) return
    }
    await this.#writer.add({ key, record })
  }

  /** Call when all records up to this key are added. `isAsked` is not called for those keys afterwards. */
  async pass(last: Key): Promise<void> {
    await this.#passBefore(`${last}\0` as Key)
  }

  /** Call after the last record. */
  async finish(): Promise<PartFigures> {
    await this.#passBefore(undefined)
    const before = this.#base?.segments ?? []
    const figures = { records: this.#records, tombstones: this.#tombstones, bytes: this.#bytes, trees: this.#trees.roots }
    if (this.#writer.entries === 0 && (before.length > 0 || this.#records === 0)) {
      await this.#writer.abandon()
      return { ...figures, segments: before }
    }
    return { ...figures, segments: [...before, await this.#writer.finish()] }
  }

  async abandon(): Promise<void> {
    await this.#base?.records.return(undefined)
    await this.#writer.abandon()
  }

  /**
   * Handles the parent's records before `key` that the cluster did not send. Those that it was asked for no longer exist.
   * @param key undefined: to the end
   */
  async #passBefore(key: Key | undefined): Promise<void> {
    if (!this.#isStarted) {
      this.#isStarted = true
      this.#held = await this.#nextHeld()
    }
    for (let held = this.#held; held !== undefined; held = this.#held) {
      const { key: passed, record } = held
      if (key !== undefined && passed >= key) return
      if (this.#base!.isAsked(passed)) await this.#writer.add({ key: passed, record: undefined })
      else this.#count(passed, record)
      this.#held = await this.#nextHeld()
    }
  }

  async #nextHeld(): Promise<PartRecord | undefined> {
    if (this.#base === undefined) return undefined
    const { value, done } = await this.#base.records.next()
    return done === true ? undefined : value
  }

  #count(key: Key, record: Uint8Array): void {
    this.#trees.add(key, record)
    this.#records++
    this.#bytes += key.length + record.length
    if (isDeleted(decodeSiblings(record))) this.#tombstones++
  }
}
