import { limits } from '../../model/limits.ts'
import { isAtLeast, type LogLevel } from '../../model/log/log-level.ts'
import type { LinesFound, LogQuery } from '../../model/log/log-line.ts'
import { type LogPart, logPartOf } from '../../model/log/log-part.ts'
import type { LogLevelsChange, PartLevel, PartLevels } from '../../model/log/part-levels.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { Log, LogFields } from '../../runtime/log.ts'
import { SharedLogLevel } from '../../runtime/threads/shared-log-level.ts'
import { CountedLines } from './counted-lines.ts'
import { RecentLines } from './recent-lines.ts'
import type { Repetition } from './repeated-lines.ts'

/** Strings and numbers of a JSON text. */
const tokens = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g
const times = /^"\d{4}-\d\d-\d\dT[\d:.]+Z"$/
/** Randomly generated ids. */
const ids = /^"(?=[^"]*\d)[0-9a-f-]{16,}"$/
const digits = /\d+/g

/**
 * A signature shared by lines that differ only in their figures. Names, such as those of hosts, actors and keys, are part of it.
 * Numbers, times and random ids are not, whether they appear as values or within sentences.
 * @param fields a JSON object
 */
export function lineKind(level: string, text: string, fields: string): string {
  const names = fields.replace(tokens, token => {
    if (!token.startsWith('"')) return '0'
    if (/\s/.test(token)) return token.replace(digits, '0')
    return times.test(token) || ids.test(token) ? '""' : token
  })
  return `${level} ${text.replace(digits, '0')} ${names}`
}

const hidden = '…'
/** Shorter strings are not treated as secrets, because they would match everywhere. */
const secretCharactersMin = 8

/** Patterns that match credentials from any source: a URL, a header or a key file. */
const forms: readonly (readonly [RegExp, string])[] = [
  [/\/\/[^/@\s"\\]+@/g, `//${hidden}@`],
  [/\b(bearer|basic) +[\w.~+/=-]{6,}/gi, `$1 ${hidden}`],
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[^"]*/g, hidden]
]

/** A string or number in JSON. */
const jsonScalar = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/g

/** Removes secrets from text: this host's own secrets, and anything that looks like credentials. */
export class ConcealedText {
  readonly #secrets = new Set<string>()

  /** Registers secrets. Short strings are ignored, including the empty string of an unset setting. */
  add(secrets: readonly string[]): void {
    for (const secret of secrets) if (secret.length >= secretCharactersMin) this.#secrets.add(secret)
  }

  /** Conceals each name and value by itself, so that the JSON stays valid even if a secret looks like a number or an escape. */
  concealInJson(json: string): string {
    if (this.conceal(json) === json) return json
    return json.replace(jsonScalar, scalar => {
      const text = scalar.startsWith('"') ? (JSON.parse(scalar) as string) : scalar
      const shown = this.conceal(text)
      return shown === text ? scalar : JSON.stringify(shown)
    })
  }

  conceal(text: string): string {
    let shown = text
    for (const secret of this.#secrets) {
      shown = shown.replaceAll(secret, hidden)
      const inJson = JSON.stringify(secret).slice(1, -1)
      if (inJson !== secret) shown = shown.replaceAll(inJson, hidden)
    }
    for (const [form, replacement] of forms) shown = shown.replace(form, replacement)
    return shown
  }
}

/** Lines at this level and above are kept in memory, even if the configured level stops them from being written. */
const keptLevel = 'info'
const requestCharactersMax = 128

/** Least time between two warnings about lost lines. The warning itself may be lost. */
const lossWarningMs = 60_000

/** Where a host writes its log. */
export interface LogOutput extends Log {
  /** Sets the function that is called for each line that could not be written. */
  onLoss?(lost: (reason: string) => void): void
}

interface Line {
  readonly atMs: number
  readonly level: LogLevel
  readonly part: LogPart
  readonly fields: LogFields
  readonly text: string
}

/**
 * Receives the log lines of all threads of a host. It removes secrets, counts repeated lines, and writes the lines that each
 * part's level allows. It also keeps the latest lines for queries.
 */
export class HostLog implements Log {
  /** The lowest level of lines that the host's threads must send. */
  readonly threadLevel: SharedLogLevel
  readonly #output: Log
  readonly #levels: PartLevels
  readonly #clock: Clock
  readonly #concealed = new ConcealedText()
  readonly #lines = new RecentLines()
  readonly #counted: CountedLines<Line>
  #lastId = 0
  #lostLines = 0
  #lossWarnedMs = Number.NEGATIVE_INFINITY

  /** @param output receives the lines to be written, and must not filter them by level */
  constructor(output: LogOutput, levels: PartLevels, clock: Clock) {
    this.#output = output
    this.#levels = levels
    this.#clock = clock
    this.#counted = new CountedLines(clock, repetition => this.#writeCount(repetition))
    this.threadLevel = new SharedLogLevel(keptLevel)
    this.#shareLevel()
    output.onLoss?.(reason => this.#noteLoss(reason))
  }

  /** Number of lines that the output could not write. Queries still find them. */
  get lostLines(): number {
    return this.#lostLines
  }

  /** Registers secrets that must never appear in a line. */
  conceal(secrets: readonly string[]): void {
    this.#concealed.add(secrets)
  }

  /** @param text plain text or JSON; JSON stays valid */
  withoutSecrets(text: string): string {
    return this.#concealed.conceal(text)
  }

  find(query: LogQuery): LinesFound {
    return this.#lines.find(query, this.#clock.wallMs())
  }

  /** @returns the levels of all parts */
  changeLevels(change: LogLevelsChange): readonly PartLevel[] {
    const nowMs = this.#clock.wallMs()
    this.#levels.change(change, nowMs)
    this.#shareLevel()
    if (Object.keys(change.levels).length > 0) this.info({ ...change }, 'the log levels were changed')
    return this.#levels.shown(nowMs)
  }

  /** Writes the counts of repeated lines. Lines that follow are not counted. */
  close(): void {
    this.#counted.close()
  }

  debug(fields: LogFields, text: string): void {
    this.#log('debug', fields, text)
  }

  info(fields: LogFields, text: string): void {
    this.#log('info', fields, text)
  }

  warn(fields: LogFields, text: string): void {
    this.#log('warn', fields, text)
  }

  error(fields: LogFields, text: string): void {
    this.#log('error', fields, text)
  }

  #log(level: LogLevel, given: LogFields, givenText: string): void {
    const part = logPartOf(given['part'])
    const atMs = this.#clock.wallMs()
    if (!isAtLeast(level, keptLevel) && !this.#isWritten(level, part, atMs)) {
      // A temporary lower level may have expired.
      this.#shareLevel()
      return
    }
    const givenJson = jsonOfFields(given)
    const json = this.#concealed.concealInJson(givenJson)
    const text = this.#concealed.conceal(givenText)
    const fields = json === givenJson ? given : (JSON.parse(json) as LogFields)
    const line: Line = { atMs, level, part, fields, text }
    const { request: _, ...others } = fields
    const kind = lineKind(level, text, jsonOfFields(others))
    if (this.#counted.isNew(kind, line)) this.#write(line)
  }

  #write({ atMs, level, part, fields, text }: Line): void {
    if (this.#isWritten(level, part, atMs)) this.#output[level](fields, text)
    const { part: _, request, ...others } = fields
    this.#lastId = Math.max(this.#lastId + 1, Math.floor(atMs * 1_000))
    this.#lines.add({
      id: this.#lastId,
      atMs,
      level,
      part,
      text: cutText(text, limits.logTextCharactersMax),
      request: typeof request === 'string' ? request.slice(0, requestCharactersMax) : null,
      fields: keptFields(jsonOfFields(others))
    })
  }

  #noteLoss(reason: string): void {
    this.#lostLines++
    if (this.#clock.now() - this.#lossWarnedMs < lossWarningMs) return
    this.#lossWarnedMs = this.#clock.now()
    this.warn({ error: reason }, 'log lines cannot be written, and are being dropped: check where standard error goes')
  }

  #writeCount({ count, firstAtMs, last }: Repetition<Line>): void {
    const times = { first: new Date(firstAtMs).toISOString(), last: new Date(last.atMs).toISOString() }
    this.#write({ ...last, atMs: this.#clock.wallMs(), fields: { ...last.fields, repeated: count, ...times } })
  }

  #isWritten(level: LogLevel, part: LogPart, nowMs: number): boolean {
    const least = this.#levels.levelOf(part, nowMs)
    return least !== 'silent' && isAtLeast(level, least)
  }

  #shareLevel(): void {
    const least = this.#levels.least(this.#clock.wallMs())
    this.threadLevel.set(isAtLeast(least, keptLevel) ? keptLevel : least)
  }
}

/** The fields of a log line as a JSON object. Values that JSON cannot represent become strings. */
function jsonOfFields(fields: LogFields): string {
  try {
    return JSON.stringify(fields)
  } catch {
    return JSON.stringify(Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, plainOf(value)])))
  }
}

/** Fits JSON fields within the limits for a line kept in memory. Truncates or drops long values, and sets the field `cut`. */
function keptFields(json: string): string {
  if (json.length <= limits.logFieldCharactersMax) return json
  const kept: Record<string, unknown> = { cut: true }
  let characters = 0
  for (const [name, value] of Object.entries(JSON.parse(json) as Record<string, unknown>)) {
    const text = typeof value === 'string' ? value : JSON.stringify(value)
    const isLong = text.length > limits.logFieldCharactersMax
    const size = name.length + Math.min(text.length, limits.logFieldCharactersMax)
    if (characters + size > limits.logFieldsCharactersMax) continue
    characters += size
    kept[name] = isLong ? cutText(text, limits.logFieldCharactersMax) : value
  }
  return JSON.stringify(kept)
}

function cutText(text: string, charactersMax: number): string {
  return text.length > charactersMax ? `${text.slice(0, charactersMax)}…` : text
}

function plainOf(value: unknown): unknown {
  try {
    return JSON.stringify(value) === undefined ? undefined : value
  } catch {
    return String(value)
  }
}
