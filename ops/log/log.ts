import type { HostView } from '../../actors/ring/ring-view.ts'
import { realWallMs } from '../../bus/real-time.ts'
import { limits } from '../../model/limits.ts'
import type { LogLevel } from '../../model/log/log-level.ts'
import type { LogLine, LogQuery } from '../../model/log/log-line.ts'
import type { LogPart } from '../../model/log/log-part.ts'
import { changeLogLevels, levelsChangeOf, type LogLevelsShown, noLevels } from './log-levels.ts'
import { ageOf } from '../age-text.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { valid } from '../../api/request-members.ts'
import { answered, askHost } from '../host-questions.ts'

export interface LogSearch extends Pick<LogQuery, 'level' | 'part'> {
  /** Name of the host to search; undefined for all hosts. */
  readonly host: string | undefined
  /** Durations or times: see `ageOf`. */
  readonly since: string | undefined
  readonly until: string | undefined
  readonly text: string | undefined
  readonly limit: number
}

/** A log line as `/api/v1/log` shows it. */
export interface LogLineShown {
  /** Unique within its host; increases with each line. */
  readonly id: number
  readonly at: string
  readonly host: string
  readonly level: LogLevel
  readonly part: LogPart
  readonly text: string
  readonly request: string | null
  readonly fields: Readonly<Record<string, unknown>>
}

export interface LogShown {
  /** Newest first. */
  readonly lines: readonly LogLineShown[]
  /** Whether older lines were left out. */
  readonly more: boolean
  /** The hosts that were asked, and whether they answered. */
  readonly hosts: readonly { readonly host: string; readonly reached: boolean }[]
}

/**
 * Searches the latest log lines of one host or of all. A host that is down or does not answer is named, and the others' lines are
 * shown.
 * @throws {StoreError} the search is not valid
 */
async function searchLog(core: StoreCore, hosts: readonly HostView[], search: LogSearch, timeoutMs: number): Promise<LogShown> {
  const query = queryOf(search, realWallMs())
  const answers = await Promise.all(
    hosts.map(async ({ name, state }) => {
      // Asking a host that is down would delay every answer, and its lines cannot be read anyway.
      if (state === 'down') return { host: name, found: undefined }
      return { host: name, found: await answered(askHost(core, name, { kind: 'read-log', query }, 'host-log', timeoutMs)) }
    })
  )
  const lines = answers
    .flatMap(({ host, found }) => (found?.lines ?? []).map(line => ({ host, line })))
    .sort((one, other) => other.line.atMs - one.line.atMs || other.line.id - one.line.id)
  const shown = withinAnswer(lines.slice(0, query.linesMax))
  return {
    lines: shown.map(({ host, line }) => lineShown(host, line)),
    more: shown.length < lines.length || answers.some(({ found }) => found?.hasMore === true),
    hosts: answers.map(({ host, found }) => ({ host, reached: found !== undefined }))
  }
}

/** The log of all hosts, and its levels. Every method may reject with a `StoreError`. */
export class LogAdmin {
  readonly #core: StoreCore
  readonly #hosts: (named: string | undefined) => readonly HostView[]
  readonly #timeoutMs: number

  /** @param hosts returns the named host, or all hosts */
  constructor(core: StoreCore, hosts: (named: string | undefined) => readonly HostView[], timeoutMs: number) {
    this.#core = core
    this.#hosts = hosts
    this.#timeoutMs = timeoutMs
  }

  async search(search: LogSearch): Promise<LogShown> {
    return searchLog(this.#core, this.#hosts(search.host), search, this.#timeoutMs)
  }

  /** @param host undefined for all hosts */
  async levels(host: string | undefined): Promise<LogLevelsShown> {
    return changeLogLevels(this.#core, this.#hosts(host), noLevels, this.#timeoutMs)
  }

  /** The parameters are those of `levelsChangeOf`. */
  async changeLevels(host: string | undefined, levels: unknown, duration: string | undefined): Promise<LogLevelsShown> {
    return changeLogLevels(this.#core, this.#hosts(host), levelsChangeOf(levels, duration), this.#timeoutMs)
  }
}

function queryOf({ since, until, level, part, text = '', limit }: LogSearch, nowMs: number): LogQuery {
  return {
    oldestMs: since === undefined ? Number.MAX_SAFE_INTEGER : valid(ageOf('since', since, nowMs)),
    // If a host's clock is behind, its lines can seem to come from the future.
    newestMs: until === undefined ? -Number.MAX_SAFE_INTEGER : valid(ageOf('until', until, nowMs)),
    level,
    part,
    text,
    linesMax: limit
  }
}

/** As many lines from the start as fit into one answer. */
function withinAnswer<T extends { readonly line: LogLine }>(lines: readonly T[]): readonly T[] {
  let left = limits.logAnswerBytesMax
  const end = lines.findIndex(({ line }) => {
    left -= lineOverheadBytes + Buffer.byteLength(line.text) + Buffer.byteLength(line.fields)
    return left < 0
  })
  return end < 0 ? lines : lines.slice(0, end)
}

/** Bytes of a line's other members in JSON. */
const lineOverheadBytes = 300

function lineShown(host: string, { id, atMs, level, part, text, request, fields }: LogLine): LogLineShown {
  const at = new Date(atMs).toISOString()
  return { id, at, host, level, part, text, request, fields: JSON.parse(fields) as LogLineShown['fields'] }
}
