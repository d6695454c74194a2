import { type KeyClasses, classesHash } from '../../actors/ring/key-classes.ts'
import { errorOf, isTemporaryError } from '../../api/requests/errors.ts'
import { printable } from '../../api/wording.ts'
import { fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { rangeOf } from '../../model/repair/known-ranges.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { pauseBetween } from '../retries.ts'
import { WorkFailure } from '../work-failure.ts'
import type { CutBegun, PartitionOpened } from './backup.ts'
import type { BackupDirectory } from './backup-directory.ts'
import type { CutRequests, PageRead, PageWanted } from './cut-requests.ts'
import type { Manifest, PartCut } from './manifest.ts'
import { PageSize } from './page-size.ts'
import { ParentRanges } from './parent-ranges.ts'
import { folded } from './part-folding.ts'
import { recordsOfPart } from './part-records.ts'
import { PartWriter } from './part-writer.ts'
import { areRootsEqual, classesOfCut } from './record-trees.ts'
import { unseenIn, type WriteSurvey } from './write-survey.ts'

export interface PartTerms {
  readonly requests: CutRequests
  readonly directory: BackupDirectory
  readonly clock: Clock
  readonly begun: CutBegun
  /** The latest survey of the run; a new one if that is `outdated`. */
  readonly survey: (outdated: WriteSurvey | undefined) => Promise<WriteSurvey>
  readonly classes: KeyClasses
  /** Undefined: read and write everything. */
  readonly parent: Manifest | undefined
  readonly bucket: string | undefined
  /** Whether hosts may stay unread even if they could hold the only copy of a write. */
  readonly isPartial: boolean
  /** Upper limit for one partition. Below it, the budgets of the hosts set the pace. */
  readonly bytesPerSecond: number
  /** Milliseconds without progress after which a partition is given up. */
  readonly patienceMs: number
  readonly signal: AbortSignal
  /** Called as records arrive. */
  readonly counted: (records: number, bytes: number) => void
  /** Called while a partition stays unreadable. */
  readonly waits: (why: string) => void
}

/** How often differing owners are compared again before all of them are read. */
const rechecksMax = 2
/** Failures of this many attempts are not worth a note. */
const quietAttempts = 3

/**
 * Reads one partition into segments. It reads a single owner if all roots are equal and no hints are waiting; otherwise it reads
 * and merges all of them.
 * @throws {WorkFailure} the partition cannot be read
 */
export async function backUpPart(terms: PartTerms, partition: number): Promise<PartCut> {
  const held = terms.parent?.parts[partition]
  // If segments of the parent cut were deleted, the partition is read from the cluster again.
  const before = held !== undefined && (await terms.directory.has(held.segments)) ? held : undefined
  const pass = new PartPass(terms, partition, before)
  try {
    const part = await complete(pass, terms, partition)
    return await folded(terms.directory, part, terms.begun.partitions, pass.added)
  } finally {
    await pass.close()
  }
}

/** Opens the partition for the pass, and again after each temporary failure. */
async function complete(pass: PartPass, terms: PartTerms, partition: number): Promise<PartCut> {
  const away = new Set<string>()
  let endMs = terms.clock.now() + terms.patienceMs
  let rechecks = 0
  let survey: WriteSurvey | undefined
  let outdated: WriteSurvey | undefined
  for (let attempt = 1; ; attempt++) {
    let why: string
    const { after } = pass
    const isLast = terms.clock.now() >= endMs
    try {
      survey = await terms.survey(outdated)
      const undelivered = undeliveredIn(survey, partition)
      const opened = await terms.requests.open(partition)
      const unread = [...new Set([...opened.unread, ...survey.silent])]
      // Writes in flight make owners differ for a moment.
      const isBusy = opened.trees === null && unread.length === 0 && isEmpty(undelivered)
      if (isBusy && rechecks++ < rechecksMax) {
        await pauseBetween(terms.clock, 1)
        continue
      }
      const tooMany = unread.length > terms.begun.unread_max
      if (!tooMany || (isLast && terms.isPartial && opened.unread.length < opened.owners.length)) {
        // A survey by an earlier release has not asked the other datacenters.
        for (const dc of survey.away ?? unseenIn(terms.begun)) away.add(dc)
        const { away: _, ...part } = await pass.read(opened, undelivered, unread)
        return away.size === 0 ? part : { ...part, away: [...away] }
      }
      why = `${unread.join(', ')} cannot be read, and may have the only copy of a write: start the hosts that are down, or use --partial`
    } catch (error) {
      if (!isTemporaryError(error)) throw error
      why = error.message
    }
    if (terms.signal.aborted) throw new Interrupted()
    if (pass.after !== after) {
      endMs = terms.clock.now() + terms.patienceMs
      attempt = 1
    } else if (isLast) throw new WorkFailure(`partition ${partition} could not be read: ${why}`)
    // Silent hosts may have returned or been removed, and those with hints may have left.
    outdated = survey
    if (attempt > quietAttempts) terms.waits(why)
    await pauseBetween(terms.clock, attempt)
  }
}

type Undelivered = Pick<PageWanted, 'hints' | 'owing'>

function undeliveredIn({ hints, owed = [] }: WriteSurvey, partition: number): Undelivered {
  return {
    hints: hints.flatMap(([keeper, target, partitions]) => (partitions.includes(partition) ? [[keeper, target] as const] : [])),
    owing: owed.flatMap(({ host, partitions }) => (partitions.includes(partition) ? host : []))
  }
}

function isEmpty({ hints, owing }: Undelivered): boolean {
  return hints.length + owing.length === 0
}

/** The work was interrupted by its signal. */
export class Interrupted extends Error {
  constructor() {
    super('interrupted')
    this.name = 'Interrupted'
  }
}

/**
 * One pass through a partition, in key order. Each page by itself has all writes to its keys from before the backup began. So the
 * cursor outlasts a failure, even if other owners are read afterwards.
 */
class PartPass {
  readonly #terms: PartTerms
  readonly #partition: number
  readonly #before: PartCut | undefined
  readonly #ranges: ParentRanges | undefined
  readonly #writer: PartWriter
  readonly #size: PageSize
  /** Hosts that some page lacks. */
  readonly #unread = new Set<string>()
  #isPartial = false
  #after: Key | undefined
  /** Whether the latest page would have a key if it existed. */
  #isAsked: (key: Key) => boolean = () => true

  /** @param before the partition in the parent cut */
  constructor(terms: PartTerms, partition: number, before: PartCut | undefined) {
    const { directory, classes, clock } = terms
    const { partitions } = terms.begun
    const base = before && {
      segments: before.segments,
      records: recordsOfPart(directory, before, partitions),
      isAsked: (key: Key) => this.#isAsked(key)
    }
    this.#terms = terms
    this.#partition = partition
    this.#before = before
    this.#ranges = before && new ParentRanges(recordsOfPart(directory, before, partitions))
    this.#writer = new PartWriter(directory, { partition, partitions }, classes, base)
    this.#size = new PageSize(clock)
  }

  /** The cursor: the writer has all records up to this key. */
  get after(): Key | undefined {
    return this.#after
  }

  /** See `SegmentWriter.added`. */
  get added(): string | undefined {
    return this.#writer.added
  }

  /** Reads from the cursor to the end. @throws {StoreError} if it is temporary, open the partition and call this again */
  async read(opened: PartitionOpened, undelivered: Undelivered, unread: readonly string[]): Promise<PartCut> {
    const { begun, parent, bucket, classes, clock, requests, signal, bytesPerSecond } = this.#terms
    const [partition, before] = [this.#partition, this.#before]
    const readable = opened.owners.filter(owner => !opened.unread.includes(owner))
    const trees = isEmpty(undelivered) ? opened.trees : null
    if (trees !== null && before !== undefined && parent !== undefined && bucket === undefined) {
      const isSameClasses = classesHash(classesOfCut(parent)) === classesHash(classes)
      if (isSameClasses && areRootsEqual(before.trees, trees))
        return { ...before, isProven: true, isUnchanged: true, unread, isPartial: unread.length > begun.unread_max }
    }
    const from = trees === null ? readable : readable.slice(0, 1)
    const wanted = { partition, epoch: opened.epoch, from, bucket, pieces: true, ...undelivered }
    const notRead = new Set(unread)
    do {
      if (signal.aborted) throw new Interrupted()
      const [startMs, after, pairsMax] = [clock.now(), this.#after, this.#size.pairs]
      const known = (await this.#ranges?.forPage(after, pairsMax)) ?? []
      const page = await this.#size.timed(requests.page({ ...wanted, after, pairsMax, known }))
      // The roots agreed without the damaged record: compare again, and read the other owners as well.
      if (page.corrupt.length > 0 && from.length < readable.length)
        throw errorOf(fault('unavailable', `partition ${partition} has damaged records on ${from.join(', ')}`))
      this.#noteGaps(page, notRead)
      this.#ranges?.adapt(known.length, page.same.length)
      this.#isAsked = key => !page.same.includes(rangeOf(known, key))
      const bytes = await this.#write(page)
      const pauseMs = (bytes * 1_000) / bytesPerSecond - (clock.now() - startMs)
      if (pauseMs > 0) await pause(clock, pauseMs)
    } while (this.#after !== undefined)
    const figures = await this.#writer.finish()
    const isProven = bucket === undefined && trees !== null && areRootsEqual(figures.trees, trees)
    return { partition, ...figures, isProven, isUnchanged: false, unread: [...this.#unread].sort(), isPartial: this.#isPartial }
  }

  /** Closes the files, and removes a segment that is not finished. */
  async close(): Promise<void> {
    await this.#ranges?.close()
    await this.#writer.abandon()
  }

  /** @param notRead hosts that were missed since the partition was last opened @throws {WorkFailure} a gap needs `--partial` */
  #noteGaps({ corrupt, oversized }: PageRead, notRead: Set<string>): void {
    checkPage(this.#terms, oversized)
    for (const name of corrupt) notRead.add(name)
    const areTooMany = notRead.size > this.#terms.begun.unread_max
    if (areTooMany && corrupt.length > 0 && !this.#terms.isPartial)
      throw new WorkFailure(
        `partition ${this.#partition} has damaged records on ${corrupt.join(', ')}, and they may be the only copies: run carillon repair --wait first, or omit them with --partial`
      )
    for (const name of notRead) this.#unread.add(name)
    this.#isPartial ||= areTooMany || oversized.length > 0
  }

  /** Moves the cursor. @returns the size of the page's records */
  async #write({ pairs, next }: PageRead): Promise<number> {
    for (const pair of pairs) await this.#writer.add(pair)
    if (next !== undefined) await this.#writer.pass(next)
    this.#after = next
    const bytes = pairs.reduce((sum, { key, record }) => sum + key.length + record.length, 0)
    this.#terms.counted(pairs.length, bytes)
    return bytes
  }
}

function checkPage({ isPartial }: PartTerms, oversized: readonly Key[]): void {
  if (oversized.length === 0 || isPartial) return
  const names = oversized.map(key => JSON.stringify(printable(key.slice(0, 80)))).join(', ')
  throw new WorkFailure(
    `the records of ${names} are too large to transfer: upgrade hosts that run 0.4.0 or older, merge the siblings of these keys, or use --partial`
  )
}
