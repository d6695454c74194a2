import { join } from 'node:path'
import { AuditTrail } from './audit-trail.ts'
import {
  type AuditCheck,
  type AuditFound,
  type AuditKind,
  type AuditNote,
  auditNoteOf,
  type AuditQuery
} from '../../model/audit/audit-note.ts'
import { limits } from '../../model/limits.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { AuditFiles } from '../../storage/directory/audit-files.ts'

export interface HostAuditOptions {
  /** Data directory of the host. */
  readonly data: string
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
  /** Removes secrets from a JSON text. */
  conceal(text: string): string
  /** Looks up clients of this host's nats-server by their inboxes. If omitted, no clients are looked up. */
  readonly clientsAt?: (inboxes: readonly string[]) => Promise<ReadonlyMap<string, { readonly address: string }>>
}

interface KindState {
  readonly files: AuditFiles
  readonly noted: Counter
  /** Entries that are not on the disk yet. */
  waiting: AuditNote[]
}

/**
 * Records what operators did on this host, and which callers its doors refused. It writes the entries of all threads. Each kind
 * of entry has its own files, so that refusals never displace operator actions.
 */
export class HostAudit {
  /** The audit trail for the doors of the main thread. */
  readonly trail: AuditTrail
  readonly #options: HostAuditOptions
  readonly #kinds: Readonly<Record<AuditKind, KindState>>
  readonly #lost: Counter
  /** End of the queue of file operations, which run one at a time. */
  #queue: Promise<unknown> = Promise.resolve()
  #isWriteQueued = false
  /** Client address lookups in flight, one for each entry that is waiting for an address. */
  readonly #lookups = new Set<Promise<void>>()

  constructor(options: HostAuditOptions) {
    this.#options = options
    const { data, clock, metrics } = options
    const newState = (kind: AuditKind, name: string): KindState => ({
      files: new AuditFiles(join(data, 'audit'), name),
      noted: metrics.counter('audit_entries_total', 'Operator actions and refused credentials', { kind }),
      waiting: []
    })
    this.#kinds = { act: newState('act', 'acts'), refusal: newState('refusal', 'refusals') }
    this.#lost = metrics.counter('audit_entries_lost_total', 'Audit log entries that could not be written')
    this.trail = new AuditTrail(clock, note => this.note(note))
  }

  /** Queues an entry to be written. */
  note({ inbox, ...note }: AuditNote): void {
    const { clientsAt } = this.#options
    if (inbox === undefined || clientsAt === undefined || this.#lookups.size >= limits.clientsAskedMax) return this.#buffer(note)
    const lookup = clientsAt([inbox]).then(
      found => this.#buffer({ ...note, address: found.get(inbox)?.address ?? null }),
      () => this.#buffer(note)
    )
    this.#lookups.add(lookup)
    void lookup.then(() => this.#lookups.delete(lookup))
  }

  #buffer(note: AuditNote): void {
    const { waiting, noted } = this.#kinds[note.kind]
    noted.add(note.repeated ?? 1)
    waiting.push(JSON.parse(this.#options.conceal(JSON.stringify(note))) as AuditNote)
    if (waiting.length > limits.auditWaitingMax) {
      waiting.shift()
      this.#lost.add()
    }
    if (!this.#isWriteQueued) void this.#write()
  }

  async find(query: AuditQuery): Promise<AuditFound> {
    await Promise.all(this.#lookups)
    return this.#runExclusive(async () => {
      const nowMs = this.#options.clock.wallMs()
      const kinds = (['act', 'refusal'] as const).filter(kind => query.kind === '' || query.kind === kind)
      const found: AuditNote[] = []
      for (const kind of kinds) found.push(...(await newestOf(this.#kinds[kind].files, query, nowMs)))
      const entries = found.sort((one, other) => one.atMs - other.atMs)
      return { entries: entries.slice(-query.entriesMax), hasMore: entries.length > query.entriesMax }
    })
  }

  check(): Promise<AuditCheck> {
    return this.#runExclusive(async () => {
      const { act, refusal } = this.#kinds
      const [acts, refusals] = [await act.files.check(), await refusal.files.check()]
      return { entries: acts.entries + refusals.entries, faults: [...acts.faults, ...refusals.faults] }
    })
  }

  /** Writes everything that is waiting. */
  async close(): Promise<void> {
    this.trail.close()
    await Promise.all(this.#lookups)
    await this.#write()
  }

  async #write(): Promise<void> {
    this.#isWriteQueued = true
    await this.#runExclusive(async () => {
      this.#isWriteQueued = false
      for (const state of Object.values(this.#kinds)) await this.#writeKind(state)
    })
  }

  async #writeKind(state: KindState): Promise<void> {
    const entries = state.waiting
    if (entries.length === 0) return
    state.waiting = []
    try {
      await state.files.append(entries)
    } catch (error) {
      // The write is retried when the next entry arrives.
      const later = state.waiting
      state.waiting = [...entries, ...later].slice(-limits.auditWaitingMax)
      this.#lost.add(entries.length + later.length - state.waiting.length)
      this.#options.log.error(
        { error: errorText(errorOf(error)) },
        'the audit log cannot be written: its latest entries are being held in memory'
      )
    }
  }

  #runExclusive<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#queue.then(work)
    this.#queue = done.catch(() => undefined)
    return done
  }
}

/** The newest entries, oldest first: one more than requested, if there are that many. */
async function newestOf(files: AuditFiles, query: AuditQuery, nowMs: number): Promise<readonly AuditNote[]> {
  const wanted = query.text.toLowerCase()
  const found: AuditNote[] = []
  for await (const entry of files.newestFirst()) {
    const note = auditNoteOf(entry)
    if (note === undefined) continue
    const ageMs = nowMs - note.atMs
    if (ageMs > query.oldestMs || ageMs < query.newestMs) continue
    if (wanted !== '' && !JSON.stringify(note).toLowerCase().includes(wanted)) continue
    found.push(note)
    if (found.length > query.entriesMax) break
  }
  return found.reverse()
}
