import type { LogLineShown } from '../../ops/log/log.ts'
import type { LogLevel } from '../../model/log/log-level.ts'
import type { Level } from './attention.ts'
import { oneLine, timeText } from './text.ts'

export const badgeOf: Readonly<Record<LogLevel, Level | 'none'>> = Object.freeze({
  debug: 'none',
  info: 'none',
  warn: 'warn',
  error: 'bad'
})

const nouns = [
  ['error', 'error'],
  ['warn', 'warning']
] as const

/** The text of a line, with the name of the host that it is about: `host-3 is down`. */
export function lineText({ text, fields: { member } }: LogLineShown): string {
  return typeof member === 'string' && text.startsWith('a host ') ? member + text.slice('a host'.length) : text
}

/** Describes the latest error or, if there is none, the latest warning. @param lines newest first */
export function logSentence(lines: readonly LogLineShown[], nowMs: number): string {
  if (lines.length === 0) return 'No lines match.'
  for (const [level, noun] of nouns) {
    const latest = lines.find(line => line.level === level)
    if (latest === undefined) continue
    // The host that logs a line is often only a witness.
    const source = `reported by ${oneLine(latest.host, 64)} at ${timeText(Date.parse(latest.at), nowMs)}`
    return `The latest ${noun}, ${source}: ${oneLine(lineText(latest), 160)}`
  }
  return 'There are no errors or warnings among these lines.'
}
