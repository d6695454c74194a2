import type { HostView } from '../../actors/ring/ring-view.ts'
import { limits } from '../../model/limits.ts'
import { configuredLevel, type LogLevel, logLevels } from '../../model/log/log-level.ts'
import { type LogPart, logParts } from '../../model/log/log-part.ts'
import type { LogLevelsChange, PartLevel, WrittenLevel } from '../../model/log/part-levels.ts'
import { durationMsOf } from '../age-text.ts'
import { badRequest } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { oneOf } from '../../api/request-options.ts'
import { answered, askHost } from '../host-questions.ts'
import { valid } from '../../api/request-members.ts'

/** The level of one part of a host, as `/api/v1/log/levels` shows it. */
export interface PartLevelShown {
  readonly part: LogPart
  readonly level: WrittenLevel
  /** Whether the level was changed since the host started. */
  readonly changed: boolean
  /** When the configured level applies again; null if the current level stays until the host stops. */
  readonly until: string | null
}

export interface LogLevelsShown {
  readonly hosts: readonly {
    readonly host: string
    /** Whether the host answered. If not, its levels are unknown. */
    readonly reached: boolean
    readonly levels: readonly PartLevelShown[]
  }[]
}

/** The part name that selects all parts. */
const everyPart = 'all'

/** An empty change. */
export const noLevels: LogLevelsChange = Object.freeze({ levels: {}, forMs: null })

/**
 * Parses a change that a user sent.
 * @param levels a level or `default` for each part, or for `all`
 * @param duration such as `10m`; if undefined, the change lasts until the host stops
 * @throws {StoreError}
 */
export function levelsChangeOf(levels: unknown, duration: string | undefined): LogLevelsChange {
  if (typeof levels !== 'object' || levels === null || Array.isArray(levels) || Object.keys(levels).length === 0)
    throw badRequest('"levels" is missing: send a level for each part, such as {"levels":{"membership":"debug"}}')
  const parts = Object.keys(logParts) as LogPart[]
  const wanted: Partial<Record<LogPart, LogLevel | null>> = {}
  for (const [name, value] of Object.entries(levels)) {
    const part = valid(oneOf<LogPart | typeof everyPart>('a part in "levels"', name, [everyPart, ...parts]))
    const text = typeof value === 'string' ? value : JSON.stringify(value)
    const level = valid(
      oneOf<LogLevel | typeof configuredLevel>(`the level of ${name.slice(0, 64)}`, text, [...logLevels, configuredLevel])
    )
    for (const each of part === everyPart ? parts : [part]) wanted[each] = level === configuredLevel ? null : level
  }
  return { levels: wanted, forMs: duration === undefined ? null : durationOf(duration) }
}

function durationOf(text: string): number {
  const forMs = durationMsOf(text)
  if (forMs > 0 && forMs <= limits.logLevelMsMax) return forMs
  throw badRequest(`"for" is ${JSON.stringify(text.slice(0, 64))}: expected a duration of at most 7 days, such as 10m or 2h`)
}

/** Changes the levels of these hosts. Hosts that do not answer are shown as such. */
export async function changeLogLevels(
  core: StoreCore,
  hosts: readonly HostView[],
  change: LogLevelsChange,
  timeoutMs: number
): Promise<LogLevelsShown> {
  return {
    hosts: await Promise.all(
      hosts.map(async ({ name }) => {
        const reply = await answered(askHost(core, name, { kind: 'change-log-levels', ...change }, 'log-levels', timeoutMs))
        return { host: name, reached: reply !== undefined, levels: reply?.levels.map(shownLevel) ?? [] }
      })
    )
  }
}

function shownLevel({ part, level, isChanged, untilMs }: PartLevel): PartLevelShown {
  return { part, level, changed: isChanged, until: untilMs === null ? null : new Date(untilMs).toISOString() }
}
