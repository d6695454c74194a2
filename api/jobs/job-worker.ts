import { AsyncResource } from 'node:async_hooks'
import { assert } from '../../model/assertion.ts'
import { isParked, timeOf } from '../../model/jobs/job-pointer.ts'
import { type Cancellable, pause } from '../../runtime/time/clock.ts'
import { onAbort } from '../requests/abort.ts'
import { Forbidden, StoreError } from '../requests/errors.ts'
import { textOf } from './job-failure.ts'
import type { Job, WorkTerms } from './job-options.ts'
import { JobPlaces } from './job-places.ts'
import type { KnownRecord } from './job-records.ts'
import { JobScans, type ScanHost } from './job-scans.ts'
import type { JobSite, NearWorker } from './job-site.ts'
import { laterMs, type Lead, type Visit, visit, wasListed } from './job-visit.ts'
import { RetryTurns } from './retry-turns.ts'

/** Most leads that a worker remembers, and most that it takes from its own store without room. Scans find the others. */
const leadsMax = 20_000
const offeredMax = 2_000
/** Jobs that are due later than this get only half of those places, since polls find them in time. */
const soonMs = 1_000
/** Storing an outcome takes two writes, and reaching the next handler only one. */
const trailingPerPlace = 2
/** How long a handler keeps its place after its time limit. One that never ends must not keep it for ever. */
const overdueMsMax = 30_000
/**
 * A worker that has lost a delayed job to another begins the next ones up to `spreadMsMax` late, for `rivalryMs`. Each one that it
 * wins shortens that, so few workers are less late than many.
 */
const spreadMsMax = 2_000
const spreadMsMin = 500
const spreadMsPerWin = 100
const rivalryMs = 60_000
/** Timers cannot be much longer. */
const timerMsMax = 86_400_000

/** A lead that a worker remembers. */
interface PlannedVisit {
  readonly lead: Lead
  /** `active`: it is being visited, or waits for its key. */
  stage: 'waiting' | 'active'
  /** By the hosts' clock. */
  atMs: number
  /** When its first visit began. */
  sinceMs: number | undefined
  timer: Cancellable | undefined
  /** Whether it was listed before its time, so that other workers may wait for the same moment, and it may begin late. */
  readonly isDelayed: boolean
}

/** One call of `work`. It decides which pointer to visit when, and has a place for each visit. */
export class JobWorker implements NearWorker, ScanHost {
  readonly site: JobSite
  readonly terms: WorkTerms
  readonly #stop = new AbortController()
  readonly stopped: AbortSignal = this.#stop.signal
  readonly retries = new RetryTurns()
  collisions = 0
  visited = 0
  readonly #planned = new Map<string, PlannedVisit>()
  readonly #places: JobPlaces<PlannedVisit>
  /** Pointers that were obsolete at a visit. Their writer usually deletes them, so this worker does only at the next one. */
  readonly #obsolete = new Set<string>()
  readonly #visits = new Set<Promise<void>>()
  /** Visits whose handler has ended, and that store its outcome without a place. */
  readonly #trailing = new Set<Lead>()
  readonly #warned = new Set<string>()
  /** A handler runs in the asynchronous context of `work`, and not in that of the update that set its job. */
  readonly #context = new AsyncResource('CarillonJobs')
  /** By the hosts' clock. */
  #hasRivalsUntilMs = 0
  #spreadMs = spreadMsMax
  #failure: { readonly error: unknown } | undefined

  constructor(site: JobSite, terms: WorkTerms) {
    this.site = site
    this.terms = terms
    this.#places = new JobPlaces(terms.concurrency, terms.handlers.keys(), planned => this.#begin(planned))
  }

  get isStopped(): boolean {
    return this.stopped.aborted
  }

  get hasRoom(): boolean {
    return this.#places.hasRoom
  }

  async run(): Promise<void> {
    const signals = [this.site.ports.closed, this.terms.signal ?? []].flat()
    if (this.site.ports.closed.aborted) throw this.site.ports.closed.reason
    if (this.terms.signal?.aborted === true) return
    const listeners = signals.map(signal => onAbort(signal, () => this.#end()))
    this.site.workers.add(this)
    await new JobScans(this).run().catch((error: unknown) => this.#end({ error }))
    await Promise.all(this.#visits)
    for (const stopListening of listeners) stopListening()
    if (this.#failure !== undefined) throw this.#failure.error
  }

  handles(job: string): boolean {
    return this.terms.handlers.has(job)
  }

  offer(pointer: string, key: string, name: string, known: KnownRecord): void {
    if (isParked(pointer) || this.#planned.get(pointer)?.stage === 'active') return
    const atMs = timeOf(pointer)
    const waitMs = atMs - this.site.ports.wallMs()
    const begins = this.hasRoom && waitMs <= 0
    if (!begins && this.#planned.size >= (waitMs > soonMs ? offeredMax / 2 : offeredMax)) return
    const planned = this.#visitFor({ pointer, key, name, etag: '', context: undefined })
    this.#context.runInAsyncScope(() => (begins ? this.#begin(planned, known) : this.#schedule(planned, atMs)))
  }

  async take(lead: Lead): Promise<void> {
    if (this.isStopped) return
    const planned = this.#visitFor(lead)
    if (planned.stage === 'active') return
    if (planned.atMs > this.site.ports.wallMs()) return this.#schedule(planned, planned.atMs)
    if (this.hasRoom) return this.#begin(planned)
    await new Promise<void>(resolve => this.#places.lineOf(lead.name).scans.push(() => resolve(this.#begin(planned))))
  }

  forget(pointer: string): void {
    const planned = this.#planned.get(pointer)
    if (planned?.stage === 'waiting') this.#remove(planned)
  }

  unlisted(pointer: string): void {
    const planned = this.#planned.get(pointer)
    if (planned !== undefined && wasListed(planned.lead)) this.forget(pointer)
  }

  call(job: Job): Promise<unknown> {
    return this.#inOwnScope(() => this.terms.handlers.get(job.name)!(job))
  }

  keepPlace(name: string, ended: Promise<void>): void {
    if (this.isStopped) return
    const over = new AbortController()
    const stopListening = onAbort(this.stopped, () => over.abort())
    this.#places.take(name)
    void ended.then(() => over.abort())
    void pause(this.site.ports.dueClock, overdueMsMax, over.signal).then(() => {
      stopListening()
      this.#places.release(name)
    })
  }

  handled(lead: Lead): void {
    if (this.#trailing.size >= trailingPerPlace * this.terms.concurrency) return
    this.#trailing.add(lead)
    this.#places.release(lead.name)
  }

  report(error: unknown, job?: Job): void {
    if (this.site.ports.closed.aborted) return
    const { onError } = this.terms
    const code = error instanceof StoreError ? error.code : 'unknown'
    if (onError === undefined) this.#warn(job === undefined ? `a request (${code})` : `the job ${job.name}`, error)
    else this.#inOwnScope(() => onError(error, job)).catch((thrown: unknown) => this.#warn('onError', thrown))
  }

  /** What the program's function sets with `enterWith` stays in a scope that nothing else uses. */
  #inOwnScope(run: () => unknown): Promise<unknown> {
    const scope = this.#context.runInAsyncScope(() => new AsyncResource('CarillonJob'))
    return new Promise(resolve => resolve(scope.runInAsyncScope(run)))
  }

  #warn(what: string, error: unknown): void {
    if (this.#warned.has(what)) return
    this.#warned.add(what)
    const text = `${what} failed in a worker of the bucket ${this.site.records.bucket}: ${textOf(error)}`
    process.emitWarning(text, {
      code: 'CARILLON_JOB_FAILED',
      detail: 'This warning is shown only once. Pass onError to be notified of every failure.'
    })
  }

  #visitFor(lead: Lead): PlannedVisit {
    const existing = this.#planned.get(lead.pointer)
    if (existing !== undefined) return existing
    const { wallMs, random } = this.site.ports
    const dueMs = timeOf(lead.pointer)
    // A healthy worker begins a retry on time. Otherwise the worker in which it has failed might never notice that it has a rival.
    const isUrgent = lead.isFailing === true && this.retries.isHealthy(lead.name, wallMs())
    const isDelayed = wasListed(lead) && dueMs > wallMs() && !isUrgent
    const atMs = isDelayed && dueMs < this.#hasRivalsUntilMs ? dueMs + random() * this.#spreadMs : dueMs
    const planned: PlannedVisit = { lead, stage: 'waiting', atMs, sinceMs: undefined, timer: undefined, isDelayed }
    this.#planned.set(lead.pointer, planned)
    return planned
  }

  #schedule(planned: PlannedVisit, atMs: number): void {
    if (this.isStopped || this.#planned.size > leadsMax) return this.#remove(planned)
    const { dueClock, wallMs } = this.site.ports
    this.#unschedule(planned)
    planned.stage = 'waiting'
    planned.atMs = atMs
    const waitMs = Math.ceil(atMs - wallMs())
    if (waitMs > 0) planned.timer = dueClock.after(Math.min(waitMs, timerMsMax), () => this.#schedule(planned, atMs))
    else if (this.hasRoom) this.#begin(planned)
    else this.#places.lineOf(planned.lead.name).ready.add(planned)
  }

  #unschedule(planned: PlannedVisit): void {
    planned.timer?.cancel()
    this.#places.lineOf(planned.lead.name).ready.delete(planned)
  }

  #remove(planned: PlannedVisit): void {
    this.#unschedule(planned)
    this.#planned.delete(planned.lead.pointer)
  }

  /** A visit whose key is busy waits without a place, so that it delays no other key. */
  #begin(planned: PlannedVisit, known?: KnownRecord): void {
    const { pointer, key, name } = planned.lead
    this.#unschedule(planned)
    if (planned.stage === 'active' || this.#planned.get(pointer) !== planned) return
    assert(this.hasRoom, 'each visit has a place')
    planned.stage = 'active'
    const { busyKeys } = this.site
    const waiting = busyKeys.get(key)
    if (waiting !== undefined) return void waiting.push(() => this.#schedule(planned, 0))
    const followers: (() => void)[] = []
    busyKeys.set(key, followers)
    this.#places.take(name)
    if (!isParked(pointer)) this.visited++
    const visiting = this.#visit(planned, known).then(againMs => {
      this.#visits.delete(visiting)
      busyKeys.delete(key)
      // Those that have waited for a place come before the key's next job, which might set another for ever.
      if (!this.#trailing.delete(planned.lead)) this.#places.release(name)
      if (againMs === undefined) this.#remove(planned)
      else this.#schedule(planned, againMs)
      for (const follow of followers) follow()
    })
    this.#visits.add(visiting)
  }

  /** @returns when to visit it again; undefined if there is no need */
  async #visit(planned: PlannedVisit, known: KnownRecord | undefined): Promise<number | undefined> {
    const { lead } = planned
    const isFirst = planned.sinceMs === undefined
    planned.sinceMs ??= this.site.ports.wallMs()
    try {
      const result = await visit(this, lead, planned.sinceMs, known)
      if (result.kind === 'ran') await this.site.records.dropPointer(lead.pointer, lead.context)
      const isDropped = result.kind === 'obsolete' && (await this.#dropIfLeft(lead))
      if (wasListed(lead) && !isDropped) this.#noteRace(planned, result, isFirst)
      return 'untilMs' in result ? result.untilMs : undefined
    } catch (error) {
      if (error instanceof Forbidden || !(error instanceof StoreError)) this.#end({ error })
      else this.report(error)
      return laterMs(planned.sinceMs, this.site.ports.wallMs())
    }
  }

  /** Notes whether this worker or another has won a listed job. Only the first visit can lose it. */
  #noteRace({ isDelayed }: PlannedVisit, { kind }: Visit, isFirst: boolean): void {
    if (isDelayed && kind === 'ran') this.#spreadMs = Math.max(spreadMsMin, this.#spreadMs - spreadMsPerWin)
    if (!isFirst) return
    if (kind === 'taken' || kind === 'obsolete') this.collisions++
    if (isDelayed && kind === 'taken') this.#noteRival()
  }

  /** The first rival also spreads the jobs that are planned already. */
  #noteRival(): void {
    const { wallMs, random } = this.site.ports
    const spreadUntilMs = this.#hasRivalsUntilMs
    this.#hasRivalsUntilMs = wallMs() + rivalryMs
    this.#spreadMs = spreadMsMax
    if (wallMs() < spreadUntilMs) return
    for (const planned of this.#planned.values())
      if (planned.isDelayed && planned.stage === 'waiting' && planned.atMs === timeOf(planned.lead.pointer))
        this.#schedule(planned, planned.atMs + random() * this.#spreadMs)
  }

  async #dropIfLeft(lead: Lead): Promise<boolean> {
    const { pointer, context } = lead
    if (wasListed(lead) && (this.#obsolete.delete(pointer) || isParked(pointer))) {
      await this.site.records.dropPointer(pointer, context)
      return true
    }
    if (this.#obsolete.size >= leadsMax) this.#obsolete.clear()
    this.#obsolete.add(pointer)
    return false
  }

  #end(failure?: { readonly error: unknown }): void {
    this.#failure ??= failure
    this.#stop.abort()
    this.site.workers.delete(this)
    for (const planned of this.#planned.values()) this.#remove(planned)
    for (const name of this.terms.handlers.keys()) for (const resume of this.#places.lineOf(name).scans.splice(0)) resume()
  }
}
