import { createHash } from 'node:crypto'
import type { KeyClasses } from '../../actors/ring/key-classes.ts'
import { MalformedBytes } from '../../model/versions/dot-codec.ts'
import { BackupDirectory } from './backup-directory.ts'
import type { Manifest, PartCut } from './manifest.ts'
import { recordsOfPart } from './part-records.ts'
import { areRootsEqual, RecordTrees } from './record-trees.ts'
import { DamagedSegment } from './segment-format.ts'
import { entriesOf } from './segment-reader.ts'

/** One difference from what was written. */
export interface Damage {
  readonly cut: string
  /** Null if the manifest itself is damaged. */
  readonly partition: number | null
  readonly file: string
  readonly what: string
}

/** One partition of a cut, with the parts of the manifest that its check needs. */
export interface CutOfPart extends Pick<Manifest, 'id' | 'partitions'> {
  readonly classes: KeyClasses
  readonly part: PartCut
}

/** One partition in all cuts. Each segment belongs to a single partition, so no other job reads it. */
export interface PartCheck {
  /** Path of the backup. */
  readonly path: string
  /** Oldest first. */
  readonly cuts: readonly CutOfPart[]
}

export interface PartChecked {
  readonly damages: readonly Damage[]
  /** Hashes of the segments that were checked. */
  readonly seen: readonly string[]
  readonly records: number
  readonly bytes: number
}

/** Runs on a thread of the job pool, because hashing and checking every record keeps a core busy. */
export function checkPart(check: PartCheck): Promise<PartChecked> {
  return new PartCheckRun(new BackupDirectory(check.path)).run(check.cuts)
}

class PartCheckRun {
  readonly #directory: BackupDirectory
  readonly #damages: Damage[] = []
  /** Whether each segment is intact, by hash. Cuts share segments. */
  readonly #seen = new Map<string, boolean>()
  #records = 0
  #bytes = 0

  constructor(directory: BackupDirectory) {
    this.#directory = directory
  }

  async run(cuts: readonly CutOfPart[]): Promise<PartChecked> {
    for (const cut of cuts) await this.#verifyPart(cut)
    return { damages: this.#damages, seen: [...this.#seen.keys()], records: this.#records, bytes: this.#bytes }
  }

  async #verifyPart(cut: CutOfPart): Promise<void> {
    const { part } = cut
    let isSound = true
    for (const segment of part.segments) {
      const known = this.#seen.get(segment.hash)
      const sound = known ?? (await this.#verifySegment(cut, segment))
      this.#seen.set(segment.hash, sound)
      if (known === false)
        this.#found({
          cut: cut.id,
          partition: part.partition,
          file: this.#directory.segmentPath(segment.hash),
          what: 'it is damaged, as reported above'
        })
      isSound &&= sound
    }
    // The records of a damaged file cannot match the roots anyway.
    if (isSound) await this.#verifyRoots(cut)
  }

  async #verifySegment(cut: CutOfPart, { hash, bytes, entries }: PartCut['segments'][number]): Promise<boolean> {
    const { part } = cut
    const file = this.#directory.segmentPath(hash)
    const before = this.#damages.length
    const say = (what: string) => this.#found({ cut: cut.id, partition: part.partition, file, what })
    const digest = createHash('sha256')
    let count = 0
    try {
      const reading = { partition: part.partition, partitions: cut.partitions, hash: digest }
      const entriesRead = entriesOf(file, { ...reading, onDamage: ({ message }) => say(message) })
      for await (const { key, record } of entriesRead) {
        count++
        this.#bytes += key.length + (record?.length ?? 0)
      }
      if (this.#damages.length === before && digest.digest('hex') !== hash) say('its content does not match the hash in its name')
      if (this.#damages.length === before && count !== entries)
        say(`it has ${count} entries, but the manifest says ${entries} (${bytes} bytes)`)
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (error instanceof DamagedSegment) say(error.message)
      else if (code === 'ENOENT') say('it is missing')
      else if (code === 'EIO' || code === 'EACCES') say(`it cannot be read: ${(error as Error).message}`)
      else throw error
    }
    return this.#damages.length === before
  }

  async #verifyRoots(cut: CutOfPart): Promise<void> {
    const { part } = cut
    const say = (what: string) =>
      this.#found({ cut: cut.id, partition: part.partition, file: this.#directory.cutPath(cut.id), what })
    const trees = new RecordTrees(cut.classes)
    let records = 0
    for await (const { key, record } of recordsOfPart(this.#directory, part, cut.partitions)) {
      records++
      try {
        trees.add(key, record)
      } catch (error) {
        if (!(error instanceof MalformedBytes)) throw error
        say(`the record of key ${JSON.stringify(key.slice(0, 80))} cannot be read: ${error.message}`)
        return
      }
    }
    this.#records += records
    if (records !== part.records) say(`it has ${records} records, but the manifest says ${part.records}`)
    else if (!areRootsEqual(trees.roots, part.trees)) say('the Merkle root of its records differs from the one in the manifest')
  }

  #found(damage: Damage): void {
    this.#damages.push(damage)
  }
}
