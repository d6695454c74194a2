import type { Preview } from '../../api/reading.ts'
import { jsonFault, packJson, spreadJson } from './json-layout.ts'

/** One value of a key, exactly as it is stored. */
export interface StoredValue {
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly contentType: string
  /** Expiry time by the browser's clock; 0 for never. Undefined for a new value, which gets its bucket's time to live. */
  readonly expiresMs?: number | undefined
  /** Only for siblings: the uid of the host that accepted the write, and the time by that host's clock. */
  readonly written?: { readonly uid: number; readonly atMs: number }
}

/** When a value expires. @param ttlSeconds as the host sends it; '' if the value never expires */
export function expiryOf(ttlSeconds: string, nowMs: number): number {
  return ttlSeconds === '' ? 0 : nowMs + Number(ttlSeconds) * 1_000
}

/** All values of a key, and the context that replaces exactly these. */
export interface StoredKey {
  /** Newest first; empty if the key has no value. */
  readonly values: readonly StoredValue[]
  readonly context: string
}

const jsonTypes = /^application\/(?:[\w.+-]+\+)?json\s*(?:;|$)/i

/** A value as text that a person can read and edit. */
export interface ValueText {
  readonly text: string
  readonly isJson: boolean
}

/** @returns undefined if the value is not text */
export function textOf({ bytes, contentType }: StoredValue): ValueText | undefined {
  let text: string
  try {
    text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    return undefined
  }
  if (jsonTypes.test(contentType) && jsonFault(text) === undefined) return { text: spreadJson(text), isJson: true }
  // Many binary formats are valid UTF-8, but they all contain control characters.
  return /^text\//i.test(contentType) || !/[\0-\x08\x0e-\x1f]/.test(text) ? { text, isJson: false } : undefined
}

/** The beginning of a value on one line. @returns undefined if it is not text */
export function previewText({ beginning_base64: encoded, content_type: contentType, bytes: size }: Preview): string | undefined {
  const bytes = Uint8Array.from(atob(encoded), character => character.charCodeAt(0))
  const isCut = bytes.length < size
  // The cut may have split a character of up to four bytes.
  const texts = (isCut ? [0, 1, 2, 3] : [0]).map(less => textOf({ bytes: bytes.slice(0, bytes.length - less), contentType }))
  const shown = texts.find(each => each !== undefined)
  return shown && `${shown.isJson ? packJson(shown.text) : shown.text.replaceAll(/\s*\n\s*/g, ' ')}${isCut ? '…' : ''}`
}

/** Texts that differ in more lines than this are not compared line by line, because that takes quadratic time. */
const linesComparedMax = 1_000

/**
 * Compares two texts by their longest common subsequence of lines. A comma at the end of a line does not count, since JSON adds
 * one when a line follows.
 * @returns the indexes of the lines that only `text` has, and the number of lines that only `other` has
 */
export function differenceOf(text: string, other: string): { readonly added: ReadonlySet<number>; readonly missing: number } {
  const [own, others] = [text, other].map(each => each.split('\n').map(line => line.replace(/,$/, ''))) as [string[], string[]]
  while (own.length > 0 && own.at(-1) === others.at(-1)) for (const lines of [own, others]) lines.pop()
  let start = 0
  while (start < own.length && own[start] === others[start]) start++
  const [a, b] = [own.slice(start), others.slice(start)]
  const added = new Set(a.map((_, at) => start + at))
  if (Math.max(a.length, b.length) <= linesComparedMax) {
    const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1))
    const from = (i: number, j: number): number => common[i]![j]!
    for (let i = a.length - 1; i >= 0; i--)
      for (let j = b.length - 1; j >= 0; j--)
        common[i]![j] = a[i] === b[j] ? from(i + 1, j + 1) + 1 : Math.max(from(i + 1, j), from(i, j + 1))
    for (let i = 0, j = 0; i < a.length && j < b.length; ) {
      if (a[i] === b[j]) {
        added.delete(start + i++)
        j++
      } else if (from(i + 1, j) >= from(i, j + 1)) i++
      else j++
    }
  }
  return { added, missing: b.length - (a.length - added.size) }
}

/** What a user has typed, as JSON text: unchanged if it is JSON, so that no digit is lost, and otherwise as a string. */
export function typedJson(text: string): string {
  return jsonFault(text) === undefined ? text : JSON.stringify(text)
}

/** Converts edited text to a value. @returns the value, or an error message if the text is not valid */
export function valueFrom(text: string, like: StoredValue): StoredValue | string {
  const isJson = jsonTypes.test(like.contentType)
  const wrong = isJson ? jsonFault(text) : undefined
  if (wrong !== undefined) return `This is not valid JSON (${wrong}): correct it, and store it again.`
  return { ...like, bytes: new TextEncoder().encode(isJson ? packJson(text) : text) }
}

/** A hex dump of the first bytes, 16 per line, with their ASCII characters alongside. */
export function hexText(bytes: Uint8Array, bytesMax: number): string {
  const lines: string[] = []
  for (let at = 0; at < Math.min(bytes.length, bytesMax); at += 16) {
    const row = [...bytes.subarray(at, Math.min(at + 16, bytesMax))]
    const digits = row.map(byte => byte.toString(16).padStart(2, '0')).join(' ')
    const letters = row.map(byte => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('')
    lines.push(`${digits.padEnd(48)}${letters}`)
  }
  return lines.join('\n')
}

/**
 * Splits the `multipart/mixed` body in which a host sends siblings. Every part must have a `Content-Length`.
 * @see RFC 2046, section 5.1
 */
export function partsOf(body: Uint8Array<ArrayBuffer>, nowMs: number): StoredValue[] {
  const values: StoredValue[] = []
  let at = 0
  for (;;) {
    const headEnd = indexOfBlankLine(body, at)
    if (headEnd === -1) {
      if (new TextDecoder('latin1').decode(body.subarray(at)).endsWith('--\r\n')) return values
      throw cutOff()
    }
    const head = new TextDecoder('latin1').decode(body.subarray(at, headEnd))
    const [, contentType = ''] = /^content-type: *(.*)$/im.exec(head) ?? []
    const [, ttlSeconds = ''] = /^carillon-ttl: *(\d+)/im.exec(head) ?? []
    const length = Number(/^content-length: *(\d+)/im.exec(head)?.[1])
    const start = headEnd + 4
    if (!(start + length <= body.length)) throw cutOff()
    const bytes = body.slice(start, start + length)
    values.push({ bytes, contentType: contentType.trim(), expiresMs: expiryOf(ttlSeconds, nowMs) })
    at = start + length
  }
}

function cutOff(): Error {
  return new Error('the response with the concurrent values was truncated')
}

function indexOfBlankLine(body: Uint8Array, from: number): number {
  for (let at = from; at + 3 < body.length; at++)
    if (body[at] === 13 && body[at + 1] === 10 && body[at + 2] === 13 && body[at + 3] === 10) return at
  return -1
}
