import { isUtf8 } from 'node:buffer'
import { fault, isFault, type Fault } from './fault.ts'

/** Most levels of nesting in one body or value. Parsers in some languages overflow their stack beyond this. */
export const jsonDepthMax = 500

const quote = 0x22
const backslash = 0x5c

/**
 * Members of a JSON object as slices of its text, so that a value is stored exactly as it was sent. Numbers beyond a double,
 * `__proto__` and the order of names survive, and no object is built.
 */
export type JsonMembers = ReadonlyMap<string, string>

/** @returns the text of the body; a fault if it is not JSON, or nested too deeply, which has a `limit` */
export function jsonTextOf(body: Uint8Array, what = 'the body'): string | Fault {
  const json = jsonOfBody(body, what)
  return isFault(json) ? json : json.text
}

/** As `jsonTextOf`, together with the result of `JSON.parse`. */
export function jsonOfBody(body: Uint8Array, what = 'the body'): { readonly text: string; readonly value: unknown } | Fault {
  if (!isUtf8(body)) return fault('bad_request', `${what} is not UTF-8: send JSON as UTF-8 text`)
  const text = Buffer.from(body.buffer, body.byteOffset, body.length).toString()
  try {
    const value: unknown = JSON.parse(text)
    return depthFault(text, what) ?? { text, value }
  } catch (error) {
    return fault('bad_request', `${what} is not valid JSON: ${printable((error as Error).message)}`)
  }
}

/** @param text valid JSON */
export function membersOf(text: string, what: string): JsonMembers | Fault {
  let at = skipSpace(text, 0)
  if (text[at] !== '{') return fault('bad_request', `${what} is not a JSON object`)
  const members = new Map<string, string>()
  at = skipSpace(text, at + 1)
  while (text[at] !== '}') {
    const nameEnd = endOfString(text, at)
    const written = text.slice(at + 1, nameEnd - 1)
    const name = written.includes('\\') ? (JSON.parse(`"${written}"`) as string) : written
    if (members.has(name)) return fault('bad_request', `${what} has the member ${shown(name)} twice: remove one`)
    const start = skipSpace(text, skipSpace(text, nameEnd) + 1)
    const end = endOfValue(text, start)
    members.set(name, text.slice(start, end))
    at = skipSpace(text, end)
    if (text[at] === ',') at = skipSpace(text, at + 1)
  }
  return members
}

/** Elements of a JSON array as slices of its text. @param text valid JSON @param countMax a longer array is a fault */
export function elementsOf(text: string, what: string, countMax: number): readonly string[] | Fault {
  let at = skipSpace(text, 0)
  if (text[at] !== '[') return fault('bad_request', `${what} is not a JSON array`)
  const elements: string[] = []
  let count = 0
  at = skipSpace(text, at + 1)
  while (text[at] !== ']') {
    const end = endOfValue(text, at)
    count++
    if (count <= countMax) elements.push(text.slice(at, end))
    at = skipSpace(text, end)
    if (text[at] === ',') at = skipSpace(text, at + 1)
  }
  if (count > countMax)
    return fault('too_large', `${what} has ${count} entries, over the limit of ${countMax}: send several requests`, {
      limit: countMax,
      size: count
    })
  return elements
}

/** @returns the member as a string; undefined if it is absent or null */
export function textMember(members: JsonMembers, name: string): string | undefined | Fault {
  const raw = members.get(name)
  if (raw === undefined || raw === 'null') return undefined
  const value: unknown = raw.charCodeAt(0) === quote ? JSON.parse(raw) : undefined
  return typeof value === 'string' ? value : fault('bad_request', `${shown(name)} is ${shown(raw)}: expected a JSON string`)
}

/** @returns a fault that names the first member that is not in `known` */
export function unknownMember(members: JsonMembers, known: readonly string[], what: string): Fault | undefined {
  for (const name of members.keys()) {
    if (!known.includes(name))
      return fault('bad_request', `${what} has the unknown member ${shown(name)}: expected one of ${known.join(', ')}`)
  }
  return undefined
}

export function requiredText(members: JsonMembers, name: string, what: string): string | Fault {
  const text = textMember(members, name)
  if (isFault(text)) return text
  return text ?? fault('bad_request', `${what} has no ${shown(name)}`)
}

function depthFault(text: string, what: string): Fault | undefined {
  if (!isTooDeep(text)) return undefined
  const detail = `${what} is nested deeper than ${jsonDepthMax} levels: store the value as bytes`
  return fault('bad_request', detail, { limit: jsonDepthMax })
}

/**
 * Whether JSON is nested deeper than `jsonDepthMax` levels. Check this before anything recurses into the value, such as
 * `JSON.stringify`. Counts brackets instead of recursing itself.
 * @param text valid JSON
 */
export function isTooDeep(text: string): boolean {
  if (text.length <= jsonDepthMax) return false
  let depth = 0
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code === quote) at = endOfString(text, at) - 1
    else if (code === 0x7b || code === 0x5b) {
      if (++depth > jsonDepthMax) return true
    } else if (code === 0x7d || code === 0x5d) depth--
  }
  return false
}

function endOfValue(text: string, start: number): number {
  const first = text.charCodeAt(start)
  if (first === quote) return endOfString(text, start)
  if (first !== 0x7b && first !== 0x5b) {
    let at = start
    while (at < text.length && !isEndOfScalar(text.charCodeAt(at))) at++
    return at
  }
  let depth = 0
  for (let at = start; ; at++) {
    const code = text.charCodeAt(at)
    if (code === quote) at = endOfString(text, at) - 1
    else if (code === 0x7b || code === 0x5b) depth++
    else if ((code === 0x7d || code === 0x5d) && --depth === 0) return at + 1
  }
}

/** @param start index of the opening quote @returns the index after the closing one */
export function endOfString(text: string, start: number): number {
  for (let from = start + 1; ; ) {
    const end = text.indexOf('"', from)
    let escapes = 0
    while (text.charCodeAt(end - 1 - escapes) === backslash) escapes++
    if (escapes % 2 === 0) return end + 1
    from = end + 1
  }
}

export function isEndOfScalar(code: number): boolean {
  return code === 0x2c || code === 0x5d || code === 0x7d || isSpace(code)
}

export function isSpace(code: number): boolean {
  return code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09
}

function skipSpace(text: string, start: number): number {
  let at = start
  while (isSpace(text.charCodeAt(at))) at++
  return at
}

function shown(text: string): string {
  return JSON.stringify(text.length > 64 ? `${text.slice(0, 64)}…` : text)
}

function printable(text: string): string {
  return text.replace(/[^\x20-\x7e]/g, '?').slice(0, 160)
}

/** Whether a payload says nothing. Some clients cannot send none, and send an empty JSON value instead. */
export function isEmptyPayload(bytes: Uint8Array): boolean {
  return bytes.length === 0 || (bytes.length <= 16 && /^\s*(?:\{\s*\}|null|"")?\s*$/.test(String.fromCharCode(...bytes)))
}
