import { type LogLevel, logLevels } from './log-level.ts'
import { type LogPart, logParts } from './log-part.ts'

/** `silent`: nothing is written. */
export type WrittenLevel = LogLevel | 'silent'

/** The log level of one part, and when it expires. */
export interface PartLevel {
  readonly part: LogPart
  readonly level: WrittenLevel
  /** When the configured level applies again, in milliseconds since 1970; null if this level stays until the host stops. */
  readonly untilMs: number | null
  /** Whether this level overrides the configured one. */
  readonly isChanged: boolean
}

/** A change of log levels, either for a limited time or until the host stops. */
export interface LogLevelsChange {
  /** A level of null restores the configured one. */
  readonly levels: Readonly<Partial<Record<LogPart, LogLevel | null>>>
  /** How long the change lasts; null if it lasts until the host stops. */
  readonly forMs: number | null
}

const parts = Object.keys(logParts) as readonly LogPart[]

/** The log levels of all parts: the configured levels, plus any changes made while the host runs. */
export class PartLevels {
  readonly #configured: ReadonlyMap<LogPart, WrittenLevel>
  readonly #changed = new Map<LogPart, { readonly level: LogLevel; readonly untilMs: number | null }>()

  /** @param overrides levels of the parts that differ from the general level */
  constructor(general: WrittenLevel, overrides: Readonly<Partial<Record<LogPart, LogLevel>>> = {}) {
    this.#configured = new Map(parts.map(part => [part, overrides[part] ?? general]))
  }

  /** @param nowMs milliseconds since 1970 */
  levelOf(part: LogPart, nowMs: number): WrittenLevel {
    const changed = this.#changed.get(part)
    if (changed === undefined) return this.#configured.get(part)!
    if (changed.untilMs === null || nowMs < changed.untilMs) return changed.level
    this.#changed.delete(part)
    return this.#configured.get(part)!
  }

  /** The lowest level that any part writes; `error` if all are silent. */
  least(nowMs: number): LogLevel {
    const levels = parts.map(part => this.levelOf(part, nowMs))
    return logLevels.find(level => levels.includes(level)) ?? 'error'
  }

  change({ levels, forMs }: LogLevelsChange, nowMs: number): void {
    for (const part of parts) {
      const level = levels[part]
      if (level === null) this.#changed.delete(part)
      else if (level !== undefined) this.#changed.set(part, { level, untilMs: forMs === null ? null : nowMs + forMs })
    }
  }

  shown(nowMs: number): readonly PartLevel[] {
    return parts.map(part => {
      const level = this.levelOf(part, nowMs)
      const changed = this.#changed.get(part)
      return { part, level, untilMs: changed?.untilMs ?? null, isChanged: changed !== undefined }
    })
  }
}
