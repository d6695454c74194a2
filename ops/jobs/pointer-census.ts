import { parkedPrefix, pointersFrom } from '../../model/jobs/job-pointer.ts'
import { jobAt } from '../../model/jobs/job-record.ts'
import { pageRounds, PointerSpans } from '../../model/jobs/pointer-spans.ts'
import { limits } from '../../model/limits.ts'
import { type FollowedPointer, type JobPages, type ListedPointer, pageKeysMax } from './job-pages.ts'

/** A pointer may arrive this long after its time, so the next count lists these times again. */
const lagMs = 15_000
/**
 * Most pages of tombstones that one count skips: in times that it has listed before, in those that it has not, and in the newest
 * ones if it does not get there. Lower: a restored job is counted later, and a host that has just started needs more counts.
 */
const skippedPagesMax = { again: 2, onwards: 32, newest: 8 }
/** Share of a count's time that is kept for the newest times. */
const newestShare = 0.4

/** How far the counts have come. Keys are text with one character for each byte. */
interface Progress {
  /** All keys before this one were listed at least once. */
  readonly listedTo: string
  /** Where the next look for late and restored pointers begins. */
  readonly againFrom: string
  /** The oldest pointers that were found, with all before `listedTo`; at most `limits.jobsCountedMax`. */
  readonly pointers: readonly ListedPointer[]
  /** Whether tombstones kept the last count from the end. The next one then lists nothing twice. */
  readonly isBehind: boolean
}

export interface CensusTerms {
  readonly pages: JobPages
  readonly wallMs: number
  /** The share of the count's time that is left; 0 or less if none is. */
  timeLeft(): number
}

/**
 * Finds the oldest due or parked pointers of one bucket, count after count. It remembers how far it has listed and what it has
 * found, so that it need not skip the tombstones of all finished jobs each time.
 */
export class PointerCensus {
  readonly #prefix: string
  #progress: Progress

  constructor(kind: 'due' | 'parked') {
    this.#prefix = kind === 'due' ? '' : parkedPrefix
    this.#progress = { listedTo: this.#keyAt(0), againFrom: this.#keyAt(0), pointers: [], isBehind: false }
  }

  /** It keeps its progress if it fails. @throws {StoreError} */
  async take(terms: CensusTerms): Promise<{ rows: readonly FollowedPointer[]; more: boolean }> {
    const isDue = this.#prefix === ''
    const end = isDue ? pointersFrom(terms.wallMs + 1) : `${parkedPrefix}~`
    const settled = this.#keyAt(terms.wallMs - lagMs)
    const count = new Count(terms, this.#progress, settled)
    try {
      if (!this.#progress.isBehind) await count.listAgain()
      await count.followRemembered()
      await count.listOnwards(end, isDue ? newestShare : 0)
      if (isDue) await count.listNewest()
    } finally {
      this.#progress = count.progress(this.#keyAt(0), settled)
    }
    const rows = oldestFirst(count.rows.values())
    const more = count.listedTo < end || count.remembered.size > 0 || rows.length > limits.jobsCountedMax
    return { rows: rows.slice(0, limits.jobsCountedMax), more }
  }

  #keyAt(wallMs: number): string {
    return this.#prefix + pointersFrom(wallMs)
  }
}

/** One count. It works on a copy of the progress, since two may run at once. */
class Count {
  readonly rows = new Map<string, FollowedPointer>()
  /** The pointers of earlier counts that this one has not looked at. */
  readonly remembered: Map<string, ListedPointer>
  listedTo: string
  #againFrom: string
  #isAgainComplete = false
  readonly #terms: CensusTerms

  /** @param settled is before `listedTo` only if the clock was set back */
  constructor(terms: CensusTerms, { listedTo, againFrom, pointers }: Progress, settled: string) {
    this.#terms = terms
    this.listedTo = lowest(listedTo, settled)
    this.#againFrom = againFrom
    this.remembered = new Map(pointers.filter(({ pointer }) => pointer < settled).map(each => [each.pointer, each]))
  }

  /** Without many tombstones, this covers all that earlier counts have listed. */
  async listAgain(): Promise<void> {
    for (let left = skippedPagesMax.again; left > 0 && this.#againFrom < this.listedTo && this.#mayList(); ) {
      const { next, isShort } = await this.#list(this.#againFrom, this.listedTo)
      this.#againFrom = next ?? this.listedTo
      if (isShort) left--
    }
    this.#isAgainComplete = this.#againFrom >= this.listedTo
  }

  /** The record shows whether a job has finished, so this needs no listing. */
  async followRemembered(): Promise<void> {
    while (this.remembered.size > 0 && this.#terms.timeLeft() > 0)
      for (const row of await this.#terms.pages.withRecords([...this.remembered.values()].slice(0, pageKeysMax))) {
        this.remembered.delete(row.pointer)
        if (jobAt(row.known.record, row.pointer) !== undefined) this.rows.set(row.pointer, row)
      }
  }

  /** @param keptShare the share of the time that it leaves, if it meets many tombstones */
  async listOnwards(end: string, keptShare: number): Promise<void> {
    for (let left = skippedPagesMax.onwards; left > 0 && this.listedTo < end && this.#mayList(); ) {
      const { next, isShort } = await this.#list(this.listedTo, end)
      this.listedTo = next ?? end
      if (isShort) left = this.#terms.timeLeft() > keptShare ? left - 1 : 0
    }
  }

  /** Covers as much as it can of what `listOnwards` has left. */
  async listNewest(): Promise<void> {
    const spans = new PointerSpans(this.listedTo, this.#terms.wallMs + 1)
    for (let page = spans.next; page !== undefined; page = spans.next) {
      if (spans.skippedPages === skippedPagesMax.newest || !this.#mayList(page.to)) return
      const { next, isShort } = await this.#list(page.from, page.to, page.rounds)
      if (isShort && next !== undefined) spans.skip(next)
      else spans.advance(next)
    }
    this.listedTo = pointersFrom(this.#terms.wallMs + 1)
  }

  progress(first: string, settled: string): Progress {
    const found = oldestFirst([...this.rows.values(), ...this.remembered.values()])
    const listedTo = lowest(lowest(this.listedTo, settled), found[limits.jobsCountedMax]?.pointer ?? settled)
    const pointers = found
      .slice(0, limits.jobsCountedMax)
      .filter(({ pointer }) => pointer < settled)
      .map(({ pointer, key, job, etag, context }) => ({ pointer, key, job, etag, context }))
    const againFrom = this.#isAgainComplete || this.#againFrom >= listedTo ? first : this.#againFrom
    return { listedTo, againFrom, pointers, isBehind: this.listedTo < settled && this.#hasRoomBefore(this.listedTo) }
  }

  /** Pointers from `end` on do not count, since older ones take their places. */
  #hasRoomBefore(end: string): boolean {
    return [...this.rows.keys()].filter(pointer => pointer < end).length < limits.jobsCountedMax
  }

  #mayList(end = this.listedTo): boolean {
    return this.#hasRoomBefore(end) && this.#terms.timeLeft() > 0
  }

  async #list(from: string, to: string, rounds = pageRounds): Promise<{ next: string | undefined; isShort: boolean }> {
    const { rows, next } = await this.#terms.pages.followSpan({ from, to, rounds })
    for (const pointer of this.remembered.keys()) if (pointer >= from && pointer < (next ?? to)) this.remembered.delete(pointer)
    for (const row of rows) this.rows.set(row.pointer, row)
    return { next, isShort: rows.length < pageKeysMax / 2 }
  }
}

function lowest(one: string, other: string): string {
  return one < other ? one : other
}

function oldestFirst<T extends ListedPointer>(pointers: Iterable<T>): T[] {
  return [...pointers].sort((one, other) => (one.pointer < other.pointer ? -1 : 1))
}
