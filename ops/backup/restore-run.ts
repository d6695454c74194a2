import { errorOf, RateLimited, StorageFull, StoreError } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { emptySiblings } from '../../model/versions/siblings.ts'
import { encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { JobRepair } from '../jobs/job-repair.ts'
import { LateChanges } from '../late-changes.ts'
import { pauseBetween, RatePace, stepRetries, withRetries } from '../retries.ts'
import type { UsersRestored } from '../users/users.ts'
import { WorkFailure } from '../work-failure.ts'
import type { CutBegun } from './backup.ts'
import type { BackupDirectory } from './backup-directory.ts'
import { type BucketStep, mergeSteps, mirrorSteps, setsProperties, takeStep } from './bucket-restore.ts'
import type { CutRequests } from './cut-requests.ts'
import { closeOpenRestores, endRestore, everywhere, repairJobs } from './open-restore.ts'
import { BadManifest, type Manifest } from './manifest.ts'
import { type PartRecord, recordsOfPart } from './part-records.ts'
import { differing, formOf, isHeld, type RestoredRecord, type RestoreOutcome, type RestoreTerms } from './restore-outcome.ts'
import { checkReadable, surplusKeys } from './surplus-keys.ts'
import { unseenIn } from './write-survey.ts'

export interface RestoreOptions {
  readonly isDry: boolean
  readonly asNew: boolean
  /** Whether the cluster ends equal to the cut: later values are replaced, and other keys deleted. */
  readonly isMirror?: boolean
  /** Whether keys that may have been deleted count as `obsolete`, and those that differ as `kept`, and not as `doubtful`. */
  readonly keepsDeleted?: boolean
  readonly bucket: string | undefined
  /** Whether a restore of all buckets includes the users. */
  readonly withUsers?: boolean
  readonly inFlightMax: number
  readonly bytesPerSecond: number
  /** Whether the restore stays open, because more cuts of that cluster will follow. */
  readonly staysOpen: boolean
  /** Called before the restore waits for requests that got no answer. */
  readonly onWait?: (ms: number) => void
}

export interface RestoreFigures extends Record<RestoreOutcome, number> {
  /** Processed records of the cut. */
  records: number
  bytes: number
  bucketsSet: number
  /** Buckets whose properties were left as they are. */
  bucketsKept: number
}

/** A record that was not restored as it is, or a key whose value a mirror discards. */
export interface NotRestored {
  readonly key: Key
  readonly outcome: RestoreOutcome
  readonly why: string
}

const batchBytesMax = 256 * 1024
/** Records in flight that a bucket's limit has refused before. Each takes a request of its own. */
const limitedInFlightMax = 16
const reported: ReadonlySet<RestoreOutcome> = new Set([
  'failed',
  'obsolete',
  'doubtful',
  'kept',
  'deleted',
  'replaced',
  'removed'
])
/** Stands for a key that the cut lacks. */
const noRecord = encodeSiblings(emptySiblings)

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
    doubtful: 0,
    kept: 0,
    minted: 0,
    replaced: 0,
    removed: 0,
    failed: 0
  }
  /** What happens to the properties of buckets. */
  readonly steps: BucketStep[] = []
  /** Hosts that did not learn that the restore is over. */
  unreached: readonly string[] = []
  /** Other datacenters that may have writes which a mirror has not seen. */
  unseenDatacenters: readonly string[] = []
  /** Undefined unless the users of the cut were restored. */
  users: UsersRestored | undefined
  /** Why consumer groups of the cut were not restored; undefined if all were. */
  groupsFailure: string | undefined
  /** Writes the pointers of jobs, which no backup has. */
  readonly jobs: JobRepair
  readonly #requests: CutRequests
  readonly #late: LateChanges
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
    this.jobs = new JobRepair(requests, clock)
    this.#late = new LateChanges(clock, options.onWait)
    this.#requests = requests.followedBy(this.#late)
    this.#directory = directory
    this.#clock = clock
    this.#options = options
    this.#onRefusal = onRefusal
    this.#bytesPerSecond = Math.max(1, options.bytesPerSecond / options.inFlightMax)
  }

  /**
   * It has succeeded if no record has `failed` or is `doubtful`.
   * @throws {StoreError} the cluster does not answer, or refuses; restored records are kept, and the restore stays open
   * @throws {WorkFailure} the cut does not fit the options, and nothing was changed; or all is restored but the pointers of jobs
   */
  async run(cut: Manifest, signal: AbortSignal): Promise<void> {
    const { isDry, staysOpen, isMirror = false, bucket = cut.bucket ?? undefined } = this.#options
    const misfit = misfitOf(cut, this.#options)
    if (misfit !== undefined) throw new WorkFailure(misfit)
    const begun = await this.#begin()
    // A cluster that cannot take the users says so before anything is written.
    if (!isDry) await this.#restoreUsers(cut, true)
    const terms = await this.#prepareBuckets(cut, begun, bucket)
    const open = (from: number, count: number) => this.#requests.openRestore(cut.cluster_id, from, count, bucket)
    if (!isDry) await everywhere(this.#clock, begun, open)
    try {
      await this.#restoreParts(cut.partitions, partition => this.#recordsOf(cut, partition), terms, signal)
    } catch (error) {
      // The surplus may be what fills the disks.
      if (isMirror && error instanceof StorageFull) await this.#removeSurplus(cut, begun, bucket, terms, signal)
      throw error
    }
    if (isMirror) await this.#removeSurplus(cut, begun, bucket, terms, signal)
    // A late record would lack the pointers of its jobs, and could undo the first writes of the users that are let in below.
    await this.#late.outlast(signal)
    if (!isDry && !signal.aborted) await repairJobs(this.jobs, [cut, begun], bucket, signal)
    if (signal.aborted) return
    if (!isDry) await this.#restoreGroups(cut, bucket)
    // Last, so that applications do not get in before their data.
    this.users = await this.#restoreUsers(cut, isDry)
    // The restore stays open until failed records are retried.
    if (isDry || this.figures.failed > 0) return
    if (this.figures.doubtful === 0) await this.#requests.leaveReceipt(cut, bucket)
    if (!staysOpen) this.unreached = await closeOpenRestores(this.#requests, this.#clock, begun, cut.cluster_id)
    await this.#late.outlast(signal)
    this.jobs.check()
  }

  #begin(): Promise<CutBegun> {
    return this.#retried(async () => {
      const begun = await this.#requests.begin()
      if (this.#options.isMirror !== true) return begun
      const { changing = [] } = begun
      if (changing.length > 0)
        throw errorOf(
          fault(
            'unavailable',
            `the ring is changing for ${changing.join(', ')}: run the restore with --mirror again once the change is complete`
          )
        )
      checkReadable(begun)
      // Earlier releases refuse this instead while the ring changes.
      await this.#requests.open(0)
      this.unseenDatacenters = unseenIn(begun)
      return begun
    })
  }

  /** A cluster that cannot take the groups still gets all else. */
  async #restoreGroups({ groups = [] }: Manifest, bucket: string | undefined): Promise<void> {
    try {
      for (const name of groups)
        if (name.bucket === (bucket ?? name.bucket)) await this.#retried(() => this.#requests.restoreGroup(name))
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      this.groupsFailure = error.message
    }
  }

  async #restoreUsers({ cluster_id, users }: Manifest, isDry: boolean): Promise<UsersRestored | undefined> {
    if (users === undefined || this.#options.bucket !== undefined || this.#options.withUsers !== true) return undefined
    return this.#retried(() => this.#requests.restoreUsers(cluster_id, users, isDry))
  }

  /** See `endRestore`. */
  async close(cut: Manifest): Promise<void> {
    this.unreached = await endRestore(this.#requests, this.#clock, cut)
  }

  /** Gives the buckets their properties. @returns the terms for their records, which a host accepts once it knows these */
  async #prepareBuckets(cut: Manifest, begun: CutBegun, only: string | undefined): Promise<RestoreTerms> {
    const { isDry, asNew, isMirror = false } = this.#options
    const history = await this.#retried(() => this.#requests.history(cut))
    const isForeign = cut.cluster_id !== begun.cluster_id
    const terms = {
      isDry,
      asNew,
      isMirror,
      isForeign,
      held: isForeign && !isMirror ? [...history.held, ...(await this.#heldOfLater(cut))] : history.held,
      endedMs: Date.parse(cut.ended),
      buckets: [],
      forms: []
    }
    // A cluster that cannot mirror says so before a bucket is changed.
    if (isMirror) await this.#retried(() => this.#requests.restore([], terms))
    const steps = isMirror ? mirrorSteps(cut, begun) : mergeSteps(cut, begun, history, asNew)
    for (const step of steps.filter(({ bucket }) => only === undefined || bucket === only)) {
      if (!isDry) await this.#retried(() => takeStep(this.#requests, step))
      this.steps.push(step)
      this.figures[setsProperties(step) ? 'bucketsSet' : 'bucketsKept']++
    }
    const changed = isDry ? [] : this.steps.filter(setsProperties)
    const buckets = changed.flatMap(({ bucket, wanted: { n } }) => (n === undefined ? [] : [[bucket, n] as const]))
    return { ...terms, buckets, forms: changed.map(({ bucket, wanted }) => formOf(bucket, wanted)) }
  }

  /** The buckets that this cluster has got from later cuts of their own. What they lack of this cut was deleted. */
  async #heldOfLater(cut: Manifest): Promise<string[]> {
    const held: string[] = []
    for (const id of (await this.#directory.cuts()).filter(each => each > cut.id)) {
      const later = await this.#directory.manifest(id).catch(unlessDamaged)
      if (later?.cluster_id !== cut.cluster_id || later.bucket === null || later.isPartial) continue
      const history = await this.#retried(() => this.#requests.history(later))
      if (isHeld(history.held, later.bucket)) held.push(later.bucket)
    }
    return held
  }

  async *#recordsOf(cut: Manifest, partition: number): AsyncGenerator<PartRecord> {
    const { bucket } = this.#options
    for await (const pair of recordsOfPart(this.#directory, cut.parts[partition]!, cut.partitions))
      if (bucket === undefined || pair.key.startsWith(`${bucket}\0`)) yield pair
  }

  async #removeSurplus(
    cut: Manifest,
    begun: CutBegun,
    bucket: string | undefined,
    terms: RestoreTerms,
    signal: AbortSignal
  ): Promise<void> {
    const sources = {
      requests: this.#requests,
      retried: this.#retried.bind(this),
      directory: this.#directory,
      clock: this.#clock
    }
    async function* deletesOf(partition: number): AsyncGenerator<PartRecord> {
      for await (const key of surplusKeys({ cut, begun, bucket, signal, ...sources }, partition)) yield { key, record: noRecord }
    }
    await this.#restoreParts(begun.partitions, deletesOf, terms, signal)
  }

  async #restoreParts(
    partitions: number,
    recordsOf: (partition: number) => AsyncIterable<PartRecord>,
    terms: RestoreTerms,
    signal: AbortSignal
  ): Promise<void> {
    let next = 0
    let failure: { readonly error: unknown } | undefined
    const isOver = (): boolean => signal.aborted || failure !== undefined
    const pace = new RatePace(this.#clock, signal, limitedInFlightMax)
    const work = async (): Promise<void> => {
      try {
        while (next < partitions && !isOver())
          for await (const pairs of batchesOf(recordsOf(next++))) {
            if (isOver()) return
            await this.#restoreBatch(pairs, terms, pace)
          }
      } catch (error) {
        failure ??= { error }
      }
    }
    await Promise.all(Array.from({ length: this.#options.inFlightMax }, work))
    if (failure !== undefined) throw failure.error
  }

  async #restoreBatch(pairs: readonly PartRecord[], terms: RestoreTerms, pace: RatePace): Promise<void> {
    let left = pairs
    for (let attempt = 1; left.length > 0; ) {
      const startMs = this.#clock.now()
      const asked = left
      const first = await this.#retried(() => this.#requests.restore(asked, terms))
      const outcomes = await Promise.all(
        first.map(async (restored, at) => (isLimited(restored) ? this.#restoreLimited(asked[at]!, terms, pace) : restored))
      )
      const full = outcomes.find(isOutOfRoom)
      const again: PartRecord[] = []
      for (const [index, restored] of outcomes.entries()) {
        const pair = asked[index]!
        if (isOutOfRoom(restored)) continue
        if (restored.mayRetry && !isLimited(restored) && attempt < stepRetries.attemptsMax) again.push(pair)
        else this.#count(pair, restored, terms)
      }
      if (full !== undefined) throw errorOf(fault('storage_full', `the restore has stopped, because ${full.why}. ${roomRemedy}`))
      const bytes = asked.reduce((sum, { key, record }) => sum + key.length + record.length, 0)
      const pauseMs = (bytes * 1_000) / this.#bytesPerSecond - (this.#clock.now() - startMs)
      if (pauseMs > 0) await pause(this.#clock, pauseMs)
      if (again.length > 0) await pauseBetween(this.#clock, attempt)
      // Hosts of earlier releases do not say that it was a bucket's limit which let only some writes through.
      if (again.length === asked.length) attempt++
      left = again
    }
  }

  /** Sends one record at a time, since a key with several values needs several writes in a row. */
  async #restoreLimited(pair: PartRecord, terms: RestoreTerms, pace: RatePace): Promise<RestoredRecord> {
    let last: RestoredRecord | undefined
    const ask = async (): Promise<RestoredRecord> => {
      last = (await this.#retried(() => this.#requests.restore([pair], terms)))[0]!
      if (isLimited(last)) throw errorOf({ ...last.refusal!, detail: last.why })
      return last
    }
    return pace.run(ask).catch((error: unknown) => {
      if (error instanceof RateLimited && last !== undefined) return last
      throw error
    })
  }

  #count({ key, record }: PartRecord, restored: RestoredRecord, { held }: RestoreTerms): void {
    const outcome = this.#outcomeOf(restored, isHeld(held, bucketOf(key)))
    if (record !== noRecord) {
      this.figures.records++
      this.figures.bytes += key.length + record.length
    } else if (outcome === 'known') return
    this.figures[outcome]++
    if (reported.has(outcome)) this.#onRefusal({ key, outcome, why: restored.why })
  }

  #outcomeOf({ outcome, why }: RestoredRecord, hasReceipt: boolean): RestoreOutcome {
    const { asNew, keepsDeleted = false } = this.#options
    if (outcome !== 'obsolete') return outcome
    if (why === differing.why) return asNew || keepsDeleted ? 'kept' : 'doubtful'
    return keepsDeleted || hasReceipt ? outcome : 'doubtful'
  }

  #retried<T>(ask: () => Promise<T>): Promise<T> {
    return withRetries(this.#clock, ask)
  }
}

const roomRemedy = 'Then run the restore again to continue, or end it with carillon restore --close'

function isLimited({ refusal }: RestoredRecord): boolean {
  return refusal?.code === 'rate_limited'
}

function isOutOfRoom({ refusal }: RestoredRecord): boolean {
  return refusal?.code === 'storage_full'
}

/** Why the cut cannot be restored with these options; undefined if it can. */
export function misfitOf(cut: Manifest, { bucket, isMirror }: RestoreOptions): string | undefined {
  if (cut.bucket !== null && bucket !== undefined && bucket !== cut.bucket)
    return `backup ${cut.id} holds only the bucket ${cut.bucket}, not ${bucket}: choose another backup with --cut`
  if (isMirror === true && cut.isPartial)
    return `backup ${cut.id} is partial, so --mirror would delete keys that are merely missing from the backup: choose another backup with --cut, or leave out --mirror`
  return undefined
}

async function* batchesOf(pairs: AsyncIterable<PartRecord>): AsyncGenerator<readonly PartRecord[]> {
  let batch: PartRecord[] = []
  let bytes = 0
  for await (const pair of pairs) {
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

/** A damaged cut must not keep an earlier one from being restored. */
function unlessDamaged(error: unknown): undefined {
  if (error instanceof BadManifest) return undefined
  throw error
}
