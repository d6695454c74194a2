import type { Fault } from '../model/fault.ts'
import { badParameter } from '../api/request-options.ts'

const units: Readonly<Record<string, number>> = Object.freeze({ s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 })

/** Parses a duration such as `90s`, `10m`, `2h` or `1d`. @returns NaN for anything else */
export function durationMsOf(text: string): number {
  const [, count, unit = ''] = /^([0-9]{1,9})([smhd])$/.exec(text) ?? []
  return count === undefined ? Number.NaN : Number(count) * units[unit]!
}

/**
 * How long ago something was, in milliseconds.
 * @param text a duration such as `90s`, `10m`, `2h` or `1d`, or a time such as `2026-01-31T03:00:00Z`
 * @param nowMs milliseconds since 1970
 */
export function ageOf(shownAs: string, text: string, nowMs: number): number | Fault {
  const ms = durationMsOf(text)
  if (!Number.isNaN(ms)) return ms
  const atMs = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN
  if (Number.isNaN(atMs)) return badParameter(shownAs, text, 'a duration such as 90s, 10m, 2h or 1d, or a time in ISO 8601')
  return Math.max(0, nowMs - atMs)
}
