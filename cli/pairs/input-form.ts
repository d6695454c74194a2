import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { encodingOf, type TextEncoding } from '../../api/file-text.ts'
import { bufferOf } from '../../api/json-value.ts'
import { begins, withHead, utf8Mark, UnreadableForm, type HeadedStream } from './first-bytes.ts'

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
        ? 'its gzip data is truncated: the file is incomplete, so copy or download it again'
        : `its gzip data is damaged (${message}): copy or download the file again`
    )
  }
}

const headBytes = 8
const carriageReturn = 0x0d
const lineFeed = 0x0a
const space = 0x20

const otherForms: readonly (readonly [head: readonly number[], text: string])[] = [
  [[0x50, 0x4b, 3, 4], 'it is a ZIP archive or a workbook: unpack or export it, and import the text'],
  [[0x28, 0xb5, 0x2f, 0xfd], 'it is compressed with zstd: import the output of “zstd -dc”'],
  [[0xfd, 0x37, 0x7a, 0x58, 0x5a], 'it is compressed with xz: import the output of “xz -dc”'],
  [[0x42, 0x5a, 0x68], 'it is compressed with bzip2: import the output of “bzip2 -dc”'],
  [[0xff, 0xfe, 0, 0], 'it is UTF-32: save it as UTF-8'],
  [[0, 0, 0xfe, 0xff], 'it is UTF-32: save it as UTF-8']
]

/**
 * Decodes a file to UTF-8 without a byte-order mark. It accepts UTF-8 and UTF-16 in either byte order. Lines that end with only a
 * carriage return get a line feed instead.
 * @throws {UnreadableForm} the file has another format, or is damaged
 */
export async function* plainText(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const stream = await withHead(chunks, headBytes)
  const other = otherForms.find(([bytes]) => begins(stream.head, bytes))
  if (other !== undefined) {
    await stream.close()
    throw new UnreadableForm(other[1])
  }
  yield* withLineFeeds(decoded(begins(stream.head, [0, 0]) ? 'utf-8' : encodingOf(stream.head), stream))
}

async function* decoded(form: TextEncoding, bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  if (form === 'utf-8') {
    let isFirst = true
    for await (const chunk of bytes) {
      yield isFirst && begins(chunk, utf8Mark) ? chunk.subarray(utf8Mark.length) : chunk
      isFirst = false
    }
    return
  }
  const decoder = new TextDecoder(form, { fatal: true })
  const textOf = (chunk?: Uint8Array): Buffer => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }), 'utf8')
    } catch {
      throw new UnreadableForm('it begins as UTF-16 but contains invalid bytes: save it as UTF-8')
    }
  }
  for await (const chunk of bytes) yield textOf(chunk)
  yield textOf()
}

/** The first line ending decides, since JSON may contain a carriage return as white space. */
async function* withLineFeeds(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let areReturns: boolean | undefined
  let wasReturn = false
  for await (const chunk of chunks) {
    const bytes = bufferOf(chunk)
    if (bytes.length === 0) continue
    if (areReturns === undefined) {
      if (wasReturn) areReturns = bytes[0] !== lineFeed
      else {
        const end = bytes.findIndex(byte => byte === carriageReturn || byte === lineFeed)
        if (end >= 0 && bytes[end] === lineFeed) areReturns = false
        else if (end >= 0 && end + 1 < bytes.length) areReturns = bytes[end + 1] !== lineFeed
        else if (end >= 0) {
          // The next chunk decides; until then the carriage return is held back.
          wasReturn = true
          yield bytes.subarray(0, end)
          continue
        }
      }
      if (wasReturn) yield Buffer.from([areReturns === true ? lineFeed : carriageReturn])
    }
    yield areReturns === true ? replaced(bytes, wasReturn) : bytes
    wasReturn = bytes.at(-1) === carriageReturn
  }
}

/**
 * Replaces each carriage return with a line feed. In a pair of both, the line feed becomes a space, so that lines are not counted
 * twice.
 */
function replaced(bytes: Buffer, afterReturn: boolean): Buffer {
  const copy = Buffer.from(bytes)
  for (let at = 0; at < bytes.length; at++) {
    if (bytes[at] === carriageReturn) copy[at] = lineFeed
    else if (bytes[at] === lineFeed && (at === 0 ? afterReturn : bytes[at - 1] === carriageReturn)) copy[at] = space
  }
  return copy
}
