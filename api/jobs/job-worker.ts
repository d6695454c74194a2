import { AsyncResource } from 'node:async_hooks'
import { assert } from '../../model/assertion.ts'
import { isParked, timeOf } from '../../model/jobs/job-pointer.ts'
import { type Cancellable, pause } from '../../runtime/time/clock.ts'
import { onAbort } from '../client/calls/abort.ts'
import { Forbidden, StoreError } from '../client/errors.ts'
import { textOf } from './job-failure.ts'
import type { Job, WorkTerms } from './job-options.ts'
import { JobPlaces } from './job-places.ts'
import type { Seen } from './job-records.ts'
import { JobScans, type ScanHost } from './job-scans.ts'
import type { JobSite, NearWorker } from './job-site.ts'
import { laterMs, type Lead, visit } from './job-visit.ts'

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
interface Plan {
  readonly lead: Lead
  /** `active`: it is being visited, or waits for its key. */
  stage: 'waiting' | 'active'
  /** By the hosts' clock. */
  atMs: number
  timer: Cancellable | undefined
  /** Whether it was listed before its time, so that other workers may wait for the same moment. */
  readonly isDelayed: boolean
}

/** One call of `work`. It decides which pointer to visit when, and has a place for each visit. */
export class JobWorker implements NearWorker, ScanHost {
  readonly site: JobSite
  readonly terms: WorkTerms
  readonly #stop = new AbortController()
  readonly stopped: AbortSignal = this.#stop.signal
  collisions = 0
  visited = 0
  readonly #plans = new Map<string, Plan>()
  readonly #places: JobPlaces<Plan>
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
    this.#places = new JobPlaces(terms.concurrency, terms.handlers.keys(), plan => this.#begin(plan))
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

  offer(pointer: string, key: string, name: string, seen: Seen): void {
    if (isParked(pointer) || this.#plans.get(pointer)?.stage === 'active') return
    const atMs = timeOf(pointer)
    const waitMs = atMs - this.site.ports.wallMs()
    const begins = this.hasRoom && waitMs <= 0
    if (!begins && this.#plans.size >= (waitMs > soonMs ? offeredMax / 2 : offeredMax)) return
    const plan = this.#planFor({ pointer, key, name, etag: '', context: undefined })
    this.#context.runInAsyncScope(() => (begins ? this.#begin(plan, seen) : this.#schedule(plan, atMs)))
  }

  async take(lead: Lead): Promise<void> {
    if (this.isStopped) return
    const plan = this.#planFor(lead)
    if (plan.stage === 'active') return
    if (plan.atMs > this.site.ports.wallMs()) return this.#schedule(plan, plan.atMs)
    if (this.hasRoom) return this.#begin(plan)
    await new Promise<void>(resolve => this.#places.lineOf(lead.name).scans.push(() => resolve(this.#begin(plan))))
  }

  forget(pointer: string): void {
    const plan = this.#plans.get(pointer)
    if (plan?.stage === 'waiting') this.#remove(plan)
  }

  unlisted(pointer: string): void {
    if (this.#plans.get(pointer)?.lead.context !== undefined) this.forget(pointer)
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
      detail: 'This is said once. The option onError gets every failure.'
    })
  }

  #planFor(lead: Lead): Plan {
    const known = this.#plans.get(lead.pointer)
    if (known !== undefined) return known
    const { wallMs, random } = this.site.ports
    const dueMs = timeOf(lead.pointer)
    const isDelayed = lead.context !== undefined && dueMs > wallMs()
    const atMs = isDelayed && dueMs < this.#hasRivalsUntilMs ? dueMs + random() * this.#spreadMs : dueMs
    const plan: Plan = { lead, stage: 'waiting', atMs, timer: undefined, isDelayed }
    this.#plans.set(lead.pointer, plan)
    return plan
  }

  #schedule(plan: Plan, atMs: number): void {
    if (this.isStopped || this.#plans.size > leadsMax) return this.#remove(plan)
    const { dueClock, wallMs } = this.site.ports
    this.#unschedule(plan)
    plan.stage = 'waiting'
    plan.atMs = atMs
    const waitMs = Math.ceil(atMs - wallMs())
    if (waitMs > 0) plan.timer = dueClock.after(Math.min(waitMs, timerMsMax), () => this.#schedule(plan, atMs))
    else if (this.hasRoom) this.#begin(plan)
    else this.#places.lineOf(plan.lead.name).ready.add(plan)
  }

  #unschedule(plan: Plan): void {
    plan.timer?.cancel()
    this.#places.lineOf(plan.lead.name).ready.delete(plan)
  }

  #remove(plan: Plan): void {
    this.#unschedule(plan)
    this.#plans.delete(plan.lead.pointer)
  }

  /** A plan whose key is busy waits without a place, so that it delays no other key. */
  #begin(plan: Plan, seen?: Seen): void {
    const { pointer, key, name } = plan.lead
    this.#unschedule(plan)
    if (plan.stage === 'active' || this.#plans.get(pointer) !== plan) return
    assert(this.hasRoom, 'each visit has a place')
    plan.stage = 'active'
    const { busyKeys } = this.site
    const waiting = busyKeys.get(key)
    if (waiting !== undefined) return void waiting.push(() => this.#schedule(plan, 0))
    const followers: (() => void)[] = []
    busyKeys.set(key, followers)
    this.#places.take(name)
    if (!isParked(pointer)) this.visited++
    const visiting = this.#visit(plan, seen).then(againMs => {
      this.#visits.delete(visiting)
      busyKeys.delete(key)
      // Those that have waited for a place come before the key's next job, which might set another for ever.
      if (!this.#trailing.delete(plan.lead)) this.#places.release(name)
      if (againMs === undefined) this.#remove(plan)
      else this.#schedule(plan, againMs)
      for (const follow of followers) follow()
    })
    this.#visits.add(visiting)
  }

  /** @returns when to visit it again; undefined if there is no need */
  async #visit({ lead, isDelayed }: Plan, seen: Seen | undefined): Promise<number | undefined> {
    try {
      const isFirst = lead.sinceMs === undefined && lead.context !== undefined
      const result = await visit(this, lead, seen)
      if (result.kind === 'ran') await this.site.records.dropPointer(lead.pointer, lead.context)
      const isDropped = result.kind === 'obsolete' && (await this.#dropIfLeft(lead))
      if (isFirst && !isDropped && (result.kind === 'taken' || result.kind === 'obsolete')) this.collisions++
      if (isFirst && isDelayed && result.kind === 'taken') this.#noteRival()
      if (isDelayed && result.kind === 'ran') this.#spreadMs = Math.max(spreadMsMin, this.#spreadMs - spreadMsPerWin)
      return 'untilMs' in result ? result.untilMs : undefined
    } catch (error) {
      if (error instanceof Forbidden || !(error instanceof StoreError)) this.#end({ error })
      else this.report(error)
      return laterMs(lead, this.site.ports.wallMs())
    }
  }

  /** The first rival also spreads the jobs that are planned already. */
  #noteRival(): void {
    const { wallMs, random } = this.site.ports
    const spreadUntilMs = this.#hasRivalsUntilMs
    this.#hasRivalsUntilMs = wallMs() + rivalryMs
    this.#spreadMs = spreadMsMax
    if (wallMs() < spreadUntilMs) return
    for (const plan of this.#plans.values())
      if (plan.isDelayed && plan.stage === 'waiting' && plan.atMs === timeOf(plan.lead.pointer))
        this.#schedule(plan, plan.atMs + random() * this.#spreadMs)
  }

  async #dropIfLeft({ pointer, context }: Lead): Promise<boolean> {
    if (context !== undefined && (this.#obsolete.delete(pointer) || isParked(pointer))) {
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
    for (const plan of this.#plans.values()) this.#remove(plan)
    for (const name of this.terms.handlers.keys()) for (const resume of this.#places.lineOf(name).scans.splice(0)) resume()
  }
}
