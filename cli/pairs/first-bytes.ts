import { CollectedBytes } from '../../model/collected-bytes.ts'
/** A file whose format cannot be imported. The message says what the file is, then what to do. */
export class UnreadableForm extends Error {
  constructor(text: string) {
    super(text)
    this.name = 'UnreadableForm'
  }
}

/** A stream whose first bytes have been read ahead, to detect its format. */
export interface HeadedStream extends AsyncIterable<Uint8Array> {
  /** The first bytes: at least as many as requested, or the whole stream if it is shorter. */
  readonly head: Uint8Array
  /** Ends the stream without reading the rest. */
  close(): Promise<void>
}

/**
 * Reads the first `count` bytes.
 * @param isEnough whether fewer bytes will do, so that a slow pipe is not waited for
 * @returns a stream that still yields every byte, with the head as its first chunk
 */
export async function withHead(
  chunks: AsyncIterable<Uint8Array>,
  count: number,
  isEnough?: (head: Uint8Array) => boolean
): Promise<HeadedStream> {
  const iterator = chunks[Symbol.asyncIterator]()
  const collected = new CollectedBytes()
  while (collected.length < count && isEnough?.(collected.bytes) !== true) {
    const next = await iterator.next()
    if (next.done === true) break
    collected.add(next.value)
  }
  const head = collected.bytes
  const close = async (): Promise<void> => void (await iterator.return?.())
  return { head, close, [Symbol.asyncIterator]: () => headThenRest(head, iterator) }
}

export const utf8Mark: readonly number[] = [0xef, 0xbb, 0xbf]

export function begins(head: Uint8Array, bytes: readonly number[]): boolean {
  return bytes.every((byte, at) => head[at] === byte)
}

export async function* headThenRest(head: Uint8Array, iterator: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield head
    for (let next = await iterator.next(); next.done !== true; next = await iterator.next()) yield next.value
  } finally {
    await iterator.return?.()
  }
}
