import { printable } from '../../api/wording.ts'

/** Characters that change the order of the text around them, or cannot be seen. U+FE0F is allowed because emoji use it. */
const deceptive = /(?!\ufe0f)[\p{Cf}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu

/** Makes stored text safe to show: control characters and invisible ones are escaped. Newlines and tabs are kept. */
export function visible(text: string): string {
  return printable(text).replaceAll(deceptive, character => `\\u{${character.codePointAt(0)!.toString(16)}}`)
}

/** Formats a name or key on one line: also escapes newlines and tabs, and truncates after `charactersMax` characters. */
export function oneLine(text: string, charactersMax = 200): string {
  const shown = visible(text.slice(0, charactersMax)).replaceAll('\n', '\\n').replaceAll('\t', '\\t')
  return text.length > charactersMax ? `${shown}…` : shown
}

/** A number with its noun: `1 host`, `3 hosts`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${grouped(count)} ${count === 1 ? noun : plural}`
}

/** Digits in groups of three, so that long numbers can be read. */
export function grouped(count: number): string {
  return String(Math.round(count)).replaceAll(/\B(?=(?:\d{3})+$)/g, ',')
}

const spans: readonly [seconds: number, unit: string][] = [
  [86_400, 'day'],
  [3_600, 'h'],
  [60, 'min'],
  [1, 's']
]

/** A duration in its largest unit: `40 s`, `3 min`, `5 h`, `2 days`. */
export function durationText(ms: number): string {
  const seconds = Math.max(0, ms / 1_000)
  const [size, unit] = spans.find(([size]) => seconds >= size) ?? [1, 's']
  const count = Math.floor(seconds / size)
  return `${grouped(count)} ${unit === 'day' && count !== 1 ? 'days' : unit}`
}

/** Local time of day, with the date if it was not today. */
export function timeText(atMs: number, nowMs: number): string {
  const at = new Date(atMs)
  const pad = (part: number): string => String(part).padStart(2, '0')
  const time = `${pad(at.getHours())}:${pad(at.getMinutes())}:${pad(at.getSeconds())}`
  if (at.toDateString() === new Date(nowMs).toDateString()) return time
  return `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} ${time}`
}
