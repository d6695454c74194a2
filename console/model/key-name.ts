import { oneLine } from './text.ts'

interface KeyShown {
  readonly key?: string
  readonly key_base64?: string
}

/** Keys are arbitrary bytes. The console passes them in base64url, which every route accepts, and shows text if it can. */
export function encodedKey(text: string): string {
  return base64urlOf(new TextEncoder().encode(text))
}

function base64urlOf(bytes: Uint8Array): string {
  let binary = ''
  for (const byte of bytes) binary += String.fromCharCode(byte)
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

/** Encodes a key from a host's reply in base64url. The reply uses `key_base64` if the key is not text. */
export function encodedKeyOf({ key = '', key_base64: encoded }: KeyShown): string {
  return encoded === undefined ? encodedKey(key) : encoded.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

/** @throws if the text is not base64url */
function bytesOf(encoded: string): Uint8Array {
  return Uint8Array.from(atob(encoded.replaceAll('-', '+').replaceAll('_', '/')), character => character.charCodeAt(0))
}

/** Whether encoding some key gives exactly this text, with or without padding. */
function isEncodedKey(text: string): boolean {
  try {
    return base64urlOf(bytesOf(text)) === text.replace(/==?$/, '')
  } catch {
    return false
  }
}

/** @returns undefined if the key is not text */
export function keyText(encoded: string): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytesOf(encoded))
  } catch {
    return undefined
  }
}

/** Formats a key for display on one line. */
export function shownKey(encoded: string): string {
  const text = keyText(encoded)
  return text === undefined ? `${oneLine(encoded)} (base64url)` : oneLine(text)
}

/** The text to compare with the prefix of a grant. Bytes that are not text are replaced. */
export function textForGrants(encoded: string): string {
  return isEncodedKey(encoded) ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytesOf(encoded)) : ''
}

/** The parameters of a link that means only this key: its text if it has one, and `encoding` where that is needed. */
export function keyParameters(encoded: string): Readonly<Record<string, string>> {
  const text = keyText(encoded)
  if (text === undefined) return { key: encoded, encoding: 'base64url' }
  return isEncodedKey(text) ? { key: text, encoding: 'text' } : { key: text }
}

/**
 * The keys that a link may mean, in base64url. Links of earlier releases give the key in base64url without saying so. If a link
 * may be one of those, that key comes first, and the key with the link's text second. A `+` in a link is a space, as in any query.
 */
export function linkedKeys(query: URLSearchParams): readonly string[] {
  const [key, encoding] = [query.get('key') ?? '', query.get('encoding')]
  if (key === '') return []
  if (encoding === 'base64url') return [key]
  return encoding !== 'text' && isEncodedKey(key) ? [key, encodedKey(key)] : [encodedKey(key)]
}
