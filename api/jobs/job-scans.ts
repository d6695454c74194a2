import { type CausalContext, decodeContext } from '../../model/causal-context.ts'
import { parkedPrefix, pointersFrom, timeOf } from '../../model/jobs/job-pointer.ts'
import { limits } from '../../model/limits.ts'
import { pause, untilNextMs } from '../../runtime/time/clock.ts'
import { Bucket, rawBytes } from '../client/bucket.ts'
import type { StoreKey } from '../client/values/store-key.ts'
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
/** The pause between two sweeps. It grows if they are slow, as with the tombstones that stay while a host is down. */
const sweepMs = 15_000
const sweepMsMax = 300_000
const sweepPauseFactor = 20
/** Parked pointers that one sweep checks. */
const parkedPerSweep = 16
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
  /** Called with each page. @param isLast whether the page reaches the end of the scan */
  onPage?(leads: readonly Lead[], isLast: boolean): void
  onDone?(name: string): void
}

/**
 * Finds the pointers that are due. Polls cover only the last moments, so the tombstones of finished jobs do not slow them. Sweeps
 * cover all earlier times: a backlog, and pointers that arrived late or were restored. All names share a listing, until the
 * jobs of one have to wait for places. That name then goes on by itself, so that its backlog hides no other jobs.
 */
export class JobScans {
  readonly #host: ScanHost
  readonly #pointers: Bucket<Uint8Array>
  readonly #watch: PointerWatch
  /** For each name, polls begin at this time, and sweeps end there. */
  readonly #bordersMs = new Map<string, number>()
  readonly #behind = { polls: new Set<string>(), sweeps: new Set<string>() }
  /** The first page of the last poll. */
  #polled: readonly Lead[] = []
  #idlePolls = 0
  #visitedBefore = 0
  #nextParked: StoreKey | undefined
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
    await this.#scan(names, pointersFrom(fromMs), {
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
    const { leads, next } = await this.#page(pointersFrom(fromMs), to, pageMin)
    return timeOf(leads[0]?.pointer ?? Buffer.from(next ?? to).toString())
  }

  /** During a silence it also covers the time of the polls, in case an event was lost unnoticed. */
  async #sweep(): Promise<number> {
    const behind = this.#behind.sweeps
    const bordersMs = new Map(this.#bordersMs)
    const silentMs = this.#watch.silence?.untilMs === undefined ? undefined : this.#host.site.ports.wallMs()
    const toMs = (name: string): number => silentMs ?? bordersMs.get(name)!
    const idleMs = await this.#scan(this.#namesBeside(behind), pointersFrom(0), { behind, toMs })
    const { leads, next } = await this.#page(this.#nextParked ?? parkedPrefix, `${parkedPrefix}~`, parkedPerSweep)
    this.#nextParked = next
    await Promise.all(leads.filter(({ name }) => !behind.has(name)).map(lead => this.#host.take(lead)))
    // It at most doubles, since a single slow sweep may only mean that this process was frozen.
    this.#sweepPauseMs = Math.min(sweepMsMax, 2 * this.#sweepPauseMs, Math.max(sweepMs, sweepPauseFactor * idleMs))
    return this.#sweepPauseMs
  }

  #namesBeside(behind: ReadonlySet<string>): string[] {
    return [...this.#bordersMs.keys()].filter(name => !behind.has(name))
  }

  /** @returns the time spent on pages without a job of these names */
  async #scan(wanted: readonly string[], first: StoreKey | undefined, scan: Scan): Promise<number> {
    const { terms, site } = this.#host
    const size = Math.min(limits.listPageMax, Math.max(pageMin, pagePerPlace * terms.concurrency))
    const to = pointersFrom(Math.max(...wanted.map(name => scan.toMs(name))))
    const names = new Set(wanted)
    let idleMs = 0
    for (let from = first; from !== undefined && names.size > 0; ) {
      const startedMs = site.ports.clock.now()
      const page = await this.#page(from, to, size)
      scan.onPage?.(page.leads, page.next === undefined)
      const leads = page.leads.filter(({ name, pointer }) => names.has(name) && timeOf(pointer) < scan.toMs(name))
      if (leads.length === 0) idleMs += site.ports.clock.now() - startedMs
      from = leads.length === 0 ? page.next : await this.#takePage(leads, page.next, names, scan)
    }
    for (const name of names) scan.onDone?.(name)
    return idleMs
  }

  /** Takes the leads of all names side by side. A name that is slow at it leaves `names`. @returns where the others go on */
  async #takePage(leads: Lead[], next: StoreKey | undefined, names: Set<string>, scan: Scan): Promise<StoreKey | undefined> {
    const { collisions, terms, site } = this.#host
    const hasCollided = collisions > this.#collisionsBefore
    this.#collisionsBefore = collisions
    const take = async (name: string): Promise<StoreKey | undefined> => {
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
      void this.#scanBehind(name, each, scan)
    }
    return from
  }

  /** After a failure, the next scan of its kind covers the name again. */
  async #scanBehind(name: string, from: Promise<StoreKey | undefined>, scan: Scan): Promise<void> {
    scan.behind.add(name)
    try {
      await this.#scan([name], await from, scan)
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
  async #page(from: StoreKey, to: string, size: number): Promise<{ leads: Lead[]; next: StoreKey | undefined }> {
    const { terms, stopped: signal } = this.#host
    const leads: Lead[] = []
    let count = 0
    for await (const entry of this.#pointers.entries({ from, to, limit: size, consistency: 'quorum', keysAs: 'bytes', signal })) {
      if (++count === size) return { leads, next: entry.key }
      const pointer = Buffer.from(entry.key).toString()
      const target = targetOf(pointer, entry.value)
      if (target !== undefined && terms.handlers.has(target.job))
        leads.push({
          pointer,
          key: target.key,
          name: target.job,
          etag: target.etag,
          context: decodeContext(entry.context) as CausalContext
        })
    }
    return { leads, next: undefined }
  }
}
