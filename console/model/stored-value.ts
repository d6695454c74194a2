import { jsonFault, packJson, spreadJson } from './json-layout.ts'

/** One value of a key, exactly as it is stored. */
export interface StoredValue {
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly contentType: string
  /** Expiry time by the browser's clock; 0 for never. Undefined for a new value, which gets its bucket's time to live. */
  readonly expiresMs?: number | undefined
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
  return new Error('the answer with the concurrent values was cut off')
}

function indexOfBlankLine(body: Uint8Array, from: number): number {
  for (let at = from; at + 3 < body.length; at++)
    if (body[at] === 13 && body[at + 1] === 10 && body[at + 2] === 13 && body[at + 3] === 10) return at
  return -1
}
