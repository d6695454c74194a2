import { encodingOf, type TextEncoding } from '../../api/file-text.ts'
import { bufferOf } from '../../api/json-value.ts'
import { begins, withHead, utf8Mark } from './first-bytes.ts'
import { UnreadableForm } from './unreadable-form.ts'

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
