import type { CausalContext } from '../../model/causal-context.ts'
import { isParked, timeOf } from '../../model/jobs/job-pointer.ts'
import { abandoned, isFree, jobAt, mustRunAlone } from '../../model/jobs/job-record.ts'
import { type AttemptHost, JobAttempt } from './job-attempt.ts'
import { misfitError, type KnownRecord } from './job-records.ts'
import { lookMsMax } from './overtaken-jobs.ts'

/** A pointer that a worker has listed, or has heard of from its own store. */
export interface Lead {
  readonly pointer: string
  readonly key: string
  /** The name of its job. */
  readonly name: string
  /** See `PointerTarget`. */
  readonly etag: string
  /** Set if it was listed. */
  readonly context: CausalContext | undefined
  /** Whether its listing says that the job's last attempt has failed. */
  readonly isFailing?: boolean
}

/** Other workers may have listed it too. */
export function wasListed(lead: Lead): boolean {
  return lead.context !== undefined
}

interface VisitHost extends AttemptHost {
  readonly isStopped: boolean
  /** The lead's handler has ended. */
  handled(lead: Lead): void
}

/** What has become of a lead. `ran`: the worker has made its pointer obsolete. `taken`: another worker runs its job. */
export type Visit =
  { readonly kind: 'done' | 'ran' | 'obsolete' } | { readonly kind: 'waits' | 'taken'; readonly untilMs: number }

/** How long the writer of a pointer has for its commit. After that it has to try again. */
const graceMs = 5_000
const waitMsMin = 50

/** When to look again at something that may change at any moment. The pauses grow. */
export function laterMs(sinceMs: number, wallMs: number): number {
  return wallMs + Math.min(lookMsMax, Math.max(waitMsMin, wallMs - sinceMs))
}

/**
 * Reads the record behind a pointer, and takes the next step for it.
 * @param sinceMs when the worker first visited it, by the hosts' clock
 * @param committed a record that has just been committed
 * @throws {StoreError}
 */
export async function visit(host: VisitHost, lead: Lead, sinceMs: number, committed?: KnownRecord): Promise<Visit> {
  const { site, terms } = host
  const { records, ports } = site
  const { pointer, key } = lead
  const known = committed ?? (await records.read(key))
  const wallMs = ports.wallMs()
  const untilMs = laterMs(sinceMs, wallMs)
  if (known.misfit !== undefined) host.report(misfitError(records.bucket, key, known.misfit))
  if (known.misfit === 'bucket') return { kind: 'done' }
  const { lease } = known.record
  if (lease !== undefined && lease.untilMs > wallMs && terms.handlers.has(lease.job)) host.retries.sawRival(lease.job)
  const verdict = records.judge(pointer, lead.etag, known)
  if (verdict === 'obsolete') return { kind: 'obsolete' }
  if (verdict === 'pending') {
    if (wallMs - sinceMs >= graceMs) await records.fence(key, known)
    return { kind: 'waits', untilMs }
  }
  if (isParked(pointer)) return { kind: 'done' }
  if (timeOf(pointer) > wallMs) return { kind: 'waits', untilMs: timeOf(pointer) }
  if (lease === undefined) {
    const job = jobAt(known.record, pointer)!
    if (!terms.handlers.has(job.name)) return { kind: 'done' }
    const yieldsUntilMs = Math.max(
      site.overtaken.yieldsUntilMs(known.record, job, wasListed(lead), wallMs),
      host.retries.yieldsUntilMs(job)
    )
    if (yieldsUntilMs > wallMs) return { kind: 'waits', untilMs: yieldsUntilMs }
    const run = async () => (host.isStopped ? undefined : new JobAttempt(host, key, job, known).run(() => host.handled(lead)))
    const isAlone = mustRunAlone(job, terms.attempts)
    // A job that waits to run alone holds up all others, so it must not go on waiting once it is taken or gone.
    const isWanted = async () =>
      !host.isStopped && (!isAlone || isFree((await records.read(key).catch(() => known)).record, pointer))
    const after = await ports.turns.run(isAlone, run, isWanted)
    if (after !== undefined) site.overtaken.ran(known.record, job, wallMs, ports.wallMs())
    return after !== undefined && records.judge(pointer, '', after) === 'obsolete' ? { kind: 'ran' } : { kind: 'taken', untilMs }
  }
  if (lease.untilMs > wallMs)
    return lease.pointer === pointer ? { kind: 'taken', untilMs: lease.untilMs } : { kind: 'waits', untilMs }
  await records.commit(key, record => (record.lease?.untilMs === lease.untilMs ? abandoned(record, records.now()) : undefined), {
    known
  })
  return { kind: 'waits', untilMs: wallMs }
}
