import type { HostView } from '../../actors/ring/ring-view.ts'
import { realWallMs } from '../../bus/real-time.ts'
import type { AuditNote, AuditQuery } from '../../model/audit/audit-note.ts'
import { ageOf } from '../age-text.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { valid } from '../../api/request-members.ts'
import { answered, askHost } from '../host-questions.ts'

export interface AuditSearch extends Pick<AuditQuery, 'kind'> {
  /** Name of the host to search; undefined for all hosts. */
  readonly host: string | undefined
  /** Durations or times: see `ageOf`. */
  readonly since: string | undefined
  readonly until: string | undefined
  readonly text: string | undefined
  readonly limit: number
}

/** An entry as `/api/v1/audit` shows it. */
export interface AuditEntryShown extends Omit<AuditNote, 'atMs' | 'firstMs' | 'repeated'> {
  readonly at: string
  /** The host whose door recorded the entry. */
  readonly host: string
  /** Number of identical entries between `first` and `at`; 1 for a single entry. */
  readonly count: number
  readonly first: string
}

interface AskedHost {
  readonly host: string
  readonly reached: boolean
}

export interface AuditShown {
  /** Newest first. */
  readonly entries: readonly AuditEntryShown[]
  readonly more: boolean
  readonly hosts: readonly AskedHost[]
}

export interface AuditChecked {
  /** Whether all hosts answered and found no fault. */
  readonly intact: boolean
  readonly hosts: readonly (AskedHost & { readonly entries: number; readonly faults: readonly string[] })[]
}

/** Timeout of a check, which reads files and so takes longer than answering from memory. */
const checkTimeoutMs = 10_000

/** The audit trail of all hosts: what operators did. Every method may reject with a `StoreError`. */
export class AuditAdmin {
  readonly #core: StoreCore
  readonly #hosts: (named: string | undefined) => readonly HostView[]
  readonly #timeoutMs: number

  /** @param hosts returns the named host, or all hosts */
  constructor(core: StoreCore, hosts: (named: string | undefined) => readonly HostView[], timeoutMs: number) {
    this.#core = core
    this.#hosts = hosts
    this.#timeoutMs = timeoutMs
  }

  async search(search: AuditSearch): Promise<AuditShown> {
    const query = queryOf(search, realWallMs())
    const found = await this.#askAll(search.host, name =>
      askHost(this.#core, name, { kind: 'read-audit', query }, 'host-audit', this.#timeoutMs)
    )
    const entries = found
      .flatMap(({ host, reply }) => (reply?.entries ?? []).map(note => ({ host, note })))
      .sort((one, other) => other.note.atMs - one.note.atMs)
    const shown = entries.slice(0, query.entriesMax)
    return {
      entries: shown.map(({ host, note }) => entryShown(host, note)),
      more: shown.length < entries.length || found.some(({ reply }) => reply?.hasMore === true),
      hosts: found.map(({ host, reply }) => ({ host, reached: reply !== undefined }))
    }
  }

  /** Makes hosts check whether their audit files were altered. */
  async check(host: string | undefined): Promise<AuditChecked> {
    const answers = await this.#askAll(host, name =>
      askHost(this.#core, name, { kind: 'check-audit' }, 'audit-checked', checkTimeoutMs)
    )
    const hosts = answers.map(({ host, reply }) => {
      const { entries, faults } = reply ?? { entries: 0, faults: [] }
      return { host, reached: reply !== undefined, entries, faults }
    })
    return { intact: hosts.every(({ reached, faults }) => reached && faults.length === 0), hosts }
  }

  #askAll<R>(host: string | undefined, ask: (name: string) => Promise<R>) {
    return Promise.all(
      this.#hosts(host).map(async ({ name, state }) => {
        // Asking a host that is down would delay every answer.
        const reply = state === 'down' ? undefined : await answered(ask(name))
        return { host: name, reply }
      })
    )
  }
}

function queryOf({ since, until, kind, text = '', limit }: AuditSearch, nowMs: number): AuditQuery {
  return {
    oldestMs: since === undefined ? Number.MAX_SAFE_INTEGER : valid(ageOf('since', since, nowMs)),
    newestMs: until === undefined ? -Number.MAX_SAFE_INTEGER : valid(ageOf('until', until, nowMs)),
    kind,
    text,
    entriesMax: limit
  }
}

function entryShown(host: string, { atMs, firstMs = atMs, repeated = 1, ...note }: AuditNote): AuditEntryShown {
  const [at, first] = [atMs, firstMs].map(ms => new Date(ms).toISOString()) as [string, string]
  return { at, host, ...note, count: repeated, first }
}
