import type { LogLevel } from './log-level.ts'
import type { LogPart } from './log-part.ts'

/** A log line that a host keeps. Plain values, so that it can be sent. */
export interface LogLine {
  /** Increases with each line of a host, even across restarts, because it is based on the time in microseconds. */
  readonly id: number
  /** Milliseconds since 1970. */
  readonly atMs: number
  readonly level: LogLevel
  readonly part: LogPart
  readonly text: string
  /** Id of the request that the line is about; null if there is none. */
  readonly request: string | null
  /** Everything else that the line says, as a JSON object. */
  readonly fields: string
}

/** Which lines are wanted. */
export interface LogQuery {
  /** Maximum and minimum age of a line, in milliseconds. Ages work even if the hosts' clocks disagree. */
  readonly oldestMs: number
  readonly newestMs: number
  /** The lowest level to include. */
  readonly level: LogLevel
  /** '' matches all parts. */
  readonly part: LogPart | ''
  /** Text that the line or its fields must contain, ignoring case; '' matches all lines. */
  readonly text: string
  /** Maximum number of lines. The newest are returned. */
  readonly linesMax: number
}

export interface LinesFound {
  /** Oldest first. */
  readonly lines: readonly LogLine[]
  /** Whether older lines match as well. */
  readonly hasMore: boolean
}
