import { BadRequest } from '../../api/client/errors.ts'
import type { Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { BucketType } from '../../model/mergeable/bucket-type.ts'
import { type Clock, pause } from '../../runtime/clock.ts'
import { settableProperties } from '../buckets/consistent-bucket.ts'
import type { UsersRestored } from '../users/users.ts'
import type { CutBegun } from './backup.ts'
import type { BackupDirectory } from './backup-directory.ts'
import { type CutRequests, isPassing, pauseBetween } from './cut-requests.ts'
import type { Manifest, PartCut } from './manifest.ts'
import { type PartRecord, recordsOfPart } from './part-records.ts'
import type { RestoredRecord, RestoreOutcome } from './restore-outcome.ts'

export interface RestoreOptions {
  readonly isDry: boolean
  readonly asNew: boolean
  readonly bucket: string | undefined
  /** Whether a restore of all buckets includes the users. */
  readonly withUsers?: boolean
  readonly inFlightMax: number
  readonly bytesPerSecond: number
  /** Whether the restore stays open, because more cuts of that cluster will follow. */
  readonly staysOpen: boolean
}

export interface RestoreFigures extends Record<RestoreOutcome, number> {
  /** Processed records of the cut. */
  records: number
  bytes: number
  bucketsSet: number
  /** Buckets that already had properties, which were kept. */
  bucketsKept: number
}

/** A record that was not restored as it is. */
export interface NotRestored {
  readonly key: Key
  readonly outcome: RestoreOutcome
  readonly why: string
}

const batchBytesMax = 256 * 1024
const attemptsMax = 6

/**
 * One restore, with figures that can be read while it runs. It can be run again to continue: records that are already present
 * stay as they are.
 */
export class RestoreRun {
  readonly figures: RestoreFigures = {
    records: 0,
    bytes: 0,
    bucketsSet: 0,
    bucketsKept: 0,
    new: 0,
    merged: 0,
    known: 0,
    deleted: 0,
    obsolete: 0,
    minted: 0,
    failed: 0
  }
  /** Hosts that did not learn that the restore is over. */
  unreached: readonly string[] = []
  /** Undefined unless the users of the cut were restored. */
  users: UsersRestored | undefined
  readonly #requests: CutRequests
  readonly #directory: BackupDirectory
  readonly #clock: Clock
  readonly #options: RestoreOptions
  readonly #onRefusal: (refusal: NotRestored) => void
  /** Upper limit for one partition. */
  readonly #bytesPerSecond: number

  constructor(
    requests: CutRequests,
    directory: BackupDirectory,
    clock: Clock,
    options: RestoreOptions,
    onRefusal: (refusal: NotRestored) => void
  ) {
    this.#requests = requests
    this.#directory = directory
    this.#clock = clock
    this.#options = options
    this.#onRefusal = onRefusal
    this.#bytesPerSecond = Math.max(1, options.bytesPerSecond / options.inFlightMax)
  }

  /** @throws {StoreError} the cluster does not answer, or refuses; restored records are kept, and the restore stays open */
  async run(cut: Manifest, signal: AbortSignal): Promise<void> {
    const { isDry, staysOpen } = this.#options
    const begun = await this.#retried(() => this.#requests.begin())
    // A cluster that cannot take the users says so before anything is written.
    if (!isDry) await this.#restoreUsers(cut, true)
    const buckets = await this.#setBuckets(cut, begun)
    if (!isDry) await this.#everywhere(begun, (from, count) => this.#requests.openRestore(cut.cluster_id, from, count))
    await this.#restoreParts(cut, begun, buckets, signal)
    // Last, so that applications do not get in before their data.
    if (!signal.aborted) this.users = await this.#restoreUsers(cut, isDry)
    // An interrupted restore will be continued, and failed records will be retried.
    if (!isDry && !signal.aborted && this.figures.failed === 0 && !staysOpen) await this.#close(cut, begun)
  }

  async #restoreUsers({ cluster_id, users }: Manifest, isDry: boolean): Promise<UsersRestored | undefined> {
    if (users === undefined || this.#options.bucket !== undefined || this.#options.withUsers !== true) return undefined
    return this.#retried(() => this.#requests.restoreUsers(cluster_id, users, isDry))
  }

  /** Ends the restore, complete or not. Floors may be raised again. */
  async close(cut: Manifest): Promise<void> {
    await this.#close(cut, await this.#retried(() => this.#requests.begin()))
  }

  async #close({ cluster_id }: Manifest, begun: CutBegun): Promise<void> {
    const unreached = new Set<string>()
    await this.#everywhere(begun, async (from, count) => {
      for (const host of await this.#requests.closeRestore(cluster_id, from, count)) unreached.add(host)
    })
    this.unreached = [...unreached].sort()
  }

  async #everywhere({ partitions }: CutBegun, ask: (from: number, count: number) => Promise<void>): Promise<void> {
    const count = Math.min(limits.restorePartitionsMax, partitions)
    for (let from = 0; from < partitions; from += count) await this.#retried(() => ask(from, Math.min(count, partitions - from)))
  }

  /** @returns [bucket, n] for the buckets whose n was set; a host must know these before it accepts their records */
  async #setBuckets(cut: Manifest, begun: CutBegun): Promise<readonly (readonly [string, number])[]> {
    const known: [string, number][] = []
    for (const [bucket, properties] of Object.entries(cut.buckets)) {
      if (this.#options.bucket !== undefined && bucket !== this.#options.bucket) continue
      if (Object.hasOwn(begun.buckets, bucket)) {
        this.figures.bucketsKept++
        if (begun.buckets[bucket]!.type === undefined && !this.#options.isDry) await this.#setType(bucket, properties.type)
        continue
      }
      this.figures.bucketsSet++
      if (this.#options.isDry) continue
      const settable = settableProperties(properties, begun.replicas)
      await this.#retried(() => this.#requests.bucketSet(bucket, settable))
      if (settable.n !== undefined) known.push([bucket, settable.n])
    }
    return known
  }

  /** A bucket that has keys, or properties that rule the type out, stays plain. Its records are then restored by their values. */
  async #setType(bucket: string, type: BucketType | undefined): Promise<void> {
    if (type === undefined) return
    try {
      await this.#retried(() => this.#requests.bucketSet(bucket, { type }))
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error
    }
  }

  async #restoreParts(
    cut: Manifest,
    begun: CutBegun,
    buckets: readonly (readonly [string, number])[],
    signal: AbortSignal
  ): Promise<void> {
    const waiting = [...cut.parts].reverse()
    const isForeign = cut.cluster_id !== begun.cluster_id
    let failure: { readonly error: unknown } | undefined
    const work = async (): Promise<void> => {
      for (let part = waiting.pop(); part !== undefined; part = waiting.pop()) {
        try {
          for await (const pairs of this.#batches(cut, part)) {
            if (signal.aborted || failure !== undefined) return
            await this.#restoreBatch(pairs, isForeign, buckets)
          }
        } catch (error) {
          failure ??= { error }
        }
      }
    }
    await Promise.all(Array.from({ length: this.#options.inFlightMax }, work))
    if (failure !== undefined) throw failure.error
  }

  async *#batches(cut: Manifest, part: PartCut): AsyncGenerator<readonly PartRecord[]> {
    const { bucket } = this.#options
    let batch: PartRecord[] = []
    let bytes = 0
    for await (const pair of recordsOfPart(this.#directory, part, cut.partitions)) {
      if (bucket !== undefined && !pair.key.startsWith(`${bucket}\0`)) continue
      const size = pair.key.length + pair.record.length
      if (batch.length > 0 && (batch.length === limits.restoreRecordsMax || bytes + size > batchBytesMax)) {
        yield batch
        batch = []
        bytes = 0
      }
      batch.push(pair)
      bytes += size
    }
    if (batch.length > 0) yield batch
  }

  async #restoreBatch(
    pairs: readonly PartRecord[],
    isForeign: boolean,
    buckets: readonly (readonly [string, number])[]
  ): Promise<void> {
    const { isDry, asNew } = this.#options
    let left = pairs
    for (let attempt = 1; left.length > 0; attempt++) {
      const startMs = this.#clock.now()
      const asked = left
      const outcomes = await this.#retried(() => this.#requests.restore({ pairs: asked, isDry, asNew, isForeign, buckets }))
      const again: PartRecord[] = []
      for (const [index, restored] of outcomes.entries()) {
        const pair = asked[index]!
        if (restored.mayRetry && attempt < attemptsMax) again.push(pair)
        else this.#count(pair, restored)
      }
      const bytes = asked.reduce((sum, { key, record }) => sum + key.length + record.length, 0)
      const pauseMs = (bytes * 1_000) / this.#bytesPerSecond - (this.#clock.now() - startMs)
      if (pauseMs > 0) await pause(this.#clock, pauseMs)
      if (again.length > 0) await pauseBetween(this.#clock, attempt)
      left = again
    }
  }

  #count({ key, record }: PartRecord, { outcome, why }: RestoredRecord): void {
    this.figures.records++
    this.figures.bytes += key.length + record.length
    this.figures[outcome]++
    if (outcome === 'failed' || outcome === 'obsolete' || outcome === 'deleted') this.#onRefusal({ key, outcome, why })
  }

  async #retried<T>(ask: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await ask()
      } catch (error) {
        if (!isPassing(error) || attempt === attemptsMax) throw error
        await pauseBetween(this.#clock, attempt)
      }
    }
  }
}
