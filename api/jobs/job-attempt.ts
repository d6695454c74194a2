import { fault, isFinal } from '../../model/fault.ts'
import { abandoned, claimed, failed, givenBack, isFree, renewed, type StoredJob, succeeded } from '../../model/jobs/job-record.ts'
import { limits } from '../../model/limits.ts'
import type { Cancellable } from '../../runtime/time/clock.ts'
import { LeaseTerm } from '../../runtime/time/lease-term.ts'
import { onAbort } from '../requests/abort.ts'
import { errorOf, StoreError } from '../requests/errors.ts'
import { isPermanent, textOf } from './job-failure.ts'
import type { Job, WorkTerms } from './job-options.ts'
import type { Edit, KnownRecord } from './job-records.ts'
import type { JobSite } from './job-site.ts'
import type { RetryTurns } from './retry-turns.ts'

const renewalShare = 1 / 4
const renewMs = limits.jobLeaseMs * renewalShare
/** How long a close waits for handlers to follow their signal. */
export const closeGraceMs = 250
const retryMs = 250

const leaseLost = fault('unavailable', 'the lease of the job could not be renewed, so another worker may take it over')

/** Whether a failure stays, however often the request is repeated. */
export function isLasting(error: unknown): boolean {
  return !(error instanceof StoreError) || isFinal(error.code)
}

/** What an attempt needs of its worker. */
export interface AttemptHost {
  readonly site: JobSite
  readonly terms: WorkTerms
  readonly retries: RetryTurns
  report(error: unknown, job?: Job): void
  /** Calls the job's handler. */
  call(job: Job): Promise<unknown>
  /** Keeps a place for a handler that goes on after its time limit. @param ended never rejects */
  keepPlace(name: string, ended: Promise<void>): void
}

/** `lost`: the worker is at fault, and not the job. `overdue`: the handler goes on after its time limit. */
type Outcome =
  | { readonly kind: 'done' }
  | { readonly kind: 'failed' | 'lost'; readonly error: unknown }
  | { readonly kind: 'overdue'; readonly error: unknown; readonly handling: Promise<unknown> }
  | { readonly kind: 'given-back'; readonly isRunning: boolean }

/** One attempt of a job: it claims the job, runs the handler while it renews the lease, and stores the outcome. */
export class JobAttempt {
  readonly #host: AttemptHost
  readonly #key: string
  readonly #job: StoredJob
  readonly #token: string
  readonly #abort = new AbortController()
  /** Undefined if the last write has failed. */
  #known: KnownRecord | undefined
  /** That of the last claim or renewal that has succeeded. */
  #term!: LeaseTerm
  /** The next renewal, or the end of the term during a renewal. Undefined unless the handler is waited for. */
  #leaseTimer: Cancellable | undefined
  /** A handler that has its signal may return because it gives up. After its time limit or a close, that proves no success. */
  #isSignalRead = false

  constructor(host: AttemptHost, key: string, job: StoredJob, known: KnownRecord) {
    this.#host = host
    this.#key = key
    this.#job = job
    this.#known = known
    this.#token = host.site.ports.newId()
  }

  /** @returns the record afterwards; undefined if the job has changed, or another worker has the key @throws {StoreError} */
  async run(onHandled: () => void): Promise<KnownRecord | undefined> {
    const { site, terms, retries } = this.#host
    const { records } = site
    const { name, pointer } = this.#job
    const isClaimed = await this.#hold(record =>
      isFree(record, pointer) ? claimed(record, this.#job, this.#token, terms.attempts, records.now()) : undefined
    )
    const { lease } = this.#known!.record
    if (lease?.job === name && lease.token !== this.#token) retries.sawRival(name)
    if (!isClaimed) return undefined
    retries.claimed(this.#job)
    const job = this.#shownJob()
    const outcome = await this.#handleInTurn(job)
    if ('error' in outcome) retries.failed(this.#job, site.ports.wallMs())
    const storing = this.#store(outcome)
    if (outcome.kind === 'overdue') this.#host.keepPlace(name, this.#storeLateSuccess(outcome.handling, storing))
    onHandled()
    if ('error' in outcome) this.#host.report(outcome.error, job)
    return storing
  }

  #shownJob(): Job {
    const { name, data, id, attempt } = this.#job
    // After a pause or a sleep, the handler's code can run before any timer.
    const checkedSignal = (): AbortSignal => {
      this.#isSignalRead = true
      if (this.#leaseTimer !== undefined && this.#term.isOver) this.#loseLease()
      return this.#abort.signal
    }
    return {
      key: this.#key,
      name,
      // The handler may change its data, which is written back if it fails.
      data: JSON.parse(JSON.stringify(data)) as unknown,
      id,
      attempt: attempt + 1,
      get signal() {
        return checkedSignal()
      }
    }
  }

  #store(outcome: Outcome): Promise<KnownRecord> {
    const { site, terms } = this.#host
    return this.#persist(record => {
      if (outcome.kind === 'done') return succeeded(record, this.#job, this.#token)
      if (record.lease?.token !== this.#token) return undefined
      const now = site.records.now()
      if (outcome.kind === 'given-back') return givenBack(record, outcome.isRunning, now)
      if (outcome.kind === 'lost') return abandoned(record, now)
      return failed(record, textOf(outcome.error), isPermanent(outcome.error) ? 0 : terms.attempts, now)
    })
  }

  /** @param storing the write of the attempt's failure */
  async #storeLateSuccess(handling: Promise<unknown>, storing: Promise<unknown>): Promise<void> {
    const [{ status }] = await Promise.allSettled([handling, storing])
    if (status === 'rejected' || this.#isSignalRead) return
    const stored = this.#store({ kind: 'done' }).then(
      () => {},
      (error: unknown) => this.#host.report(error)
    )
    await this.#host.site.ports.keepAlive(stored)
  }

  /** Renews the lease, or takes it with `claim`. @returns whether it is held */
  async #hold(claim: Edit = () => undefined): Promise<boolean> {
    const { records, ports } = this.#host.site
    let term!: LeaseTerm
    const { record } = await this.#persist((before, etag) => {
      term = new LeaseTerm(ports.clock, limits.jobLeaseMs)
      return before.lease?.token === this.#token ? renewed(before, records.now()) : claim(before, etag)
    })
    if (record.lease?.token !== this.#token) return false
    this.#term = term
    return !term.isOver
  }

  /** Waits while other handlers block the thread, and renews the lease if that takes long. */
  async #handleInTurn(job: Job): Promise<Outcome> {
    const { clock, closed, turns } = this.#host.site.ports
    for (let heldMs = clock.now(); !closed.aborted; ) {
      await new Promise<void>(resolve => clock.defer(resolve))
      if (this.#term.isOver || clock.now() - heldMs >= renewMs) {
        if (!(await this.#hold())) break
        heldMs = clock.now()
      } else if (!closed.aborted && turns.mayStart()) return this.#handle(job)
    }
    return { kind: 'given-back', isRunning: false }
  }

  /**
   * Runs the handler until it ends or its time is up. If the lease is lost, the handler is told, but still waited for: it may
   * succeed, and it still takes a place.
   */
  #handle(job: Job): Promise<Outcome> {
    const { site, terms } = this.#host
    const { clock, closed } = site.ports
    return new Promise(resolve => {
      const end = (outcome: Outcome): void => {
        limit.cancel()
        this.#leaseTimer?.cancel()
        this.#leaseTimer = undefined
        stopListening()
        resolve(outcome)
      }
      let limit = clock.after(terms.handlerTimeoutMs, () => {
        const error = errorOf(fault('timeout', `the handler took longer than ${terms.handlerTimeoutMs} ms (handlerTimeoutMs)`))
        end({ kind: 'overdue', error, handling })
        this.#abort.abort(error)
      })
      const stopListening = onAbort(closed, () => {
        limit.cancel()
        limit = clock.after(closeGraceMs, () => end({ kind: 'given-back', isRunning: true }))
        this.#abort.abort(closed.reason)
      })
      this.#leaseTimer = this.#term.at(renewalShare, () => void this.#renew())
      const handling = this.#host.call(job)
      handling.then(
        () => end(closed.aborted && this.#isSignalRead ? { kind: 'given-back', isRunning: false } : { kind: 'done' }),
        (error: unknown) => {
          if (isPermanent(error) || !this.#abort.signal.aborted) end({ kind: 'failed', error })
          else end(closed.aborted ? { kind: 'given-back', isRunning: false } : { kind: 'lost', error })
        }
      )
    })
  }

  /** Repeats while the handler runs. A lease that has run out is renewed too, unless another worker has ended it. */
  async #renew(): Promise<void> {
    this.#leaseTimer = this.#term.atEnd(() => this.#loseLease())
    const isHeld = await this.#hold().catch((error: unknown) => {
      this.#host.report(error)
      return false
    })
    if (this.#leaseTimer === undefined) return
    this.#leaseTimer.cancel()
    const again = (): void => void this.#renew()
    this.#leaseTimer = isHeld ? this.#term.at(renewalShare, again) : this.#host.site.ports.clock.after(renewMs, again)
    if (!isHeld) this.#loseLease()
  }

  #loseLease(): void {
    if (!this.#abort.signal.aborted) this.#abort.abort(errorOf(leaseLost))
  }

  /** Commits an edit that is safe to repeat, and tries for as long as a lease lasts. */
  async #persist(edit: Edit): Promise<KnownRecord> {
    const { records, ports } = this.#host.site
    for (const untilMs = ports.clock.now() + limits.jobLeaseMs; ; await ports.pause(retryMs * (1 + ports.random()))) {
      try {
        return (this.#known = await records.commit(this.#key, edit, { known: this.#known, ownPointer: this.#job.pointer }))
      } catch (error) {
        this.#known = undefined
        if (isLasting(error) || ports.closed.aborted || ports.clock.now() >= untilMs) throw error
      }
    }
  }
}
