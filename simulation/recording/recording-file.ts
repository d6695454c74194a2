import { createHash } from 'node:crypto'
import { Reader } from '../../bus/codec.ts'

/** What a recording is about. */
export interface RecordingInfo {
  readonly host: string
  readonly release: string
  /** ISO 8601. */
  readonly began: string
  /** Length in seconds. */
  readonly seconds: number
  /** Why the recording ended, such as `the time was over`. */
  readonly ended: string
  readonly threads: readonly { readonly name: string; readonly bytes: number }[]
}

export interface Recording {
  readonly info: RecordingInfo
  /** The steps of each thread: see `readSteps`. */
  readonly threads: readonly { readonly name: string; readonly reader: Reader }[]
}

/** The file is not a recording, is damaged, or was made by a later release. */
export class UnusableRecording extends Error {
  override readonly name = 'UnusableRecording'
}

/*
 * File layout: the mark, a one-byte version, the length of the info (u32, little-endian), and the info as JSON. Then come the
 * steps of each thread, and the SHA-256 of all preceding bytes.
 */
const mark = Buffer.from('CARILLON-RECORDING', 'latin1')
const version = 1
const headBytes = mark.length + 5
const hashBytes = 32

/** @returns the parts of the file, in order. The steps are not copied */
export function recordingParts(
  info: Omit<RecordingInfo, 'threads'>,
  threads: readonly { readonly name: string; readonly steps: Uint8Array }[]
): readonly Uint8Array[] {
  const listed = threads.map(({ name, steps }) => ({ name, bytes: steps.length }))
  const text = Buffer.from(JSON.stringify({ ...info, threads: listed } satisfies RecordingInfo), 'utf8')
  const head = Buffer.alloc(headBytes)
  mark.copy(head)
  head[mark.length] = version
  head.writeUInt32LE(text.length, mark.length + 1)
  const parts = [head, text, ...threads.map(({ steps }) => steps)]
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return [...parts, hash.digest()]
}

/** @throws {UnusableRecording} */
export function readRecording(bytes: Buffer): Recording {
  if (bytes.length < headBytes + hashBytes || !bytes.subarray(0, mark.length).equals(mark))
    throw new UnusableRecording('it is not a recording: make one with carillon record')
  const found = bytes[mark.length]
  if (found !== version)
    throw new UnusableRecording(`it has format version ${found}, but this release reads ${version}: use the release that made it`)
  const end = bytes.length - hashBytes
  const hash = createHash('sha256').update(bytes.subarray(0, end)).digest()
  if (!hash.equals(bytes.subarray(end))) throw new UnusableRecording('it is damaged or incomplete: its checksum is wrong')
  const textEnd = headBytes + bytes.readUInt32LE(mark.length + 1)
  const info = infoIn(bytes.subarray(headBytes, textEnd))
  let at = textEnd
  const threads = info?.threads.map(({ name, bytes: size }) => {
    const start = at
    at += size
    return { name, reader: new Reader().open(bytes, start, at) }
  })
  if (info === undefined || threads === undefined || at !== end)
    throw new UnusableRecording('its header is invalid or does not match its content: make a new one with carillon record')
  return { info, threads }
}

/** @returns undefined if the text does not describe a recording */
function infoIn(text: Buffer): RecordingInfo | undefined {
  try {
    const info = JSON.parse(text.toString('utf8')) as Partial<RecordingInfo> | null
    const isInfo =
      Array.isArray(info?.threads) &&
      info.threads.every(thread => typeof thread?.name === 'string' && Number.isSafeInteger(thread.bytes) && thread.bytes >= 0)
    return isInfo ? (info as RecordingInfo) : undefined
  } catch {
    return undefined
  }
}
