import { fault } from '../../model/fault.ts'
import { abandoned, claimed, failed, isFree, renewed, type StoredJob, succeeded } from '../../model/jobs/job-record.ts'
import { limits } from '../../model/limits.ts'
import type { Cancellable } from '../../runtime/time/clock.ts'
import { onAbort } from '../client/abort.ts'
import { errorOf, StoreError } from '../client/errors.ts'
import { isPermanent, textOf } from './job-failure.ts'
import type { Job, WorkTerms } from './job-options.ts'
import type { Edit, Seen } from './job-records.ts'
import type { JobSite } from './job-site.ts'

const renewMs = limits.jobLeaseMs / 4
/** A worker gives up this long after it asked for its lease. The rest of the lease allows for the skew of clocks. */
const trustMs = limits.jobLeaseMs * 0.9
const retryMs = 250

const leaseLost = fault('unavailable', 'the lease of the job could not be renewed, so another worker may take it over')

/** Whether a failure stays, however often the request is repeated. */
export function isLasting(error: unknown): boolean {
  return !(error instanceof StoreError) || ['bad_request', 'forbidden', 'unauthorized'].includes(error.code)
}

/** What an attempt needs of its worker. */
export interface AttemptHost {
  readonly site: JobSite
  readonly terms: WorkTerms
  report(error: unknown, job?: Job): void
}

/** `lost`: the worker is at fault, and not the job. */
type Outcome = { readonly kind: 'done' } | { readonly kind: 'failed' | 'lost'; readonly error: unknown }

/** One attempt of a job: it claims the job, runs the handler while it renews the lease, and stores the outcome. */
export class JobAttempt {
  readonly #host: AttemptHost
  readonly #key: string
  readonly #job: StoredJob
  readonly #token: string
  readonly #abort = new AbortController()
  /** Undefined if the last write has failed. */
  #seen: Seen | undefined
  /** Until when the lease is certainly held, by the monotonic clock. */
  #heldUntilMs = 0

  constructor(host: AttemptHost, key: string, job: StoredJob, seen: Seen) {
    this.#host = host
    this.#key = key
    this.#job = job
    this.#seen = seen
    this.#token = host.site.ports.newId()
  }

  /** @returns the record afterwards; undefined if the job has changed, or another worker has the key @throws {StoreError} */
  async run(onHandled: () => void): Promise<Seen | undefined> {
    const { site, terms } = this.#host
    const { records } = site
    const { name, data, id, pointer, attempt } = this.#job
    const isClaimed = await this.#hold(record =>
      isFree(record, pointer) ? claimed(record, this.#job, this.#token, terms.attempts, records.now()) : undefined
    )
    if (!isClaimed) return undefined
    // The handler may change its data, which is written back if it fails.
    const copy: unknown = JSON.parse(JSON.stringify(data))
    const job = { key: this.#key, name, data: copy, id, attempt: attempt + 1, signal: this.#abort.signal }
    const outcome = await this.#handle(job)
    onHandled()
    if (outcome.kind !== 'done') this.#host.report(outcome.error, job)
    return this.#persist(record => {
      if (outcome.kind === 'done') return succeeded(record, id, this.#token)
      if (record.lease?.token !== this.#token) return undefined
      if (outcome.kind === 'lost') return abandoned(record, records.now())
      return failed(record, textOf(outcome.error), isPermanent(outcome.error) ? 0 : terms.attempts, records.now())
    })
  }

  /** Renews the lease, or takes it with `claim`. @returns whether it is held */
  async #hold(claim: Edit = () => undefined): Promise<boolean> {
    const { records, ports } = this.#host.site
    let askedMs = 0
    const { record } = await this.#persist((before, etag) => {
      askedMs = ports.clock.now()
      return before.lease?.token === this.#token ? renewed(before, records.now()) : claim(before, etag)
    })
    if (record.lease?.token !== this.#token) return false
    this.#heldUntilMs = askedMs + trustMs
    return ports.clock.now() < this.#heldUntilMs
  }

  /**
   * Runs the handler until it ends or its time is up. If the lease is lost, the handler is told, but still waited for: it may
   * succeed, and it still takes a place.
   */
  #handle(job: Job): Promise<Outcome> {
    const { site, terms } = this.#host
    const { clock, closed } = site.ports
    const untilMs = clock.now() + terms.handlerTimeoutMs
    if (closed.aborted) return Promise.resolve({ kind: 'lost', error: closed.reason })
    return new Promise(resolve => {
      let timer: Cancellable | undefined
      let isRenewing = false
      const end = (outcome: Outcome): void => {
        timer?.cancel()
        stopListening()
        resolve(outcome)
      }
      const cutOff = (error: unknown): void => {
        end({ kind: 'failed', error })
        this.#abort.abort(error)
      }
      const stopListening = onAbort(closed, () => cutOff(closed.reason))
      const watch = (): void => {
        const nowMs = clock.now()
        if (nowMs >= untilMs)
          return cutOff(errorOf(fault('timeout', `the handler took over ${terms.handlerTimeoutMs} ms (handlerTimeoutMs)`)))
        const heldMs = this.#heldUntilMs - nowMs
        timer = clock.after(Math.min(untilMs - nowMs, renewMs, heldMs > 0 ? heldMs : renewMs), watch)
        if (heldMs <= 0) this.#abort.abort(errorOf(leaseLost))
        if (isRenewing || heldMs > trustMs - renewMs / 2) return
        isRenewing = true
        void this.#renew().then(() => (isRenewing = false))
      }
      watch()
      new Promise(done => done(terms.handlers.get(job.name)!(job))).then(
        () => end({ kind: 'done' }),
        (error: unknown) => end({ kind: job.signal.aborted ? 'lost' : 'failed', error })
      )
    })
  }

  async #renew(): Promise<void> {
    try {
      if (!(await this.#hold())) this.#heldUntilMs = 0
    } catch (error) {
      this.#host.report(error)
    }
  }

  /** Commits an edit that is safe to repeat, and tries for as long as a lease lasts. */
  async #persist(edit: Edit): Promise<Seen> {
    const { records, ports } = this.#host.site
    for (const untilMs = ports.clock.now() + limits.jobLeaseMs; ; await ports.pause(retryMs * (1 + ports.random()))) {
      try {
        return (this.#seen = await records.commit(this.#key, edit, { seen: this.#seen, ownPointer: this.#job.pointer }))
      } catch (error) {
        this.#seen = undefined
        if (isLasting(error) || ports.closed.aborted || ports.clock.now() >= untilMs) throw error
      }
    }
  }
}
