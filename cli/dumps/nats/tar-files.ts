import { type ByteReader, DamagedDump } from '../byte-reader.ts'

export interface TarFile {
  readonly name: string
  readonly size: number
}

const blockBytes = 512

/**
 * The next file of a tar archive. Its content follows in the reader: `size` bytes, then `paddingOf(size)` more.
 * @returns undefined at the end
 * @throws {DamagedDump}
 */
export async function nextTarFile(reader: ByteReader): Promise<TarFile | undefined> {
  for (;;) {
    // An archive ends with blocks of zeros, which some writers leave out.
    if (await reader.isAtEnd()) return undefined
    const header = await reader.take(blockBytes)
    if (header.every(byte => byte === 0)) return undefined
    const size = Number.parseInt(textAt(header, 124, 12), 8)
    if (textAt(header, 257, 5) !== 'ustar' || !(size >= 0)) throw new DamagedDump('its archive is damaged: make a new backup')
    const kind = textAt(header, 156, 1)
    if (kind === '0' || kind === '') return { name: textAt(header, 0, 100), size }
    // Attributes of the next file, such as its exact time.
    await reader.skip(size + paddingOf(size))
  }
}

/** Number of padding bytes after a file, since files fill whole blocks. */
export function paddingOf(size: number): number {
  return (blockBytes - (size % blockBytes)) % blockBytes
}

function textAt(header: Buffer, at: number, length: number): string {
  const text = header.toString('latin1', at, at + length)
  const end = text.indexOf('\0')
  return (end < 0 ? text : text.slice(0, end)).trim()
}
