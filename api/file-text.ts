export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/**
 * Decodes a small text file, saved as UTF-8 or UTF-16, with or without a byte-order mark. Line endings become line feeds.
 * @throws {Error} the bytes are not such text; the message says how to fix it
 */
export function textOfFileBytes(bytes: Uint8Array): string {
  // ASN.1, the binary format of certificates and keys, begins with a sequence and its length.
  if (bytes[0] === 0x30 && (bytes[1] ?? 0) >= 0x80)
    throw new Error('it is binary, perhaps DER or PKCS #12: convert it to PEM, for example with “openssl x509 -inform der”')
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes).replaceAll(/\r\n?/g, '\n')
  } catch (error) {
    throw new Error('it is neither UTF-8 nor UTF-16: save it as UTF-8', { cause: error })
  }
}

/** Removes the indentation from PEM text, which PEM parsers reject. PEM copied from a YAML file is indented. */
export function pemOfText(text: string): string {
  return /^[ \t]+-----BEGIN /m.test(text) ? text.replaceAll(/^[ \t]+/gm, '') : text
}

/** Without a byte-order mark, zero bytes indicate UTF-16: UTF-8 text has none, and the files read here begin with ASCII. */
export function encodingOf(bytes: Uint8Array): TextEncoding {
  const [first, second] = bytes
  if (first === undefined || second === undefined || (first !== 0 && second !== 0)) return markOf(bytes) ?? 'utf-8'
  return second === 0 ? 'utf-16le' : 'utf-16be'
}

/**
 * Text after a byte-order mark, in UTF-8 or UTF-16, as saved by Windows and spreadsheets.
 * @returns undefined if there is no mark, or no valid text after it
 */
export function markedText(bytes: Uint8Array): string | undefined {
  const encoding = markOf(bytes)
  if (encoding === undefined) return undefined
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}

function markOf({ 0: first, 1: second, 2: third }: Uint8Array): TextEncoding | undefined {
  if (first === 0xef && second === 0xbb && third === 0xbf) return 'utf-8'
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : undefined
}
