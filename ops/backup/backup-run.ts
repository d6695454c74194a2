import type { GroupName } from '../../actors/feed/groups/group-protocol.ts'
import { classesHash } from '../../actors/ring/key-classes.ts'
import { printable } from '../../api/wording.ts'
import { isTemporaryError } from '../../api/requests/errors.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { CutBegun } from './backup.ts'
import { pauseBetween } from '../retries.ts'
import { WorkFailure } from '../work-failure.ts'
import { BackupJournal } from './backup-journal.ts'
import type { BackupDirectory } from './backup-directory.ts'
import { nextCutId } from './cut-choice.ts'
import type { CutRequests } from './cut-requests.ts'
import { awayDuring, type Manifest, type PartCut } from './manifest.ts'
import { backUpPart, Interrupted, type PartTerms } from './part-backup.ts'
import { classesOfCut } from './record-trees.ts'
import { byPart } from '../../model/table-parts.ts'

export interface BackupOptions {
  readonly isIncremental: boolean
  readonly isResumed: boolean
  readonly isPartial: boolean
  readonly bucket: string | undefined
  /** Whether a cut of all buckets includes the users. */
  readonly withUsers?: boolean
  /** Limit on partitions in progress at once. */
  readonly inFlightMax: number
  readonly bytesPerSecond: number
  readonly patienceMs: number
}

export const backupDefaults: BackupOptions = Object.freeze({
  isIncremental: false,
  isResumed: false,
  isPartial: false,
  bucket: undefined,
  withUsers: true,
  inFlightMax: 4,
  bytesPerSecond: 32 * 1024 * 1024,
  patienceMs: 60_000
})

/** For the requests before the first partition. */
const attemptsMax = 6

export interface BackupFigures {
  /** Partitions that are complete. */
  done: number
  partitions: number
  /** Completed partitions that are unchanged since the parent cut. */
  unchanged: number
  /** Records that this run has read from the cluster. */
  read: number
  readBytes: number
}

/** The backup's directory has no room. Programs see the code of the file system. */
export class BackupDiskFull extends Error {
  readonly code: string

  constructor(code: string, { path, unfinished }: BackupDirectory, { done, partitions }: BackupFigures, cause: unknown) {
    const what = `the disk of ${path} is ${code === 'EDQUOT' ? 'over its quota' : 'full'} after ${done} of ${partitions} partitions`
    const remedy = `free up space there and run the backup again${done === 0 ? '' : ' with --resume'}, or empty ${unfinished} and run carillon backup prune`
    super(`${what}, so this backup is incomplete; earlier ones are intact: ${remedy}`, { cause })
    this.name = 'BackupDiskFull'
    this.code = code
  }
}

/** One cut of a cluster, with figures that can be read while it runs. */
export class BackupRun {
  readonly figures: BackupFigures = { done: 0, partitions: 0, unchanged: 0, read: 0, readBytes: 0 }
  readonly #requests: CutRequests
  readonly #directory: BackupDirectory
  readonly #clock: Clock
  readonly #options: BackupOptions
  readonly #say: (line: string) => void

  constructor(
    requests: CutRequests,
    directory: BackupDirectory,
    clock: Clock,
    options: BackupOptions,
    say: (line: string) => void
  ) {
    this.#requests = requests
    this.#directory = directory
    this.#clock = clock
    this.#options = options
    this.#say = say
  }

  /**
   * @returns the cut, complete and on disk
   * @throws {Interrupted} the signal aborted the run; completed partitions are kept
   * @throws {WorkFailure} a partition cannot be read
   * @throws {BackupDiskFull} completed partitions are kept
   */
  async run(signal: AbortSignal): Promise<Manifest> {
    try {
      return await this.#run(signal)
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      throw code === 'ENOSPC' || code === 'EDQUOT' ? new BackupDiskFull(code, this.#directory, this.figures, error) : error
    }
  }

  async #run(signal: AbortSignal): Promise<Manifest> {
    const { bucket, isResumed } = this.#options
    await this.#directory.prepare()
    const beganMs = this.#clock.wallMs()
    const begun = await this.#retried(() => this.#requests.begin(), signal)
    this.figures.partitions = begun.partitions
    const wantsUsers = bucket === undefined && this.#options.withUsers === true
    const users = wantsUsers ? await this.#retried(() => this.#requests.users(), signal) : undefined
    if (wantsUsers && users === undefined)
      this.#say('warning: the backup will not include users, because a host runs an earlier release')
    const groups = await this.#groups(signal)
    const journal = isResumed ? await this.#resume(begun) : undefined
    const parent = journal === undefined ? await this.#parentFor(begun) : await this.#parentOf(journal)
    const head = {
      cluster_id: begun.cluster_id,
      partitions: begun.partitions,
      bucket: bucket ?? null,
      parent: parent?.id ?? null,
      classes: classesHash(classesOfCut(begun))
    }
    const own =
      journal ??
      (await BackupJournal.begin(this.#directory, {
        id: await nextCutId(this.#directory, beganMs, this.#say),
        began: new Date(beganMs).toISOString(),
        ...head
      }))
    for (const part of own.parts.values()) this.#countDone(part)
    await this.#readAll(this.#terms(begun, parent, signal), own)
    if (signal.aborted) throw new Interrupted()
    const parts = Array.from({ length: begun.partitions }, (_, partition) => own.parts.get(partition)!)
    if (!(await this.#directory.has(parts.flatMap(part => part.segments))))
      throw new WorkFailure('files of this backup were deleted while it ran, so it is incomplete: run it again')
    const cut: Manifest = {
      version: 1,
      id: own.head.id,
      parent: parent?.id ?? null,
      cluster: begun.cluster,
      cluster_id: begun.cluster_id,
      partitions: begun.partitions,
      replicas: begun.replicas,
      hosts: begun.hosts,
      buckets: begun.buckets,
      ...(users && { users }),
      ...(groups.length > 0 && { groups }),
      bucket: bucket ?? null,
      began: own.head.began,
      ended: new Date(this.#clock.wallMs()).toISOString(),
      isPartial: parts.some(part => part.isPartial),
      parts
    }
    await this.#directory.writeManifest(cut)
    await own.remove()
    for (const dc of awayDuring(cut))
      this.#say(
        `warning: hosts of the datacenter ${printable(dc)} are not answering, so the backup may be missing writes that were made there`
      )
    // The cluster may have lost data while a backup was interrupted.
    if (!isResumed && !(await this.#requests.leaveReceipt(cut)))
      this.#say(
        'warning: too few hosts have recorded the backup, so a restore into this cluster cannot tell deleted keys from lost ones'
      )
    return cut
  }

  /** Any host may get a request, also one that is just starting or stopping. */
  async #retried<T>(ask: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const endMs = this.#clock.now() + this.#options.patienceMs
    for (let attempt = 1; ; attempt++) {
      try {
        return await ask()
      } catch (error) {
        if (!isTemporaryError(error) || attempt === attemptsMax || this.#clock.now() >= endMs) throw error
      }
      if (signal.aborted) throw new Interrupted()
      await pauseBetween(this.#clock, attempt)
    }
  }

  /** Groups need a quorum, but a cut of the records is still worth having without one. */
  async #groups(signal: AbortSignal): Promise<readonly GroupName[]> {
    try {
      const groups = await this.#retried(() => this.#requests.groups(), signal)
      return groups.filter(({ bucket }) => bucket === (this.#options.bucket ?? bucket))
    } catch (error) {
      if (!isTemporaryError(error)) throw error
      this.#say(`warning: the backup will not include consumer groups: ${error.message}`)
      return []
    }
  }

  /** Tells the hosts the time of a good cut, for their metrics, unless it is partial or holds one bucket. */
  async report(cut: Manifest): Promise<void> {
    if (cut.bucket !== null || cut.isPartial) return
    await this.#requests
      .end(this.#clock.wallMs() - Date.parse(cut.began))
      .catch((error: Error) =>
        this.#say(`warning: the backup is complete, but metrics will not show it: ${printable(error.message)}`)
      )
  }

  async #readAll(terms: PartTerms, journal: BackupJournal): Promise<void> {
    const waiting = Array.from({ length: terms.begun.partitions }, (_, partition) => partition)
      .filter(partition => !journal.parts.has(partition))
      .sort(byPart)
      .reverse()
    let failure: { readonly error: unknown } | undefined
    const work = async (): Promise<void> => {
      for (let partition = waiting.pop(); partition !== undefined; partition = waiting.pop()) {
        if (terms.signal.aborted || failure !== undefined) return
        try {
          const part = await backUpPart(terms, partition)
          await journal.add(part)
          this.#countDone(part)
        } catch (error) {
          failure ??= { error }
        }
      }
    }
    await Promise.all(Array.from({ length: this.#options.inFlightMax }, work))
    if (failure !== undefined) throw failure.error
  }

  #countDone({ isUnchanged }: PartCut): void {
    this.figures.done++
    if (isUnchanged) this.figures.unchanged++
  }

  #terms(begun: CutBegun, parent: Manifest | undefined, signal: AbortSignal): PartTerms {
    const { bucket, isPartial, inFlightMax, bytesPerSecond, patienceMs } = this.#options
    let hasWaited = false
    let latest = begun
    let renewal: Promise<CutBegun> | undefined
    return {
      requests: this.#requests,
      directory: this.#directory,
      clock: this.#clock,
      begun,
      survey: async outdated => {
        if (outdated === latest) latest = await (renewal ??= this.#requests.begin().finally(() => (renewal = undefined)))
        return latest
      },
      classes: classesOfCut(begun),
      parent,
      bucket,
      isPartial,
      bytesPerSecond: Math.max(1, bytesPerSecond / inFlightMax),
      patienceMs,
      signal,
      waits: why => {
        if (!hasWaited) this.#say(`waiting for up to ${patienceMs / 1_000} s: ${printable(why)}`)
        hasWaited = true
      },
      counted: (records, bytes) => {
        this.figures.read += records
        this.figures.readBytes += bytes
      }
    }
  }

  async #resume(begun: CutBegun): Promise<BackupJournal> {
    const journal = await BackupJournal.resume(this.#directory)
    const { head } = journal
    const wrong =
      head.cluster_id !== begun.cluster_id || head.partitions !== begun.partitions
        ? 'belongs to another cluster'
        : head.bucket !== (this.#options.bucket ?? null)
          ? `covers ${head.bucket === null ? 'all buckets' : `bucket ${head.bucket}`}`
          : head.classes !== classesHash(classesOfCut(begun))
            ? 'began before a bucket’s n was changed'
            : undefined
    if (wrong === undefined) {
      this.#say(`continuing backup ${head.id}: ${journal.parts.size} of ${begun.partitions} partitions are complete`)
      return journal
    }
    throw new WorkFailure(`the interrupted backup ${head.id} ${wrong}: start a new backup, without --resume`)
  }

  #parentOf({ head }: BackupJournal): Promise<Manifest | undefined> {
    return head.parent === null ? Promise.resolve(undefined) : this.#directory.manifest(head.parent)
  }

  /** The latest cut of the same cluster, partitions and bucket. */
  async #parentFor(begun: CutBegun): Promise<Manifest | undefined> {
    if (!this.#options.isIncremental) return undefined
    for (const id of (await this.#directory.cuts()).toReversed()) {
      const cut = await this.#directory.manifest(id)
      const isSame = cut.cluster_id === begun.cluster_id && cut.partitions === begun.partitions
      if (isSame && cut.bucket === (this.#options.bucket ?? null)) return cut
    }
    this.#say('there is no earlier backup of this cluster: reading all records')
    return undefined
  }
}
