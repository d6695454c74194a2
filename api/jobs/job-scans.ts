import { type CausalContext, decodeContext } from '../../model/causal-context.ts'
import { parkedPrefix, pointersFrom, timeOf } from '../../model/jobs/job-pointer.ts'
import { pageRounds, PointerSpans, type SpanPage } from '../../model/jobs/pointer-spans.ts'
import { limits } from '../../model/limits.ts'
import { pause, untilNextMs } from '../../runtime/time/clock.ts'
import { Bucket, rawBytes } from '../client/bucket.ts'
import { targetOf } from '../../model/jobs/envelope.ts'
import { type AttemptHost, isLasting } from './job-attempt.ts'
import type { Lead } from './job-visit.ts'
import { PointerWatch } from './pointer-watch.ts'

const pollMs = 500
/** A poll also covers this much time before the last one, since a pointer arrives a moment after its time was chosen. */
const lagMs = 2_000
/** After this many polls without a job, a worker waits for events instead. It polls again after `silenceMsMax` at the latest. */
const idlePollsMin = 4
const silenceMsMax = 300_000
/** The pause between two sweeps. It grows if they are slow, as with a backlog of jobs that others handle. */
const sweepMs = 15_000
const sweepMsMax = 300_000
const sweepPauseFactor = 20
/** Most pages of tombstones that the first sweep skips, and each later one. Lower: old jobs are found later while a host is down. */
const firstSkippedPagesMax = 64
const skippedPagesMax = 8
/** Tombstones of this age are not being purged. After a pass has met such, the next one begins this long after it. */
const unpurgedMs = 120_000
/** Parked pointers that one sweep checks. */
const parkedPerSweep = 16
/** Their page is small, so it takes more rounds to skip as many tombstones. */
const parkedRounds = 5
/** A page has this many pointers for each place of the worker, and at least `pageMin`. */
const pagePerPlace = 16
const pageMin = 256
/** After this many visits to jobs that others have taken, a page is out of date. */
const collisionsMax = 16

/** What scans need of their worker. */
export interface ScanHost extends AttemptHost {
  readonly stopped: AbortSignal
  /** Number of visits so far that found their job taken or gone. */
  readonly collisions: number
  /** Number of visits so far, without those to parked jobs. */
  readonly visited: number
  /** Resolves once the worker has room for another. */
  take(lead: Lead): Promise<void>
  /** A pointer that a poll had listed is gone. */
  unlisted(pointer: string): void
}

/** One poll or sweep. */
interface Scan {
  /** Names for which an earlier scan of this kind still runs. */
  readonly behind: Set<string>
  /** The time up to which it covers the jobs of a name. */
  toMs(name: string): number
  /** It stops once its pass has skipped this many pages. */
  readonly skippedPagesMax?: number | undefined
  /** Called with each page. @param isLast whether the page reaches the end of the scan */
  onPage?(leads: readonly Lead[], isLast: boolean): void
  onDone?(name: string): void
}

interface LeadPage {
  readonly leads: Lead[]
  /** The first key after the page; undefined at the end of the range. */
  readonly next: string | undefined
  /** Whether it is far from full. If more follows, tombstones have ended it. */
  readonly isShort: boolean
}

/**
 * Finds the pointers that are due. Polls cover only the last moments, so the tombstones of finished jobs do not slow them. Sweeps
 * cover all earlier times: a backlog, and pointers that arrived late or were restored. If tombstones pile up, one pass over those
 * times takes several sweeps, each of which also covers the time since the last. All names share a listing, until the jobs of one
 * have to wait for places. That name then goes on by itself, so that its backlog hides no other jobs.
 */
export class JobScans {
  readonly #host: ScanHost
  readonly #pointers: Bucket<Uint8Array>
  readonly #watch: PointerWatch
  /** For each name, polls begin at this time, and sweeps end there. */
  readonly #bordersMs = new Map<string, number>()
  /** For each name, the time at which its last sweep ended. */
  readonly #sweptMs = new Map<string, number>()
  /** The latest pass over all earlier times. It keeps its place after a failure. */
  #pass: { readonly spans: PointerSpans; readonly begunMs: number } | undefined
  #skippedPagesMax = firstSkippedPagesMax
  readonly #behind = { polls: new Set<string>(), sweeps: new Set<string>() }
  /** The first page of the last poll. */
  #polled: readonly Lead[] = []
  #idlePolls = 0
  #visitedBefore = 0
  #nextParked = parkedPrefix
  #sweepPauseMs = sweepMs
  #collisionsBefore = 0

  constructor(host: ScanHost) {
    const { records, ports } = host.site
    this.#host = host
    this.#pointers = new Bucket(records.pointerBucket, ports, rawBytes, undefined)
    this.#watch = new PointerWatch(host.site)
    for (const name of host.terms.handlers.keys()) this.#bordersMs.set(name, ports.wallMs() - lagMs)
  }

  /** Runs until the worker stops. @throws {StoreError} a failure that will not pass */
  async run(): Promise<void> {
    const { site } = this.#host
    // Any key shows whether this datacenter decides the bucket.
    await this.#repeat(() => site.whenSetUp(async () => void (await site.records.read('jobs'))))
    await Promise.all([this.#repeat(() => this.#sweep()), this.#repeat(() => this.#poll()).finally(() => this.#watch.end())])
  }

  /** @param round returns the pause before the next one; undefined if there is none */
  async #repeat(round: () => Promise<number | undefined>): Promise<void> {
    const { stopped, site } = this.#host
    while (!stopped.aborted) {
      const pauseMs = await round().catch((error: unknown) => {
        if (stopped.aborted) return undefined
        if (isLasting(error)) throw error
        this.#host.report(error)
        return pollMs * (1 + site.ports.random())
      })
      if (pauseMs === undefined) return
      await pause(site.ports.clock, pauseMs, stopped)
    }
  }

  /**
   * It looks ahead to the next poll, so that jobs begin on time. During a silence it only looks at the wall clock, which may jump.
   */
  async #poll(): Promise<number> {
    const { clock, wallMs } = this.#host.site.ports
    const [startedMs, atMs] = [clock.now(), wallMs()]
    const toMs = atMs + 2 * pollMs
    const { silence } = this.#watch
    if (toMs < (silence?.untilMs ?? 0)) return untilNextMs(startedMs, pollMs)
    const behind = this.#behind.polls
    const names = this.#namesBeside(behind)
    const fromMs = Math.min(atMs - lagMs, ...names.map(name => this.#bordersMs.get(name)!))
    let [pages, found] = [0, 0]
    await this.#scan(names, new PointerSpans(pointersFrom(fromMs), toMs), {
      behind,
      toMs: () => toMs,
      onPage: (leads, isLast) => {
        found += leads.length
        if (pages++ === 0) this.#compare(leads, isLast ? fromMs : toMs, toMs)
      },
      onDone: name => this.#bordersMs.set(name, atMs - lagMs)
    })
    const isIdle = found + behind.size === 0 && this.#visitedBefore === this.#host.visited && silence?.untilMs === undefined
    this.#visitedBefore = this.#host.visited
    this.#idlePolls = isIdle ? this.#idlePolls + 1 : 0
    if (this.#idlePolls < idlePollsMin) this.#watch.end()
    else if (silence === undefined) this.#watch.listen()
    else silence.untilMs = await this.#nextDueMs(toMs)
    return Math.max(0, startedMs + pollMs - clock.now())
  }

  /** Spares the worker its visits to jobs that others have finished. @param leads all that are due between the two times */
  #compare(leads: readonly Lead[], fromMs: number, toMs: number): void {
    const listed = new Set(leads.map(({ pointer }) => pointer))
    for (const { pointer } of this.#polled)
      if (!listed.has(pointer) && timeOf(pointer) >= fromMs && timeOf(pointer) < toMs) this.#host.unlisted(pointer)
    this.#polled = leads
  }

  /** No job of this worker is due between `fromMs` and the result. */
  async #nextDueMs(fromMs: number): Promise<number> {
    const to = pointersFrom(fromMs + silenceMsMax)
    const { leads, next } = await this.#page({ from: pointersFrom(fromMs), to, rounds: pageRounds }, pageMin)
    return timeOf(leads[0]?.pointer ?? next ?? to)
  }

  /** During a silence it also covers the time of the polls, in case an event was lost unnoticed. */
  async #sweep(): Promise<number> {
    const behind = this.#behind.sweeps
    const bordersMs = new Map(this.#bordersMs)
    const silentMs = this.#watch.silence?.untilMs === undefined ? undefined : this.#host.site.ports.wallMs()
    const toMs = (name: string): number => silentMs ?? bordersMs.get(name)!
    const idleMs = await this.#sweepTimes({ behind, toMs })
    const parked = { from: this.#nextParked, to: `${parkedPrefix}~`, rounds: parkedRounds }
    const { leads, next = parkedPrefix } = await this.#page(parked, parkedPerSweep)
    this.#nextParked = next
    await Promise.all(leads.filter(({ name }) => !behind.has(name)).map(lead => this.#host.take(lead)))
    // It at most doubles, since a single slow sweep may only mean that this process was frozen.
    this.#sweepPauseMs = Math.min(sweepMsMax, 2 * this.#sweepPauseMs, Math.max(sweepMs, sweepPauseFactor * idleMs))
    return this.#sweepPauseMs
  }

  /** Begins a pass, or goes on with the last one and then covers the newer times. @returns as `#scan` */
  async #sweepTimes(scan: Scan): Promise<number> {
    const nowMs = this.#host.site.ports.clock.now()
    const endMs = Math.max(...[...this.#bordersMs.keys()].map(name => scan.toMs(name)))
    const onDone = (name: string): void => void this.#sweptMs.set(name, scan.toMs(name))
    const last = this.#pass
    const rests = last !== undefined && last.spans.hasSkippedOlder(unpurgedMs) && nowMs < last.begunMs + unpurgedMs
    const goesOn = rests || last?.spans.next !== undefined
    const { spans } = (this.#pass = goesOn ? last : { spans: new PointerSpans(pointersFrom(0), endMs), begunMs: nowMs })
    if (!goesOn) for (const name of this.#bordersMs.keys()) onDone(name)
    const slice = { skippedPagesMax: spans.skippedPages + this.#skippedPagesMax, ...scan }
    const idleMs = await this.#scan(this.#namesBeside(scan.behind), spans, slice)
    this.#skippedPagesMax = skippedPagesMax
    if (!goesOn) return idleMs
    const names = this.#namesBeside(scan.behind)
    // Each time is covered twice, since a stale pointer is deleted only at the second visit.
    const fromMs = Math.min(endMs, ...names.map(name => this.#sweptMs.get(name)!)) - sweepMs
    return idleMs + (await this.#scan(names, new PointerSpans(pointersFrom(fromMs), endMs), { onDone, ...scan }))
  }

  #namesBeside(behind: ReadonlySet<string>): string[] {
    return [...this.#bordersMs.keys()].filter(name => !behind.has(name))
  }

  /** @returns the time spent on pages with only the jobs of other names */
  async #scan(wanted: readonly string[], spans: PointerSpans, scan: Scan): Promise<number> {
    const { terms, site } = this.#host
    const size = Math.min(limits.listPageMax, Math.max(pageMin, pagePerPlace * terms.concurrency))
    const names = new Set(wanted)
    let idleMs = 0
    for (let range = spans.next; range !== undefined && names.size > 0; range = spans.next) {
      if (spans.skippedPages === scan.skippedPagesMax) return idleMs
      const startedMs = site.ports.clock.now()
      const page = await this.#page(range, size)
      scan.onPage?.(page.leads, page.next === undefined)
      const leads = page.leads.filter(({ name, pointer }) => names.has(name) && timeOf(pointer) < scan.toMs(name))
      if (leads.length > 0) spans.advance(await this.#takePage(leads, page.next, names, spans, scan))
      else if (page.isShort && page.next !== undefined) spans.skip(page.next)
      else {
        if (!page.isShort) idleMs += site.ports.clock.now() - startedMs
        spans.advance(page.next)
      }
    }
    for (const name of names) scan.onDone?.(name)
    return idleMs
  }

  /** Takes the leads of all names side by side. A name that is slow at it leaves `names`. @returns where the others go on */
  async #takePage(
    leads: Lead[],
    next: string | undefined,
    names: Set<string>,
    spans: PointerSpans,
    scan: Scan
  ): Promise<string | undefined> {
    const { collisions, terms, site } = this.#host
    const hasCollided = collisions > this.#collisionsBefore
    this.#collisionsBefore = collisions
    const take = async (name: string): Promise<string | undefined> => {
      const own = leads.filter(lead => lead.name === name)
      return (await this.#takeAll(own, hasCollided)) ? next : leads[0]!.pointer
    }
    if (terms.handlers.size === 1 || scan.behind.has(leads[0]!.name)) return take(leads[0]!.name)
    const taking = new Map([...new Set(leads.map(({ name }) => name))].map(name => [name, take(name)]))
    const taken = new AbortController()
    let from = next
    for (const [name, each] of taking)
      void each.then(after => {
        if (after !== next) from = after
        if (taking.delete(name) && taking.size === 0) taken.abort()
      })
    await pause(site.ports.clock, pollMs, taken.signal)
    for (const [name, each] of taking) {
      names.delete(name)
      void this.#scanBehind(name, each, spans.copy(), scan)
    }
    return from
  }

  /** Completes the pass for one name. After a failure, the next one of its kind covers the name again. */
  async #scanBehind(name: string, from: Promise<string | undefined>, spans: PointerSpans, scan: Scan): Promise<void> {
    scan.behind.add(name)
    try {
      spans.advance(await from)
      await this.#scan([name], spans, { ...scan, skippedPagesMax: undefined })
    } catch (error) {
      if (!this.#host.stopped.aborted) this.#host.report(error)
    }
    scan.behind.delete(name)
  }

  /**
   * A lone worker takes the oldest job first. One that meets others begins anywhere in the page, until it runs into their tracks.
   * @returns false if the page should be listed again
   */
  async #takeAll(leads: readonly Lead[], hasCollided: boolean): Promise<boolean> {
    const host = this.#host
    const { collisions } = host
    const first = hasCollided ? Math.floor(host.site.ports.random() * leads.length) : 0
    for (let step = 0; step < leads.length; step++) {
      if (host.collisions - collisions >= collisionsMax) return false
      await host.take(leads[(first + step) % leads.length]!)
    }
    return true
  }

  /** Leaves out the jobs of other names, and entries that are no pointers. */
  async #page({ from, to, rounds }: SpanPage, size: number): Promise<LeadPage> {
    const { terms, stopped: signal } = this.#host
    const options = {
      from: Buffer.from(from, 'latin1'),
      to,
      limit: size,
      consistency: 'quorum',
      keysAs: 'bytes',
      signal
    } as const
    const { entries, next } = await this.#pointers.firstEntries(options, rounds)
    const leads: Lead[] = []
    for (const entry of entries) {
      const pointer = Buffer.from(entry.key).toString()
      const target = targetOf(pointer, entry.value)
      if (target !== undefined && terms.handlers.has(target.job))
        leads.push({
          pointer,
          key: target.key,
          name: target.job,
          etag: target.etag,
          isFailing: target.failing === true,
          context: decodeContext(entry.context) as CausalContext
        })
    }
    return { leads, next: next && Buffer.from(next).toString('latin1'), isShort: entries.length < size / 2 }
  }
}
