import { ByteReader, DamagedDump } from '../byte-reader.ts'
import { blockIndex, type BlockRecord, blockRecords } from './message-block.ts'
import { unpackedS2 } from './s2-stream.ts'
import { nextTarFile, paddingOf } from './tar-files.ts'

export type BackupRecord =
  | BlockRecord
  /** Comes first: the stream's settings, as JSON. */
  | { readonly kind: 'settings'; readonly text: string }
  /** All messages with lower numbers in the next block are deleted. */
  | { readonly kind: 'first'; readonly sequence: number }

const noteBytesMax = 16 * 1024 * 1024

/**
 * Reads `stream.tar.s2`, which `nats stream backup` writes, and yields its messages in order.
 * @throws {DamagedDump}
 */
export async function* backupRecords(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<BackupRecord> {
  const reader = new ByteReader(unpackedS2(chunks))
  try {
    for (let file = await nextTarFile(reader); file !== undefined; file = await nextTarFile(reader)) {
      const { name, size } = file
      if (/^msgs\/\d+\.blk$/.test(name)) yield* blockRecords(reader, size)
      else if (size <= noteBytesMax && /^(?:meta\.inf|errors\.txt|msgs\/\d+\.idx)$/.test(name))
        yield* noteRecords(name, await reader.take(size))
      else await reader.skip(size)
      await reader.skip(paddingOf(size))
    }
  } finally {
    await reader.close()
  }
}

function* noteRecords(name: string, bytes: Buffer): Generator<BackupRecord> {
  if (name === 'errors.txt') throw new DamagedDump(`nats-server could not back it up: ${bytes.toString('utf8', 0, 200)}`)
  if (name === 'meta.inf') {
    yield { kind: 'settings', text: bytes.toString('utf8') }
    return
  }
  const { first, deleted } = blockIndex(bytes)
  yield { kind: 'first', sequence: first }
  for (const sequence of deleted) yield { kind: 'deleted', sequence }
}
