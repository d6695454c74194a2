import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { begins, type HeadedStream, withHead } from './first-bytes.ts'
import { UnreadableForm } from './unreadable-form.ts'

const chunkBytes = 64 * 1024
const gzipBytes: readonly number[] = [0x1f, 0x8b]

/**
 * Unpacks a file if it is gzipped, and reads its first `count` bytes.
 * @throws {UnreadableForm} the file is compressed twice
 */
export async function unzipped(chunks: AsyncIterable<Uint8Array>, count: number): Promise<HeadedStream> {
  const stream = await withHead(chunks, count)
  if (!begins(stream.head, gzipBytes)) return stream
  const unpacked = await withHead(inflated(stream), count)
  if (!begins(unpacked.head, gzipBytes)) return unpacked
  await unpacked.close()
  throw new UnreadableForm('it is compressed twice: unpack it with gunzip, and import the result')
}

async function* inflated(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const gunzip = createGunzip({ chunkSize: chunkBytes })
  // The loop below throws any error from either stream.
  pipeline(bytes, gunzip, () => {})
  try {
    for await (const chunk of gunzip) yield chunk as Buffer
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    if (!code.startsWith('Z_')) throw error
    throw new UnreadableForm(
      code === 'Z_BUF_ERROR'
        ? 'its gzip data is cut short: the file is incomplete, fetch it again'
        : `its gzip data is damaged (${message}): fetch it again`
    )
  }
}
