import { oneLine } from './text.ts'

interface KeyShown {
  readonly key?: string
  readonly key_base64?: string
}

/** Keys are arbitrary bytes. The console passes them in base64url, which every route accepts, and shows text if it can. */
export function encodedKey(text: string): string {
  const bytes = new TextEncoder().encode(text)
  let binary = ''
  for (const byte of bytes) binary += String.fromCharCode(byte)
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

/** Encodes a key from a host's reply in base64url. The reply uses `key_base64` if the key is not text. */
export function encodedKeyOf({ key = '', key_base64: encoded }: KeyShown): string {
  return encoded === undefined ? encodedKey(key) : encoded.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

/** @returns undefined if the key is not text */
export function keyText(encoded: string): string | undefined {
  try {
    const binary = atob(encoded.replaceAll('-', '+').replaceAll('_', '/'))
    const bytes = Uint8Array.from(binary, character => character.charCodeAt(0))
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    return undefined
  }
}

/** Formats a key for display on one line. */
export function shownKey(encoded: string): string {
  const text = keyText(encoded)
  return text === undefined ? `${oneLine(encoded)} (base64url)` : oneLine(text)
}
